import type { ResultColumn, ResultWriter } from "./result_writer.ts";
import type { ValueEncoder } from "./value_encoder.ts";
import type { EncodedFields, RowShape } from "../values.ts";

/**
 * The number of keys in each part of a response. The rows part has `columns`, `types` and `rows`. The outcome
 * of a write has `changes` and `last_insert_rowid`.
 */
const KEYS_OF_ROWS = 3;
const KEYS_OF_OUTCOME = 2;

/** A statement's column metadata, encoded once and reused in every response. */
interface EncodedColumns {
  /** The encoded fields `"columns":[…],"types":[…]`. */
  readonly bytes: Uint8Array;
  /** The encoded key of each column, when rows are objects. */
  readonly keys: readonly Uint8Array[];
}

/**
 * Writes responses in the HTTP API's format: `changes`, `last_insert_rowid`, `columns`, `types` and `rows`,
 * or `results` for a batch.
 */
export class ApiResultWriter implements ResultWriter {
  readonly #encoder: ValueEncoder;
  readonly #rowShape: RowShape;
  readonly #columns = new WeakMap<readonly ResultColumn[], EncodedColumns>();
  #keys: readonly Uint8Array[] = [];
  #columnCount = 0;
  #column = 0;
  #rowCount = 0;
  #isBatch = false;
  #statementCount = 0;
  #hasRows = false;
  /** The offsets in the output of the current statement's first field and of its row array. */
  #start = 0;
  #rowsMark = 0;
  #keyCount = 0;

  constructor(encoder: ValueEncoder, rowShape: RowShape) {
    this.#encoder = encoder;
    this.#rowShape = rowShape;
  }

  get length(): number {
    return this.#encoder.length;
  }

  beginBatch(statements: number): void {
    this.#isBatch = true;
    this.#encoder.key("results");
    this.#encoder.beginArray(statements);
  }

  endBatch(): void {
    this.#encoder.endArray();
    this.#keyCount = 1;
  }

  beginRows(columns: readonly ResultColumn[]): void {
    const encoder = this.#encoder;
    if (this.#isBatch) this.#beginResult(KEYS_OF_ROWS + KEYS_OF_OUTCOME);
    const { bytes, keys } = this.#encodedColumns(columns);
    this.#start = encoder.length;
    encoder.raw(bytes);
    encoder.separator();
    encoder.key("rows");
    this.#rowsMark = encoder.beginOpenArray();
    this.#keys = keys;
    this.#columnCount = columns.length;
    this.#rowCount = 0;
    this.#hasRows = true;
    this.#keyCount = KEYS_OF_ROWS;
  }

  startRow(): void {
    const encoder = this.#encoder;
    if (this.#rowCount > 0) {
      this.#endRow();
      encoder.separator();
    }
    this.#rowCount += 1;
    this.#column = 0;
    if (this.#keys.length > 0) encoder.beginMap(this.#columnCount);
    else encoder.beginArray(this.#columnCount);
  }

  #endRow(): void {
    if (this.#keys.length > 0) this.#encoder.endMap();
    else this.#encoder.endArray();
  }

  endRows(): void {
    if (this.#rowCount > 0) this.#endRow();
    this.#encoder.endOpenArray(this.#rowsMark, this.#rowCount);
  }

  outcome(changes: number | bigint, lastInsertRowid: number | bigint): void {
    const encoder = this.#encoder;
    if (this.#isBatch && !this.#hasRows) this.#beginResult(KEYS_OF_OUTCOME);
    const middle = encoder.length;
    encoder.key("changes");
    encoder.integer(changes);
    encoder.separator();
    encoder.key("last_insert_rowid");
    encoder.integer(lastInsertRowid);
    if (this.#hasRows) {
      encoder.separator();
      encoder.moveTailTo(this.#start, middle);
    }
    this.#keyCount += KEYS_OF_OUTCOME;
    this.#hasRows = false;
    if (this.#isBatch) encoder.endMap();
  }

  #beginResult(keys: number): void {
    if (this.#statementCount++ > 0) this.#encoder.separator();
    this.#encoder.beginMap(keys);
  }

  null(): void {
    this.#next();
    this.#encoder.null();
  }

  integer(value: number | bigint): void {
    this.#next();
    this.#encoder.integer(value);
  }

  real(value: number): void {
    this.#next();
    this.#encoder.real(value);
  }

  text(utf8: Uint8Array): void {
    this.#next();
    this.#encoder.text(utf8);
  }

  textAt(bytes: Uint8Array, start: number, end: number): void {
    this.#next();
    this.#encoder.textAt(bytes, start, end);
  }

  blob(bytes: Uint8Array): void {
    this.#next();
    this.#encoder.blob(bytes);
  }

  #next(): void {
    const column = this.#column++;
    if (column > 0) this.#encoder.separator();
    if (this.#keys.length > 0) this.#encoder.raw(this.#keys[column]!);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const response = { count: this.#keyCount, bytes: this.#encoder.take() };
    this.clear();
    return response;
  }

  clear(): void {
    this.#encoder.clear();
    this.#isBatch = false;
    this.#statementCount = 0;
    this.#hasRows = false;
    this.#keyCount = 0;
  }

  #encodedColumns(columns: readonly ResultColumn[]): EncodedColumns {
    let encoded = this.#columns.get(columns);
    if (encoded === undefined) this.#columns.set(columns, encoded = this.#encodeColumns(columns));
    return encoded;
  }

  /**
   * Encodes the column metadata. This borrows the main encoder, so the encoder's contents are saved and then
   * restored.
   */
  #encodeColumns(columns: readonly ResultColumn[]): EncodedColumns {
    const encoder = this.#encoder;
    const given = columns.map(({ name }) => name);
    const isObject = this.#rowShape === "objects";
    const names = isObject ? distinctNames(given) : given;
    const before = encoder.take();
    encoder.key("columns");
    encoder.beginArray(names.length);
    names.forEach((name, index) => {
      if (index > 0) encoder.separator();
      encoder.string(name);
    });
    encoder.endArray();
    encoder.separator();
    encoder.key("types");
    encoder.beginArray(columns.length);
    columns.forEach(({ declaredType }, index) => {
      if (index > 0) encoder.separator();
      if (declaredType === undefined) encoder.null();
      else encoder.string(declaredType);
    });
    encoder.endArray();
    const bytes = encoder.take();
    encoder.raw(before);
    return { bytes, keys: isObject ? names.map((name) => encoder.encodeKey(name)) : [] };
  }
}

/**
 * Makes column names unique, so that no value is lost when rows are returned as objects. A second `id`
 * becomes `id_2`, and a third becomes `id_3`. The `columns` field lists the new names.
 */
export function distinctNames(names: readonly string[]): string[] {
  const taken = new Set(names);
  const used = new Set<string>();
  return names.map((name) => {
    let distinct = name;
    for (let number = 2; used.has(distinct); number += 1) {
      const candidate = `${name}_${number}`;
      if (!taken.has(candidate)) distinct = candidate;
    }
    used.add(distinct);
    return distinct;
  });
}
