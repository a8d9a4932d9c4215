/**
 * Rewrites a dump from Python's `iterdump()`, so that its virtual tables have the same form as in sqlite3's
 * `.dump`.
 */
import { quoteText } from "../../../common/value_text.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { nameAt, textAt } from "./sql_names.ts";
import { ENTRY, SHADOW, shadowsOf } from "./shadow_tables.ts";
import { virtualTableOf } from "../../../../core/sql_text/virtual_table.ts";

const CREATES_TABLE = /^CREATE TABLE (?=['"])/;
const INSERTS = /^INSERT INTO (?=")/;

interface CreatedTable {
  readonly sql: string;
  /**
   * The dump's CREATE statements for the shadow tables. They are held back because CREATE VIRTUAL TABLE has
   * already created those tables.
   */
  readonly shadows: Map<string, string>;
}

/**
 * Removes duplicate rows from a Python dump. Python dumps a virtual table's rows twice: once for the table
 * itself, and once for its shadow tables. This class keeps the shadow table rows, because only they include
 * the rowids.
 *
 * Dumps from Python 3.11.7 and later insert the table's definition directly into the schema table. For those
 * dumps, this class just skips the inserts into the virtual table. Earlier dumps use CREATE VIRTUAL TABLE.
 * When the first shadow table row appears in such a dump, this class drops the virtual table and inserts its
 * definition into the schema table.
 */
export class PythonDump {
  /** The virtual table whose definition was just inserted into the schema table. */
  #entered: string | undefined;
  readonly #created = new Map<string, CreatedTable>();

  /** Returns the statements to run in place of `sql`, or undefined if `sql` should run unchanged. */
  rewrite(sql: string): readonly string[] | undefined {
    const isWatching = this.#entered !== undefined || this.#created.size > 0;
    const inserted = isWatching ? nameAt(sql, INSERTS.exec(sql)?.[0].length) : undefined;
    if (inserted !== undefined && inserted === this.#entered) return [];
    const entry = ENTRY.exec(sql);
    this.#entered = entry === null ? undefined : textAt(sql, entry[0].length);
    const virtual = sql.startsWith("CREATE VIRTUAL TABLE") ? virtualTableOf(sql) : undefined;
    if (virtual !== undefined && /^(?:fts5|rtree)/.test(virtual.module)) {
      this.#created.set(virtual.name, { sql, shadows: new Map() });
    }
    const shadow = inserted ?? (isWatching ? nameAt(sql, CREATES_TABLE.exec(sql)?.[0].length) : undefined);
    const [, owner = ""] = SHADOW.exec(shadow ?? "") ?? [];
    const table = this.#created.get(owner);
    if (
      shadow === undefined || table === undefined ||
      !shadowsOf({ name: owner, sql: table.sql }).includes(shadow)
    ) return undefined;
    if (inserted === undefined) {
      table.shadows.set(shadow, sql);
      return [];
    }
    if (!table.shadows.has(shadow)) return undefined;
    this.#created.delete(owner);
    const values = `'table',${quoteText(owner)},${quoteText(owner)},0,${quoteText(table.sql)}`;
    return [
      `DROP TABLE ${quoteName(owner)}`,
      "PRAGMA writable_schema=ON",
      `INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES(${values})`,
      ...table.shadows.values(),
      sql,
    ];
  }
}
