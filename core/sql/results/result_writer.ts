import type { ColumnOrigin } from "../engine.ts";
import type { EncodedFields } from "../values.ts";

/** A column of a result as SQLite describes it. */
export interface ResultColumn {
  readonly name: string;
  /** See `EngineStatement.declaredType`. */
  readonly declaredType: string | undefined;
  /** See `EngineStatement.columnOrigin`. Looked up when it is asked for, which must be before the end of the rows. */
  readonly origin?: ColumnOrigin | undefined;
}

/** Takes the values of SQLite's storage classes. */
export interface ValueSink {
  null(): void;
  /** A bigint where a number would lose digits. */
  integer(value: number | bigint): void;
  real(value: number): void;
  /** UTF-8 as SQLite stores it: it need not be valid. Only looked at during the call. */
  text(utf8: Uint8Array): void;
  /** Only looked at during the call. */
  blob(bytes: Uint8Array): void;
}

/**
 * Writes answers in the bytes of a protocol, where the SQL runs: no row is written twice. A statement is its rows, when it has
 * columns, then its outcome, when it may have changed something. After an error the writer must be cleared.
 */
export interface ResultWriter extends ValueSink {
  /** Bytes written so far. */
  readonly length: number;
  /** The statements of one request follow, as many as that. */
  beginBatch(statements: number): void;
  endBatch(): void;
  /** The list stays the same as long as the statement does, so what is made of it can be kept. */
  beginRows(columns: readonly ResultColumn[]): void;
  /** A value for each column follows. */
  startRow(): void;
  endRows(): void;
  outcome(changes: number | bigint, lastInsertRowid: number | bigint): void;
  /** What was written, in memory of its own. The writer is empty afterwards. */
  take(): Pick<EncodedFields, "count" | "bytes">;
  /** Forgets what was written. */
  clear(): void;
}
