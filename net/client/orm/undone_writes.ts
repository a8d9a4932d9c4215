/**
 * Decides whether a nested transaction's writes could have reached a read. One that calls `random()` or reads the clock
 * has another result each time, so repeating it cannot show that. Any doubt counts as a dependence.
 */
import { foldCase, nameOf, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { tableUsesOf } from "../../../core/sql_text/table_uses.ts";
import { TokenReader } from "../../../core/sql_text/token_reader.ts";

const COLUMNS = "type, lower(name) AS name, lower(tbl_name) AS target, sql, rootpage = 0 AS isVirtual";
export const SCHEMA_QUERY: string = ["main", "temp"].map((schema) =>
  `SELECT ${COLUMNS} FROM ${schema}.sqlite_schema WHERE type <> 'index'`
).join(" UNION ALL ");

export interface SchemaRow {
  readonly type: "table" | "view" | "trigger";
  readonly name: string;
  /** The table or view that a trigger is on. */
  readonly target: string;
  readonly sql: string;
  readonly isVirtual: number | bigint;
}

/** SQLite and walraft change these tables although no statement names them. */
const INTERNAL = /^(?:sqlite_|_walraft)/;

/**
 * Returns a test of whether a read may depend on these writes.
 * @param writes undefined if they are unknown
 */
export function dependenceOn(
  writes: readonly string[] | undefined,
  schema: readonly SchemaRow[],
): (read: string) => boolean {
  const written = writes?.every(onlyChangesRows) ? tablesWrittenBy(writes, schema) : undefined;
  const known = new Map<string, boolean>();
  return (read) => known.get(read) ?? known.set(read, mayDependOn(read, written, schema)).get(read)!;
}

/** @param written undefined if any table may have changed */
function mayDependOn(
  read: string,
  written: ReadonlySet<string> | undefined,
  schema: readonly SchemaRow[],
): boolean {
  if (tableUsesOf(read).next().done) return false;
  if (written === undefined) return true;
  const queries = new Set([read]);
  for (const query of queries) {
    const named = tablesNamedIn(query, schema);
    // The other names belong to built-in virtual tables, such as `dbstat`.
    if ([...tableUsesOf(query)].some((use) => !named.some(({ name }) => name === use.name))) return true;
    for (const { type, name, sql, isVirtual } of named) {
      if (type === "view") queries.add(sql);
      else if (isVirtual || INTERNAL.test(name) || written.has(name)) return true;
    }
  }
  return false;
}

function onlyChangesRows(sql: string): boolean {
  return new TokenReader(sql).take("insert", "replace", "update", "delete", "with") !== undefined;
}

/** Includes the tables that triggers, foreign key actions and virtual tables can change in turn. */
function tablesWrittenBy(writes: readonly string[], schema: readonly SchemaRow[]): Set<string> {
  const written = new Set(writes.flatMap((sql) => tablesNamedIn(sql, schema)));
  const mentions = new Map(schema.map((row) => [row, tablesNamedIn(row.sql, schema)]));
  for (const table of written) {
    for (const [row, named] of mentions) {
      if (row.type === "trigger" && row.target === table.name) named.forEach((each) => written.add(each));
      const isShadow = table.isVirtual && row.name.startsWith(`${table.name}_`);
      if (row.type === "table" && (isShadow || named.includes(table))) written.add(row);
    }
  }
  return new Set([...written].map(({ name }) => name));
}

/** Returns the tables and views whose names occur anywhere, which may be more than the SQL uses. */
function tablesNamedIn(sql: string, schema: readonly SchemaRow[]): SchemaRow[] {
  const names = new Set(Array.from(tokensOf(sql), (token) => foldCase(nameOf(token))));
  return schema.filter(({ type, name }) => type !== "trigger" && names.has(name));
}
