import type { SqlParameter } from "../../../../core/sql/values.ts";
import { type ClientMemory, Kept } from "../../../server/sessions/client_memory.ts";
import { MysqlFailure } from "../failure.ts";
import { FOUND_ROWS, type SqliteStatement } from "../sql/sql_writer.ts";

/** A value in a JSON result. See `core/sql/results/`. */
export type JsonValue = string | number | null | { readonly int64: string } | { readonly base64: string } | {
  readonly real: string;
};

/** The memory overhead per variable. */
const VARIABLE_BYTES = 100;

/** User variables such as `@a`, which last as long as the connection. */
export class OwnVariables {
  readonly #values = new Map<string, SqlParameter>();
  readonly #kept: Kept;
  /**
   * The row count of the last query. If the query used SQL_CALC_FOUND_ROWS, this is the count without its
   * LIMIT.
   */
  foundRows: number | bigint = 0;

  constructor(memory: ClientMemory, currentDatabase: () => string) {
    this.#kept = new Kept(memory, currentDatabase);
  }

  /** @param name the lowercase name without the `@` */
  get(name: string): SqlParameter {
    return this.#values.get(name) ?? null;
  }

  /** @throws NodeError if the memory limit shared by all connections is exceeded */
  set(name: string, value: SqlParameter): void {
    const before = this.#values.get(name);
    this.#kept.take(sizeOf(value));
    if (before !== undefined) this.#kept.give(sizeOf(before));
    this.#values.set(name, value);
  }

  /**
   * Stores the single row of a query result in variables.
   * @param names the variable names in column order, or an empty list to discard the row
   * @returns the number of rows that were stored, 0 or 1
   */
  keep(rows: readonly (readonly JsonValue[])[], names: NonNullable<SqliteStatement["into"]>): number {
    if (rows.length > 1) throw new MysqlFailure(1172, "42000", "Result consisted of more than one row");
    const [row] = rows;
    if (row === undefined) return 0;
    if (names === FOUND_ROWS) {
      this.foundRows = BigInt(valueOf(row[0]!) as number | bigint);
    } else if (names.length > 0 && row.length !== names.length) {
      throw new MysqlFailure(1222, "21000", "The used SELECT statements have a different number of columns");
    } else for (const [at, name] of names.entries()) this.set(name, valueOf(row[at]!));
    return names.length === 0 ? 0 : 1;
  }

  clear(): void {
    this.#values.clear();
    this.#kept.clear();
  }
}

function sizeOf(value: SqlParameter): number {
  const isLong = typeof value === "string" || value instanceof Uint8Array;
  return VARIABLE_BYTES + (isLong ? value.length : 0);
}

function valueOf(value: JsonValue): Exclude<SqlParameter, boolean> {
  if (value === null || typeof value !== "object") return value;
  if ("int64" in value) return BigInt(value.int64);
  if ("real" in value) return { real: Number(value.real) };
  return Uint8Array.fromBase64(value.base64);
}
