/** Dumps a database in sqlite3's `.dump` format, which sqlite3, `walraft load` and the shell can read. */
import { Buffer } from "node:buffer";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import type { SqlRowArray, SqlValue } from "../../client/mod.ts";
import { quoteName, sqlLiteral } from "../../common/value_text.ts";
import { IS_USER_OBJECT } from "../schema/user_objects.ts";
import type { CopiedDatabase } from "./copied_database.ts";

interface SchemaEntry {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

/** A GLOB pattern for text with a character outside ASCII. */
const NON_ASCII = "'*[^' || char(1) || '-' || char(127) || ']*'";

const isVirtual = (sql: string): boolean => /^CREATE\s+VIRTUAL\s+TABLE/i.test(sql);

/**
 * Yields the script in chunks.
 *
 * @param patterns LIKE patterns for table names; if empty, everything is dumped
 */
export function* dumpDatabase(db: CopiedDatabase, patterns: readonly string[] = []): Generator<string> {
  const entries = readSchema(db, patterns);
  if (patterns.length > 0 && entries.length === 0) {
    throw new Error(`Cannot dump ${patterns.join(", ")}: there is no such table`);
  }
  yield "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n";
  const hasVirtual = entries.some(({ sql }) => isVirtual(sql));
  const tables = entries.filter(({ type }) => type === "table");
  for (const { name, sql } of tables) {
    if (isVirtual(sql)) {
      // Dump only the definition of a virtual table. Its rows are dumped later, as part of its shadow tables.
      const entry = `'table',${sqlLiteral(name)},${sqlLiteral(name)},0,${sqlLiteral(sql)}`;
      yield "PRAGMA writable_schema=ON;\n";
      yield `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES(${entry});\n`;
      continue;
    }
    yield `${sql.replace(/^CREATE TABLE (?=['"])/, "CREATE TABLE IF NOT EXISTS ")};\n`;
    yield* dumpRows(db, name);
  }
  yield* dumpSequences(db, tables, patterns.length === 0);
  for (const { type, sql } of entries) if (type !== "table") yield `${sql};\n`;
  if (hasVirtual) yield "PRAGMA writable_schema=OFF;\n";
  if (patterns.length === 0) yield* dumpHeaderFields(db);
  yield "COMMIT;\n";
}

/** Dumps the header fields that sqlite3 omits. Applications keep their schema version there. */
function* dumpHeaderFields(db: CopiedDatabase): Generator<string> {
  for (const name of ["user_version", "application_id"]) {
    const value = db.all(`SELECT * FROM pragma_${name}`)[0]![0];
    if (value !== 0n) yield `PRAGMA ${name}=${value};\n`;
  }
}

function readSchema(db: CopiedDatabase, patterns: readonly string[]): SchemaEntry[] {
  const named = patterns.length === 0 ? "" : `AND (${patterns.map(() => "tbl_name LIKE ?").join(" OR ")})`;
  const rows = db.all(
    `SELECT type, name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND ${IS_USER_OBJECT} ${named} ORDER BY rowid`,
    patterns,
  );
  const entries = rows.map(([type, name, sql]) => ({ type, name, sql }) as unknown as SchemaEntry);
  // A selected virtual table needs its shadow tables too.
  const missing = patterns.length === 0
    ? []
    : entries.filter(({ sql }) => isVirtual(sql)).flatMap(({ name }) =>
      db.all(
        "SELECT s.type, s.name, s.sql FROM pragma_table_list AS l JOIN sqlite_schema AS s ON s.name = l.name " +
          "WHERE l.type = 'shadow' AND substr(s.name, 1, length(?1) + 1) = ?1 || '_' ORDER BY s.rowid",
        [name],
      ).map(([type, name, sql]) => ({ type, name, sql }) as unknown as SchemaEntry)
    );
  return [...entries, ...missing.filter(({ name }) => !entries.some((entry) => entry.name === name))];
}

function* dumpRows(db: CopiedDatabase, table: string): Generator<string> {
  const info = db.all("SELECT name, hidden, pk, type FROM pragma_table_xinfo(?) ORDER BY cid", [table]);
  const stored = info.filter(([, hidden]) => hidden === 0n).map(([name]) => String(name));
  const rowid = hiddenRowid(db, table, info);
  const names = [...(rowid === undefined ? [] : [rowid]), ...stored.map(quoteName)];
  const isAll = rowid === undefined && stored.length === info.length;
  const start = `INSERT INTO ${quoteName(table)}${isAll ? "" : `(${names.join(",")})`} VALUES(`;
  // The driver truncates text at its first NUL and replaces invalid UTF-8, so such text is also read as hex.
  const bytes = stored.map(quoteName).map((name) =>
    `iif(typeof(${name}) = 'text' AND (instr(CAST(${name} AS BLOB), x'00') OR ${name} GLOB ${NON_ASCII}), hex(${name}), '')`
  ).join(" || ',' || ");
  const { rows } = db.query(`SELECT ${names.join(", ")}, ${bytes} FROM ${quoteName(table)}`);
  for (const chunk of rows) yield chunk.map((row) => `${start}${toLiterals(row, names.length)});\n`).join("");
}

function toLiterals(row: SqlRowArray, width: number): string {
  const hex = String(row[width]).split(",");
  const from = width - hex.length;
  return row.slice(0, width).map((value: SqlValue, i) => {
    const bytes = hex[i - from] ?? "";
    const isAltered = typeof value === "string" && bytes !== "" &&
      (value.includes("\ufffd") || 2 * Buffer.byteLength(value) !== bytes.length);
    return isAltered ? `CAST(x'${bytes}' AS TEXT)` : sqlLiteral(value);
  }).join(",");
}

/**
 * Returns a column name for the table's rowid, or undefined if the dump can omit rowids. Rowids are included
 * if the rows would otherwise be renumbered on load, because full-text tables refer to rows by rowid.
 */
function hiddenRowid(db: CopiedDatabase, table: string, info: readonly SqlRowArray[]): string | undefined {
  const keys = info.filter(([, , position]) => position !== 0n);
  const isAlias = keys.length === 1 && /^INTEGER$/i.test(String(keys[0]?.[3]));
  const [row] = db.all("SELECT wr FROM pragma_table_list WHERE schema = 'main' AND name = ?", [table]);
  if (isAlias || row?.[0] !== 0n) return undefined;
  const taken = new Set(info.map(([name]) => String(name).toLowerCase()));
  const rowid = ["rowid", "_rowid_", "oid"].find((name) => !taken.has(name));
  if (rowid === undefined) return undefined;
  const [counts] = db.all(`SELECT count(*), max(${rowid}), min(${rowid}) FROM ${quoteName(table)}`);
  const isDense = counts?.[0] === 0n || (counts?.[0] === counts?.[1] && counts?.[2] === 1n);
  return isDense ? undefined : rowid;
}

/** Dumps the AUTOINCREMENT counters, which prevent the IDs of deleted rows from being reused. */
function* dumpSequences(
  db: CopiedDatabase,
  tables: readonly SchemaEntry[],
  isWhole: boolean,
): Generator<string> {
  // The job queue or a dropped table may have created sqlite_sequence, which the target then lacks.
  if (
    !tables.some(({ sql }) =>
      !isVirtual(sql) && tokensOf(sql).some(({ text }) => /^AUTOINCREMENT$/i.test(text))
    )
  ) return;
  const names = new Set(tables.map(({ name }) => name));
  const rows = db.all("SELECT name, seq FROM sqlite_sequence").filter(([name]) => names.has(String(name)));
  if (isWhole) yield "DELETE FROM sqlite_sequence;\n";
  for (const row of rows) {
    if (!isWhole) yield `DELETE FROM sqlite_sequence WHERE name=${sqlLiteral(row[0] ?? null)};\n`;
    yield `INSERT INTO sqlite_sequence VALUES(${row.map(sqlLiteral).join(",")});\n`;
  }
}
