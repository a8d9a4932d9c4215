/** Rewrites the virtual tables in a dump from Python's `iterdump()` to the form that sqlite3's `.dump` writes. */
import { quoteName, sqlLiteral } from "../../common/value_text.ts";
import { nameAt, textAt } from "./sql_names.ts";
import { ENTRY, SHADOW } from "./virtual_tables.ts";

const CREATES_VIRTUAL = /^CREATE VIRTUAL TABLE\s+/;
const CREATES_TABLE = /^CREATE TABLE (?=['"])/;
const INSERTS = /^INSERT INTO (?=")/;

interface CreatedTable {
  readonly sql: string;
  /** The dump's CREATE statements for shadow tables, which exist already. */
  readonly shadows: Map<string, string>;
}

/**
 * Python dumps the rows of a virtual table twice: as inserts into the table, and as the content of its shadow
 * tables. This class keeps the shadow tables, because only they have the rowids. Since 3.11.7, Python writes
 * the table directly into the schema, and this class drops the inserts that follow. Earlier versions use
 * CREATE VIRTUAL TABLE, so this class replaces the table with a schema entry when the first shadow row
 * arrives.
 */
export class PythonDump {
  /** The table that the previous statements wrote into the schema. */
  #entered: string | undefined;
  readonly #created = new Map<string, CreatedTable>();

  /** The statements to run instead; undefined if this one runs unchanged. */
  rewrite(sql: string): readonly string[] | undefined {
    const isWatching = this.#entered !== undefined || this.#created.size > 0;
    const inserted = isWatching ? nameAt(sql, INSERTS.exec(sql)?.[0].length) : undefined;
    if (inserted !== undefined && inserted === this.#entered) return [];
    const entry = ENTRY.exec(sql);
    this.#entered = entry === null ? undefined : textAt(sql, entry[0].length);
    const virtual = nameAt(sql, CREATES_VIRTUAL.exec(sql)?.[0].length);
    if (virtual !== undefined && /\bUSING\s+(?:fts5|rtree)/i.test(sql)) {
      this.#created.set(virtual, { sql, shadows: new Map() });
    }
    const shadow = inserted ?? (isWatching ? nameAt(sql, CREATES_TABLE.exec(sql)?.[0].length) : undefined);
    const [, owner = ""] = SHADOW.exec(shadow ?? "") ?? [];
    const table = this.#created.get(owner);
    if (shadow === undefined || table === undefined || !isShadowOf(table.sql, shadow)) return undefined;
    if (inserted === undefined) {
      table.shadows.set(shadow, sql);
      return [];
    }
    if (!table.shadows.has(shadow)) return undefined;
    this.#created.delete(owner);
    const values = `'table',${sqlLiteral(owner)},${sqlLiteral(owner)},0,${sqlLiteral(table.sql)}`;
    return [
      `DROP TABLE ${quoteName(owner)}`,
      "PRAGMA writable_schema=ON",
      `INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES(${values})`,
      ...table.shadows.values(),
      sql,
    ];
  }
}

/**
 * The name alone does not identify a shadow table. Next to a full-text table `docs`, `docs_node` is an
 * ordinary table, and so is `docs_content` if `docs` uses external content.
 */
function isShadowOf(create: string, name: string): boolean {
  if (/\bUSING\s+rtree/i.test(create)) return /_(?:node|parent|rowid)$/.test(name);
  return /_(?:data|idx|docsize|config)$/.test(name) ||
    (name.endsWith("_content") && !/\bcontent\s*=/i.test(create));
}
