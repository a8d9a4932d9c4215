/** Writes a table's rows as INSERT statements that reproduce every value, whatever the database's text encoding. */
import type { SqlRowArray, SqlValue } from "../../client/mod.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { FileSession } from "../engine/file_session.ts";
import { dumpedReal } from "./dumped_real.ts";
import { CHUNK_BYTES } from "./result_chunks.ts";
import { storedRows, StoredText, type StoredValue } from "./stored_rows.ts";

/** The length of a row's literals. It leaves space for the column names within the statement limit of `load`. */
export const ROW_CHARACTERS_MAX = 60 * 1024 * 1024;

/** @param charactersMax a longer row is written in parts */
export function* dumpRows(db: FileSession, table: string, charactersMax: number): Generator<string> {
  const info = db.all("SELECT name, hidden, pk FROM pragma_table_xinfo(?) ORDER BY cid", [table]);
  const stored = info.filter(([, hidden]) => hidden === 0n).map(([name]) => quoteName(String(name)));
  const rowid = dumpedRowid(db, table, info);
  const names = rowid === undefined ? stored : [rowid, ...stored];
  const isAll = rowid === undefined && stored.length === info.length;
  const start = `INSERT INTO ${quoteName(table)}${isAll ? "" : `(${names.join(",")})`} VALUES(`;
  for (const rows of storedRows(db, table, stored, rowid)) {
    let chunk = "";
    for (const row of rows) {
      const literals = literalsOf(row, charactersMax);
      if (literals !== undefined) chunk += `${start}${literals});\n`;
      else {
        yield chunk;
        chunk = "";
        yield* dumpLargeRow(start, row, unusedName(db), charactersMax);
      }
    }
    yield chunk;
  }
}

/** Returns undefined if the literals would be too long. */
function literalsOf(row: readonly StoredValue[], charactersMax: number): string | undefined {
  let literals = "";
  for (const value of row) {
    // Test the size first, because the literal may not fit in a string.
    if (literals.length + sizeOf(value) > charactersMax) return undefined;
    literals += literals === "" ? literalOf(value) : `,${literalOf(value)}`;
  }
  return literals.length > charactersMax ? undefined : literals;
}

function sizeOf(value: StoredValue): number {
  if (value instanceof StoredText) return value.utf8.length;
  return typeof value === "string" || value instanceof Uint8Array ? value.length : 0;
}

function literalOf(value: StoredValue): string {
  if (typeof value === "number") return dumpedReal(value);
  if (!(value instanceof StoredText)) return sqlLiteral(value);
  const text = value.decode();
  return text === undefined ? `CAST(x'${value.utf8.toHex().toUpperCase()}' AS TEXT)` : sqlLiteral(text);
}

/** Collects a row's strings and blobs in a temporary table, from which SQLite joins them. */
function* dumpLargeRow(
  start: string,
  row: readonly StoredValue[],
  table: string,
  charactersMax: number,
): Generator<string> {
  const partBytes = Math.min(charactersMax, CHUNK_BYTES);
  // A UTF-16 database would convert the parts while it joins them.
  const check = `CONSTRAINT "large values need a UTF-8 database" CHECK (hex('a') = '61')`;
  yield `CREATE TEMP TABLE ${table}(field, part, ${check});\n`;
  const literals: string[] = [];
  for (const [field, value] of row.entries()) {
    if (sizeOf(value) === 0) {
      literals.push(literalOf(value));
      continue;
    }
    const bytes = value instanceof StoredText ? value.utf8 : bytesOf(value);
    for (let at = 0; at < bytes.length; at += partBytes) {
      yield `INSERT INTO temp.${table} VALUES(${field},x'${bytes.subarray(at, at + partBytes).toHex()}');\n`;
    }
    const type = value instanceof Uint8Array ? "BLOB" : "TEXT";
    literals.push(`(SELECT CAST(group_concat(part,'') AS ${type}) FROM temp.${table} WHERE field=${field})`);
  }
  yield `${start}${literals.join(",")});\nDROP TABLE temp.${table};\n`;
}

function bytesOf(value: SqlValue): Uint8Array {
  return value instanceof Uint8Array ? value : new TextEncoder().encode(String(value));
}

/** Returns a name for a temporary table that hides none of the database's own. */
function unusedName(db: FileSession): string {
  let name = "dump_parts";
  while (db.all("SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE", [name]).length > 0) name += "_";
  return name;
}

/**
 * Returns a name for the rowid if the dump must include it. That is so if the rows would otherwise be renumbered on
 * load, because full-text tables refer to rows by rowid.
 */
function dumpedRowid(db: FileSession, table: string, info: readonly SqlRowArray[]): string | undefined {
  const [row] = db.all("SELECT wr FROM pragma_table_list WHERE schema = 'main' AND name = ?", [table]);
  const taken = new Set(info.map(([name]) => String(name).toLowerCase()));
  const name = ["rowid", "_rowid_", "oid"].find((name) => !taken.has(name));
  if (name === undefined || row?.[0] !== 0n) return undefined;
  // A primary key without an index is the rowid itself.
  const isAlias = info.some(([, , position]) => position !== 0n) &&
    db.all("SELECT 1 FROM pragma_index_list(?) WHERE origin = 'pk'", [table]).length === 0;
  if (isAlias) return undefined;
  const [counts] = db.all(`SELECT count(*), max(${name}), min(${name}) FROM ${quoteName(table)}`);
  const isDense = counts?.[0] === 0n || (counts?.[0] === counts?.[1] && counts?.[2] === 1n);
  return isDense ? undefined : name;
}
