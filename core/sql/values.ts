/** SQLite's five storage classes as JavaScript values. */

/** `bigint` only where a number would lose digits. A REAL is a number, an INTEGER a safe number or a bigint. */
export type SqlValue = null | number | bigint | string | Uint8Array;

/**
 * A value to bind. A number that is a safe integer and not -0 is bound as INTEGER, another number as REAL;
 * `{ real }` forces REAL (so that 3.0 stays a REAL in a column without a type); booleans become 0 and 1.
 */
export type SqlParameter = SqlValue | boolean | { readonly real: number };

/** By position, or by name with or without the prefix `:`, `@`, `$`. */
export type SqlParameters = readonly SqlParameter[] | { readonly [name: string]: SqlParameter };

export interface Statement {
  readonly sql: string;
  readonly parameters: SqlParameters;
}

/**
 * What SQLite would keep with a client's connection. Statements run on connections that many clients share, so they bring it
 * along where it differs from that of a fresh one.
 */
export interface ClientState {
  readonly foreignKeys: boolean;
  /** With foreign keys switched off, for a batch: refuse it when it leaves rows without those they refer to. */
  readonly checksForeignKeys?: boolean;
  /** What `last_insert_rowid()` and `changes()` say. Missing in what a member of an older version passes on: 0. */
  readonly lastInsertRowid?: number | bigint;
  readonly changes?: number | bigint;
}

/** Rows of one table that a request would change. */
export interface TableChanges {
  readonly table: string;
  readonly added: number;
  readonly changed: number;
  readonly removed: number;
}

/** `json`, `msgpack`, or the name of a format that a protocol has registered. */
export type ResultFormat = string;
/** Of the formats of the API; others have one shape. */
export type RowShape = "arrays" | "objects";

/**
 * An answer, encoded where its SQL ran, so that the main thread only copies it. In the formats of the API the bytes are keys and
 * values without the map around them: others can be added.
 */
export interface EncodedFields {
  readonly format: ResultFormat;
  /** Number of keys in `bytes`, in the formats of the API. */
  readonly count: number;
  readonly bytes: Uint8Array;
  /** Missing in what a member of an older version passes on. */
  readonly outcome?: StatementOutcome;
}

/** What the last statement did, for whoever cannot read the bytes. */
export interface StatementOutcome {
  readonly rowCount: number;
  readonly changes: number | bigint;
  readonly lastInsertRowid: number | bigint;
}
