import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { DqliteResultWriter } from "./result_writer.ts";
import { writeOutcomeOf } from "../../common/dqlite/call_codec.ts";
import { beginFrame, endFrame } from "../../common/dqlite/frame.ts";
import { ResponseType } from "../../common/dqlite/response.ts";
import { TupleWriter } from "../../common/dqlite/tuple/tuple_writer.ts";

/**
 * Encodes the response to a call. Each statement produces one outcome. If the statement has result columns,
 * its rows follow the outcome. Outcomes without rows share a message, so a large batch needs only a few
 * messages.
 */
export class CallResultWriter implements ResultWriter {
  readonly #writer = new TupleWriter();
  readonly #rows = new DqliteResultWriter();
  /**
   * Maps each column list to a copy that has no declared types. The rows are encoded with the copy, so a
   * value's encoding depends only on its storage class.
   */
  readonly #plainColumns = new WeakMap<readonly ResultColumn[], readonly ResultColumn[]>();
  /**
   * The columns of the current statement. For a query, `outcome()` is never called, so `take()` writes the
   * outcome instead.
   */
  #columns: readonly ResultColumn[] | undefined;
  /** Offset of the unfinished outcome message, or -1 if there is none. */
  #frame = -1;

  get length(): number {
    return this.#writer.length + this.#rows.length;
  }

  beginBatch(): void {}
  endBatch(): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    this.#columns = columns;
    if (columns.length === 0) return;
    let plain = this.#plainColumns.get(columns);
    if (plain === undefined) {
      plain = columns.map(({ name }) => ({ name, declaredType: undefined }));
      this.#plainColumns.set(columns, plain);
    }
    this.#rows.beginRows(plain);
  }

  startRow(): void {
    this.#rows.startRow();
  }

  endRows(): void {
    if (this.#columns?.length !== 0) this.#rows.endRows();
  }

  outcome(changes: number | bigint, lastInsertRowid: number | bigint): void {
    const columns = this.#columns ?? [];
    this.#columns = undefined;
    if (this.#frame === -1) this.#frame = beginFrame(this.#writer);
    const types = columns.map(({ declaredType }) => declaredType ?? "");
    writeOutcomeOf(this.#writer, { changes, lastInsertRowid, types });
    if (columns.length === 0) return;
    this.#endFrame();
    this.#writer.bytes(this.#rows.take().bytes);
  }

  null(): void {
    this.#rows.null();
  }

  integer(value: number | bigint): void {
    this.#rows.integer(value);
  }

  real(value: number): void {
    this.#rows.real(value);
  }

  text(utf8: Uint8Array): void {
    this.#rows.text(utf8);
  }

  blob(bytes: Uint8Array): void {
    this.#rows.blob(bytes);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    if (this.#columns !== undefined) this.outcome(0, 0);
    this.#endFrame();
    const bytes = this.#writer.take();
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    this.#writer.cut(0);
    this.#rows.clear();
    this.#columns = undefined;
    this.#frame = -1;
  }

  #endFrame(): void {
    if (this.#frame !== -1) endFrame(this.#writer, this.#frame, ResponseType.outcome);
    this.#frame = -1;
  }
}
