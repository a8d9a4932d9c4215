/** Dumps a database in sqlite3's `.dump` format, which sqlite3, `walraft load` and the shell can read. */
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { StatementScanner } from "../../../core/sql_text/statements.ts";
import { quoteText, sqlLiteral } from "../../common/value_text.ts";
import { IS_USER_OBJECT } from "../schema/user_objects.ts";
import type { FileSession } from "../engine/file_session.ts";
import { dumpRows, ROW_CHARACTERS_MAX } from "./dump_rows.ts";

interface SchemaEntry {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

const isVirtual = (sql: string): boolean => /^CREATE\s+VIRTUAL\s+TABLE/i.test(sql);

/**
 * Yields the script in chunks.
 *
 * @param patterns LIKE patterns for table names; if empty, everything is dumped
 * @param rowCharactersMax a longer row is written in parts
 */
export function* dumpDatabase(
  db: FileSession,
  patterns: readonly string[] = [],
  rowCharactersMax: number = ROW_CHARACTERS_MAX,
): Generator<string> {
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
      const entry = `'table',${quoteText(name)},${quoteText(name)},0,${quoteText(sql)}`;
      yield "PRAGMA writable_schema=ON;\n";
      yield `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES(${entry});\n`;
      continue;
    }
    yield terminated(sql.replace(/^CREATE TABLE (?=['"])/, "CREATE TABLE IF NOT EXISTS "));
    yield* dumpRows(db, name, rowCharactersMax);
  }
  yield* dumpSequences(db, tables, patterns.length === 0);
  for (const { type, sql } of entries) if (type !== "table") yield terminated(sql);
  if (hasVirtual) yield "PRAGMA writable_schema=OFF;\n";
  if (patterns.length === 0) {
    yield* dumpStatistics(db, tables);
    yield* dumpHeaderFields(db);
  }
  yield "COMMIT;\n";
}

/** Adds the semicolon. A stored definition can end inside a comment, which must be closed first. */
function terminated(sql: string): string {
  const scanner = new StatementScanner(`${sql};`);
  if (scanner.next(true) !== undefined) return `${sql};\n`;
  return `${sql}${scanner.open === "comment" ? "*/" : "\n"};\n`;
}

/** Dumps the query planner's statistics. `sqlite_stat4` is omitted, because most SQLite builds cannot create it. */
function* dumpStatistics(db: FileSession, tables: readonly SchemaEntry[]): Generator<string> {
  if (db.all("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'").length === 0) return;
  const names = new Set(tables.map(({ name }) => name));
  const rows = db.all("SELECT tbl, idx, stat FROM sqlite_stat1").filter(([name]) => names.has(String(name)));
  // This creates the table without analyzing anything.
  if (rows.length > 0) yield "ANALYZE sqlite_schema;\n";
  for (const row of rows) yield `INSERT INTO sqlite_stat1 VALUES(${row.map(sqlLiteral).join(",")});\n`;
}

/** Dumps the header fields that sqlite3 omits. Applications keep their schema version there. */
function* dumpHeaderFields(db: FileSession): Generator<string> {
  for (const name of ["user_version", "application_id"]) {
    const value = db.all(`SELECT * FROM pragma_${name}`)[0]![0];
    if (value !== 0n) yield `PRAGMA ${name}=${value};\n`;
  }
}

function readSchema(db: FileSession, patterns: readonly string[]): SchemaEntry[] {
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

/** Dumps the AUTOINCREMENT counters, which prevent the IDs of deleted rows from being reused. */
function* dumpSequences(
  db: FileSession,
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
