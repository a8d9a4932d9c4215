/** Applies an ALTER TABLE plan to a temporary table. walraft's own schema statements cover only permanent tables. */
import {
  type ColumnSource,
  REDEFINE_TABLE,
  RENAME_INDEX,
} from "../../../../core/sql_text/schema_statements.ts";
import { definitionTokens, isSame } from "../sql/definition/definition_tokens.ts";
import { quoted } from "../sql/literals.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";

export type Value = string | number | null;
export type Run = (sql: string, parameters?: readonly string[]) => Promise<readonly Value[][]>;

const COUNTER_CHANGE = /^(DELETE FROM|INSERT INTO) main\.sqlite_sequence/;
const DEPENDENTS = `SELECT sql FROM sqlite_temp_schema
  WHERE tbl_name = ?1 COLLATE NOCASE AND type <> 'table' AND sql IS NOT NULL ORDER BY rowid`;
const HAS_COUNTERS = "SELECT 1 FROM sqlite_temp_schema WHERE name = 'sqlite_sequence'";

/** @param schemaQueries the queries that must read the temporary schema instead of `sqlite_schema` */
export function onTemporary(run: Run, schemaQueries: readonly string[]): Run {
  return (sql, parameters = []) => {
    if (sql === REDEFINE_TABLE) return rebuild(run, parameters);
    if (sql === RENAME_INDEX) return renameIndex(run, parameters);
    if (schemaQueries.includes(sql)) {
      return run(sql.replace("sqlite_schema", "sqlite_temp_schema"), parameters);
    }
    return run(sql.replace(COUNTER_CHANGE, "$1 temp.sqlite_sequence"), parameters);
  };
}

/** Copies the rows out and back, so that constraint errors name the client's table. */
async function rebuild(
  run: Run,
  [name = "", definition = "", sources = ""]: readonly string[],
): ReturnType<Run> {
  const [table, copy] = [`temp.${quoteName(name)}`, `temp.${quoteName(`${name}~`)}`];
  const dependents = await run(DEPENDENTS, [name]);
  const keepsCounter = /\bAUTOINCREMENT\b/i.test(definition) && (await run(HAS_COUNTERS)).length > 0;
  const counters = keepsCounter
    ? await run("SELECT CAST(seq AS TEXT) FROM temp.sqlite_sequence WHERE name = ?1", [name])
    : [];
  await run(`CREATE TABLE ${copy} AS SELECT * FROM ${table}`);
  await run(`DROP TABLE ${table}`);
  await run(`CREATE TABLE ${table} ${definition}`);
  for (const [last] of counters) {
    await run("INSERT INTO temp.sqlite_sequence VALUES (?1, CAST(?2 AS INTEGER))", [name, String(last)]);
  }
  // This PRAGMA omits generated columns.
  const stored = await run("SELECT name FROM pragma_table_info(?1, 'temp')", [name]);
  const copied = (JSON.parse(sources) as ColumnSource[])
    .filter(([column]) => stored.some(([each]) => isSame(String(each), column)));
  const columns = copied.map(([column]) => quoteName(column)).join() || "_rowid_";
  const values =
    copied.map(([, from, value]) =>
      from !== null ? quoteName(from) : typeof value === "string" ? quoted(value) : value
    ).join() || "NULL";
  await run(`INSERT OR ABORT INTO ${table} (${columns}) SELECT ${values} FROM ${copy}`);
  for (const [sql] of dependents) await run(String(sql));
  return await run(`DROP TABLE ${copy}`);
}

async function renameIndex(run: Run, [from = "", to = ""]: readonly string[]): ReturnType<Run> {
  const [row] = await run("SELECT sql FROM sqlite_temp_schema WHERE type = 'index' AND name = ?1", [from]);
  await run(`DROP INDEX temp.${quoteName(from)}`);
  const sql = String(row![0]);
  const tokens = definitionTokens(sql);
  const { start, end } = tokens[tokens.findIndex(({ word }) => word === "INDEX") + 1]!;
  return await run(`${sql.slice(0, start)}temp.${quoteName(to)}${sql.slice(end)}`);
}
