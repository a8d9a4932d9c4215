import type { OwnRow, SystemTable, SystemTables } from "../../../../core/sql/procedures/built_in/built_in.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { warnOnce } from "../../../common/warn_once.ts";
import { decodeRowArrays, encodeParameters, toRowObjects } from "../../values/json_values.ts";
import type { LocalSqlite } from "./sqlite.ts";

const RENAME =
  `UPDATE sqlite_schema SET name = replace(name, ?1, ?2), tbl_name = ?2, sql = replace(sql, ?1, ?2)
  WHERE tbl_name = ?1`;

const isTableMissing = (error: unknown): boolean =>
  /no such table: sqlite_walraft_/.test((error as Error).message);

/** The system tables of a local database. */
export class LocalTables implements SystemTables {
  readonly #sqlite: LocalSqlite;
  readonly nowMs: number;
  readonly warn = warnOnce;

  constructor(sqlite: LocalSqlite, nowMs: number) {
    this.#sqlite = sqlite;
    this.nowMs = nowMs;
  }

  all(sql: string, ...values: readonly SqlParameter[]): OwnRow[] {
    try {
      const { rows, columns } = this.#sqlite.run({ sql, params: encodeParameters(values) });
      return toRowObjects(decodeRowArrays(rows), columns);
    } catch (error) {
      if (isTableMissing(error)) return [];
      throw error;
    }
  }

  run(sql: string, ...values: readonly SqlParameter[]): number {
    try {
      return this.#sqlite.run({ sql, params: encodeParameters(values) }).changes;
    } catch (error) {
      if (isTableMissing(error) && /^(UPDATE|DELETE) /.test(sql)) return 0;
      throw error;
    }
  }

  open({ name, definition }: SystemTable): void {
    if (this.#has(name)) return;
    // SQLite can use a table whose name starts with `sqlite_`, but it refuses to create one. Create the table
    // without the prefix, and then rename it.
    const plain = name.slice("sqlite_".length);
    this.#sqlite.exec(`CREATE TABLE ${plain}${definition}`);
    this.#rename(plain, name);
  }

  close({ name }: SystemTable): void {
    if (!this.#has(name) || this.all(`SELECT 1 FROM ${name} LIMIT 1`).length > 0) return;
    // SQLite refuses to drop a table with the `sqlite_` prefix, so rename it first.
    const plain = name.slice("sqlite_".length);
    this.#rename(name, plain);
    this.#sqlite.exec(`DROP TABLE ${plain}`);
  }

  /** Does nothing. There is no leader, and `advance` runs the timers. */
  notifyLeader(): void {}

  /** Does nothing. `job.done()` checks the lease itself, which is enough for a local database. */
  forbidOtherWrites(): void {}

  /** Does nothing, since a local database has no metrics. */
  count(): void {}

  #has(name: string): boolean {
    return this.all("SELECT 1 FROM sqlite_schema WHERE name = ?", name).length > 0;
  }

  #rename(from: string, to: string): void {
    this.#sqlite.exec("PRAGMA writable_schema = ON");
    this.#sqlite.run({ sql: RENAME, params: [from, to] });
    this.#sqlite.exec("PRAGMA writable_schema = RESET");
  }
}
