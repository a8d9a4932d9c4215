import { pack } from "../../common/packed_json.ts";

/** Maps each of a module's error codes to the type of its data. Use `undefined` for a code without data. */
export interface AnyErrors {
  readonly [code: string]: unknown;
}

type Arguments<Errors> = {
  [Code in keyof Errors & string]: undefined extends Errors[Code]
    ? [code: Code, message: string, data?: Errors[Code]]
    : [code: Code, message: string, data: Errors[Code]];
}[keyof Errors & string];

/**
 * An error whose code, message and data are sent to the caller, who reads them with `asProcedureError`. Like
 * any error, it rolls back the call.
 *
 * ```ts
 * export interface Errors { sold_out: { item: number }; signed_out: undefined }
 * throw new ProcedureError<Errors>("sold_out", "This item is sold out", { item: 7 });
 * ```
 */
export class ProcedureError<Errors = AnyErrors> extends Error {
  override name = "ProcedureError";
  readonly code: keyof Errors & string;
  readonly data: Errors[keyof Errors];
  /** `walraft deploy` searches the bundle for this string to find out whether a module uses this class. */
  readonly walraftMark: string = "walraft.procedure-error.v1";
  /** The data as tagged JSON, or "" if there is none. */
  readonly walraftData: string;

  /** @throws TypeError if JSON cannot represent the data */
  constructor(...given: Arguments<NoInfer<Errors>>) {
    const [code, message, data] = given as unknown[];
    super(message as string);
    if (typeof code !== "string" || typeof message !== "string") {
      throw new TypeError(
        'A ProcedureError needs a code and a message: new ProcedureError("sold_out", "Sold out")',
      );
    }
    this.code = code as keyof Errors & string;
    this.data = data as Errors[keyof Errors];
    this.walraftData = JSON.stringify(pack(data, "data")) ?? "";
  }
}
