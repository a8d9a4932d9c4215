import { deepStrictEqual, notDeepStrictEqual, strictEqual } from "node:assert/strict";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import type { Database, RowChange, SqlRow } from "../../net/client/mod.ts";

const TABLES = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'";
/** The collations of the key columns in `WORKLOAD_SCHEMA`. */
const KEY_COLLATIONS: Readonly<Record<string, string>> = { k: "NOCASE", b: "RTRIM" };

/** Returns comparable text that distinguishes all storage classes. */
function show(row: object): string {
  return Object.entries(row).map(([name, value]) =>
    `${name}=${typeof value}:${value instanceof Uint8Array ? value.toBase64() : value}`
  ).join();
}

/** A copy of a database in native SQLite. It rejects any change that does not fit its current rows. */
export class FeedMirror {
  #copy = new DatabaseSync(":memory:");

  /** Replaces the copy with the state at an index, as a reader must after a reset. */
  async load(db: Database, index: number, withRows = true): Promise<void> {
    this.#copy.close();
    this.#copy = new DatabaseSync(":memory:");
    for (const { name, sql, rows } of await tablesAt(db, index)) {
      this.#copy.exec(sql);
      if (withRows) rows.forEach((row) => this.#insert(name, row));
    }
  }

  apply({ op, table, key, old, new: next }: RowChange): void {
    const where = Object.keys(key).map((name) => `${name} = ? COLLATE ${KEY_COLLATIONS[name] ?? "BINARY"}`)
      .join(" AND ");
    // The mirror's rowids are the source's only in a table without a primary key.
    const hasNullKey = "rowid" in key && table !== "keyless" && table !== "extra";
    const find = (): object[] => this.#all(`SELECT * FROM ${table} WHERE ${where}`, key);
    if (hasNullKey) {
      if (old !== null) {
        const row = this.#all(`SELECT rowid, * FROM ${table} WHERE k IS NULL`)
          .find(({ rowid: _, ...row }) => show(row) === show(old));
        this.#all(`DELETE FROM ${table} WHERE rowid = ?`, { rowid: row!.rowid! });
      }
      if (next !== null) this.#insert(table, next);
    } else {
      deepStrictEqual(find().map(show), old === null ? [] : [show(old)]);
      this.#all(`DELETE FROM ${table} WHERE ${where}`, key);
      if (next !== null) this.#insert(table, { ...key, ...next });
      deepStrictEqual(find().map(show), next === null ? [] : [show(next)]);
    }
    strictEqual(op, old === null ? "insert" : next === null ? "delete" : "update");
    notDeepStrictEqual(old, next);
  }

  /** Asserts that the copy equals the database at an index. */
  async check(db: Database, index: number): Promise<void> {
    const tables = await tablesAt(db, index);
    deepStrictEqual(this.#all(TABLES).map(({ sql }) => sql).sort(), tables.map(({ sql }) => sql).sort());
    for (const { name, sql, rows } of tables) {
      deepStrictEqual(
        this.#all(selectAll(name, sql)).map(show).sort(),
        rows.map(show).sort(),
        `${name} at ${index}`,
      );
    }
  }

  close(): void {
    this.#copy.close();
  }

  #insert(table: string, { g: _virtual, s: _stored, ...row }: SqlRow): void {
    const names = Object.keys(row);
    this.#all(`INSERT INTO ${table} (${names}) VALUES (${names.map(() => "?")})`, row);
  }

  #all(sql: string, values: SqlRow = {}): SqlRow[] {
    const statement = this.#copy.prepare(sql);
    statement.setReadBigInts(true);
    return statement.all(...Object.values(values) as SQLInputValue[]) as SqlRow[];
  }
}

function selectAll(name: string, sql: string): string {
  return `SELECT ${sql.includes("PRIMARY KEY") ? "" : "rowid, "}* FROM ${name}`;
}

async function tablesAt(
  db: Database,
  asOf: number,
): Promise<{ name: string; sql: string; rows: SqlRow[] }[]> {
  const { rows: tables } = await db.query<{ name: string; sql: string }>(TABLES, [], { asOf });
  return await Promise.all(tables.map(async ({ name, sql }) => {
    const { rows } = await db.query(selectAll(name, sql), [], { asOf, integers: "bigint" });
    return { name, sql, rows: [...rows] };
  }));
}
