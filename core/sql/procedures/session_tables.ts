import type { Clock } from "../../base/ports.ts";
import { type EngineStatement, SqliteError, StorageClass } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameter, SqlValue } from "../values.ts";
import { changeSchemaText } from "../writer/schema_text.ts";
import type { OwnRow, SystemTable, SystemTables } from "./built_in/built_in.ts";

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });
const RENAME =
  `UPDATE sqlite_schema SET name = replace(name, ?1, ?2), tbl_name = ?2, sql = replace(sql, ?1, ?2)
  WHERE tbl_name = ?1`;

/**
 * Called for each write to a system table. The call normally precedes the write, and may throw to reject it.
 * For `rows_for_leader`, the call follows the write.
 * @param isExempt whether the write may exceed the size quota
 */
export type OnSystemTableWrite = (
  what: "rows" | "rows_for_leader" | "new_table" | "old_table",
  isExempt?: boolean,
) => void;

/** Keeps the response short if many jobs in one call have unknown fields. */
const WARNINGS_MAX = 10;

/** Provides access to the system tables of a session's database. */
export class SessionTables implements SystemTables {
  readonly #session: SqlSession;
  readonly #clock: Clock;
  readonly #onWrite: OnSystemTableWrite;
  readonly warnings = new Set<string>();
  stalls: SystemTables["stalls"];
  readonly count: SystemTables["count"];
  readonly forbidOtherWrites: SystemTables["forbidOtherWrites"];

  constructor(
    session: SqlSession,
    clock: Clock,
    onWrite: OnSystemTableWrite = () => {},
    count: SystemTables["count"] = () => {},
    forbidOtherWrites: SystemTables["forbidOtherWrites"] = () => {},
  ) {
    this.forbidOtherWrites = forbidOtherWrites;
    this.count = count;
    this.#session = session;
    this.#clock = clock;
    this.#onWrite = onWrite;
  }

  warn(message: string): void {
    if (this.warnings.size < WARNINGS_MAX) this.warnings.add(`warning: ${message}`);
  }

  get nowMs(): number {
    return Math.floor(this.#session.readTime(this.#clock.wallMs()));
  }

  all(sql: string, ...values: readonly SqlParameter[]): OwnRow[] {
    try {
      return this.#session.examineCached(sql, values, toRow);
    } catch (error) {
      if (isTableMissing(error)) return [];
      throw error;
    }
  }

  run(sql: string, ...values: readonly SqlParameter[]): number {
    this.#onWrite("rows");
    const { connection } = this.#session;
    const before = connection.totalChanges();
    try {
      this.#session.examineCached(sql, values, () => undefined);
    } catch (error) {
      if (!isTableMissing(error) || !/^(UPDATE|DELETE) /.test(sql)) throw error;
    }
    return Number(connection.totalChanges()) - Number(before);
  }

  open({ name, definition }: SystemTable): void {
    if (this.#has(name)) return;
    this.#onWrite("new_table");
    // SQLite cannot create a table with the `sqlite_` prefix, but it can use such a table. Create the table
    // under another name and then rename it.
    const plain = plainName(name);
    this.#session.examine(`CREATE TABLE ${plain}${definition}`, [], () => undefined);
    changeSchemaText(this.#session, RENAME, [plain, name]);
  }

  close({ name }: SystemTable): void {
    if (!this.#has(name) || this.all(`SELECT 1 FROM ${name} LIMIT 1`).length > 0) return;
    this.#onWrite("old_table");
    // SQLite refuses to drop a table with the `sqlite_` prefix, so rename it first.
    const plain = plainName(name);
    changeSchemaText(this.#session, RENAME, [name, plain]);
    this.#session.examine(`DROP TABLE ${plain}`, [], () => undefined);
  }

  notifyLeader(): void {
    this.#onWrite("rows_for_leader");
  }

  #has(name: string): boolean {
    return this.all("SELECT 1 FROM sqlite_schema WHERE name = ?", name).length > 0;
  }
}

function isTableMissing(error: unknown): boolean {
  return error instanceof SqliteError && /^no such table: sqlite_walraft_/.test(error.message);
}

const plainName = (name: string): string => name.slice("sqlite_".length);

function toRow(row: EngineStatement): OwnRow {
  const columns = Array.from({ length: row.columnCount() }, (_, column) => column);
  return Object.fromEntries(columns.map((column) => [row.columnName(column), valueOf(row, column)]));
}

function valueOf(row: EngineStatement, column: number): SqlValue {
  switch (row.columnType(column)) {
    case StorageClass.integer:
      return row.columnInteger(column);
    case StorageClass.real:
      return row.columnReal(column);
    case StorageClass.text:
      return UTF8.decode(row.columnText(column));
    case StorageClass.blob:
      return row.columnBlob(column).slice();
    default:
      return null;
  }
}
