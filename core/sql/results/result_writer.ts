import type { ColumnOrigin } from "../engine.ts";
import type { EncodedFields } from "../values.ts";

/** SQLite's description of a result column. */
export interface ResultColumn {
  readonly name: string;
  /** See `EngineStatement.declaredType`. */
  readonly declaredType: string | undefined;
  /**
   * See `EngineStatement.columnOrigin`. The origin is looked up lazily, so read it while the statement's rows
   * are still being written.
   */
  readonly origin?: ColumnOrigin | undefined;
}

/** Receives values, with one method per SQLite storage class. */
export interface ValueSink {
  null(): void;
  /** The value is a bigint if a number would lose precision. */
  integer(value: number | bigint): void;
  real(value: number): void;
  /**
   * Receives text as SQLite stores it, which may be invalid UTF-8. The bytes must not be retained after the
   * call.
   */
  text(utf8: Uint8Array): void;
  /** Like `text`, for a part of `bytes`. Creating a view costs more than encoding a short text. */
  textAt?(bytes: Uint8Array, start: number, end: number): void;
  /** The bytes must not be retained after the call. */
  blob(bytes: Uint8Array): void;
}

/**
 * Encodes responses in a protocol's wire format. The writer runs on the same thread as the SQL, so each row
 * is encoded only once. If a statement has columns, its rows are written first. If it may have changed data,
 * its outcome is written next. The writer must be cleared after an error.
 */
export interface ResultWriter extends ValueSink {
  /** Whether the format's clients have connections, in which `last_insert_rowid()` and `changes()` start at 0. */
  readonly isForConnections?: boolean;
  /** The number of bytes written so far. */
  readonly length: number;
  /** Starts a batch with the given number of statements. */
  beginBatch(statements: number): void;
  endBatch(): void;
  /**
   * Starts a statement's rows. A compiled statement passes the same `columns` array on every run, so a writer
   * can use the array as a cache key.
   */
  beginRows(columns: readonly ResultColumn[]): void;
  /** Starts a row, which is followed by one value per column. */
  startRow(): void;
  /**
   * Removes and returns the rows written so far, as one part of a spooled result. The bytes are valid until the next
   * call on the writer. Parts travel between nodes, so a format must never change their layout.
   */
  takeRows?(): Uint8Array;
  endRows(): void;
  outcome(changes: number | bigint, lastInsertRowid: number | bigint): void;
  /** Returns a copy of the output and empties the writer. */
  take(): Pick<EncodedFields, "count" | "bytes">;
  /** Discards the output. */
  clear(): void;
}
