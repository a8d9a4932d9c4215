import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import { ApiResultWriter } from "../../../core/sql/results/api_result_writer.ts";
import { JsonEncoder } from "../../../core/sql/results/json_encoder.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";

const UTF8 = new TextEncoder();
const NULL = UTF8.encode('{"type":"null"}');
const INTEGER = UTF8.encode('{"type":"integer","value":');
const FLOAT = UTF8.encode('{"type":"float","value":');
const TEXT = UTF8.encode('{"type":"text","value":');
const BLOB = UTF8.encode('{"type":"blob","base64":');
const END = UTF8.encode("}");
/** JSON has no literal for infinity, but these numbers overflow to infinity when parsed. */
const INFINITE = { positive: UTF8.encode("1e999"), negative: UTF8.encode("-1e999") };

const ROW_LINE = UTF8.encode('{"type":"row","row":');
const LINE_END = UTF8.encode("}\n");

/** Writes integers of any size as JSON numbers, which the JDBC driver expects. */
class DigitsEncoder extends JsonEncoder {
  override integer(value: number | bigint): void {
    this.raw(UTF8.encode(String(value)));
  }
}

/** Encodes rows in plain JSON for `POST /`: `"columns":[…],"rows":[…]`, plus the column types. */
export class PlainResultWriter extends ApiResultWriter {
  readonly isForConnections = true;

  constructor() {
    super(new DigitsEncoder(), "arrays");
  }

  /** The outcome is returned separately from the encoded bytes. */
  override outcome(): void {}
}

/**
 * Encodes rows for libSQL clients. A result has the fields `"cols":[…],"rows":[…]`. A cursor has the line
 * `"cols":[…]}` followed by one `{"type":"row","row":[…]}` line per row.
 */
export class HranaResultWriter implements ResultWriter {
  readonly isForConnections = true;
  readonly #json = new JsonEncoder();
  readonly #isCursor: boolean;
  #columnCount = 0;
  #column = 0;
  #rowCount = 0;

  constructor(shape: "result" | "cursor") {
    this.#isCursor = shape === "cursor";
  }

  get length(): number {
    return this.#json.length;
  }

  /** Hrana batches run one statement at a time, because each step may depend on earlier ones. */
  beginBatch(): void {}
  endBatch(): void {}
  /** The outcome is returned separately from the encoded bytes. */
  outcome(): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    const json = this.#json;
    json.key("cols");
    json.beginArray(columns.length);
    columns.forEach(({ name, declaredType }, index) => {
      if (index > 0) json.separator();
      json.beginMap(2);
      json.key("name");
      json.string(name);
      json.separator();
      json.key("decltype");
      if (declaredType === undefined) json.null();
      else json.string(declaredType);
      json.endMap();
    });
    json.endArray();
    if (this.#isCursor) {
      json.raw(LINE_END);
    } else {
      json.separator();
      json.key("rows");
      json.beginOpenArray();
    }
    this.#columnCount = columns.length;
    this.#column = 0;
    this.#rowCount = 0;
  }

  startRow(): void {
    if (this.#rowCount++ > 0) {
      this.#endRow();
      if (!this.#isCursor) this.#json.separator();
    }
    if (this.#isCursor) this.#json.raw(ROW_LINE);
    this.#json.beginArray(this.#columnCount);
    this.#column = 0;
  }

  endRows(): void {
    if (this.#rowCount > 0) this.#endRow();
    if (!this.#isCursor) this.#json.endArray();
  }

  #endRow(): void {
    this.#json.endArray();
    if (this.#isCursor) this.#json.raw(LINE_END);
  }

  null(): void {
    this.#begin(NULL);
  }

  /** Integers are always sent as strings, so that clients do not lose precision. */
  integer(value: number | bigint): void {
    this.#begin(INTEGER);
    this.#json.string(String(value));
    this.#json.raw(END);
  }

  real(value: number): void {
    this.#begin(FLOAT);
    if (Number.isFinite(value)) this.#json.real(value);
    else this.#json.raw(value > 0 ? INFINITE.positive : INFINITE.negative);
    this.#json.raw(END);
  }

  text(utf8: Uint8Array): void {
    this.#begin(TEXT);
    this.#json.text(utf8);
    this.#json.raw(END);
  }

  textAt(bytes: Uint8Array, start: number, end: number): void {
    this.#begin(TEXT);
    this.#json.textAt(bytes, start, end);
    this.#json.raw(END);
  }

  blob(bytes: Uint8Array): void {
    this.#begin(BLOB);
    this.#json.base64(bytes);
    this.#json.raw(END);
  }

  #begin(type: Uint8Array): void {
    if (this.#column++ > 0) this.#json.separator();
    this.#json.raw(type);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    return { count: 2, bytes: this.#json.take() };
  }

  clear(): void {
    this.#json.clear();
  }
}
