import type { TextQuery } from "../../../../core/sql_text/table_references.ts";

/** The part of `node:sqlite` that `load` uses, including what its type declarations lack. */
export interface Sqlite {
  exec(sql: string): void;
  prepare(sql: string): SqliteStatement;
  function(name: string, options: object, body: (...values: SqliteValue[]) => unknown): void;
  aggregate(name: string, options: object): void;
  close(): void;
  readonly isTransaction: boolean;
}

export type SqliteValue = null | number | bigint | string | Uint8Array;

interface SqliteStatement {
  all(...values: readonly unknown[]): unknown[];
  run(...values: readonly unknown[]): {
    readonly changes: number | bigint;
    readonly lastInsertRowid: number | bigint;
  };
  columns(): readonly { readonly name: string; readonly type: string | null }[];
  setReadBigInts(on: boolean): void;
  setReturnArrays(on: boolean): void;
}

/** Returns a query's rows as arrays, with INTEGER values as bigints. */
export function rowsOf(db: Sqlite, sql: string, values: readonly SqliteValue[] = []): SqliteValue[][] {
  const statement = db.prepare(sql);
  statement.setReadBigInts(true);
  statement.setReturnArrays(true);
  return statement.all(...values) as SqliteValue[][];
}

export function textQueryOf(db: Sqlite): TextQuery {
  return (sql, parameters) => rowsOf(db, sql, parameters) as string[][];
}

/** Returns no opcodes if the statement does not compile. */
export function opcodesOf(db: Sqlite, sql: string): string[] {
  try {
    return rowsOf(db, `EXPLAIN ${sql}`).map(([, opcode]) => String(opcode));
  } catch {
    return [];
  }
}
