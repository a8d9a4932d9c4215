import { unpack } from "../common/packed_json.ts";
import type { AnyErrors } from "./procedures/procedure_error.ts";
import type { InputIssue } from "./procedures/procedure_types.ts";
import { isWalraftError } from "./walraft_error.ts";

/** The errors that any module can throw, in addition to its own. */
interface CommonErrors {
  /** The input did not match the schema given to `withInput`. */
  readonly invalid_input: { readonly issues: readonly InputIssue[] };
}

type Variants<Errors> = {
  [Code in keyof Errors & string]: {
    readonly code: Code;
    readonly message: string;
    readonly data: Errors[Code];
  };
}[keyof Errors & string];

/** A `ProcedureError` as the caller receives it. Testing `code` narrows the type of `data`. */
export type ThrownError<Errors = AnyErrors> = Variants<Errors> | Variants<CommonErrors>;

/**
 * Returns the code, message and data of the `ProcedureError` that made a call fail, or undefined for any other
 * error. Like a result type, `Errors` is not checked at run time.
 */
export function asProcedureError<Errors = AnyErrors>(error: unknown): ThrownError<Errors> | undefined {
  if (!isWalraftError(error, "procedure_failed")) return undefined;
  const { code, message, data } = error.details.thrown ?? {};
  if (typeof code !== "string" || message === undefined) return undefined;
  return { code, message, data: unpack(structuredClone(data)) } as ThrownError<Errors>;
}
