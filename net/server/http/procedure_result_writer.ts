import type { ResultWriter } from "../../../core/sql/results/result_writer.ts";
import { OutputBuffer } from "../../../core/sql/results/output_buffer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { msgpackFields } from "../api/msgpack_encode.ts";
import { unpack } from "../../common/packed_json.ts";
import type { BodyFormat } from "./response_encoding.ts";

const UTF8 = new TextEncoder();
const TEXT = new TextDecoder();

/**
 * Converts the result row of a CALL into response fields. `result` is already encoded as JSON, and `printed`
 * is included only if the procedure printed something.
 */
export class ProcedureResultWriter implements ResultWriter {
  readonly #format: BodyFormat;
  readonly #out = new OutputBuffer();
  #column = 0;
  #count = 0;

  constructor(format: BodyFormat) {
    this.#format = format;
  }

  get length(): number {
    return this.#out.length;
  }

  beginBatch(): void {}
  endBatch(): void {}
  beginRows(): void {}
  endRows(): void {}
  outcome(): void {}

  startRow(): void {
    this.#column = 0;
  }

  text(utf8: Uint8Array): void {
    const isResult = this.#column++ === 0;
    this.#count += 1;
    if (this.#format === "msgpack") {
      const text = TEXT.decode(utf8);
      this.#out.append(msgpackFields(isResult ? { result: unpack(JSON.parse(text)) } : { printed: text }));
    } else if (isResult) {
      this.#out.ascii('"result":');
      this.#out.append(utf8);
    } else {
      this.#out.append(UTF8.encode(`,"printed":${JSON.stringify(TEXT.decode(utf8))}`));
    }
  }

  /** A NULL means that the procedure printed nothing. */
  null(): void {}

  // The row of a CALL never contains these types.
  integer(): void {}
  real(): void {}
  blob(): void {}

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const response = { count: this.#count, bytes: this.#out.take() };
    this.clear();
    return response;
  }

  clear(): void {
    this.#out.length = 0;
    this.#count = 0;
  }
}
