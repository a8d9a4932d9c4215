/**
 * Translates LATERAL subqueries. In SQLite, only the arguments of a table-valued function can refer to earlier
 * tables. The subquery's rows are therefore packed into a JSON array, and `json_each` unpacks them.
 */
import { MysqlFailure, unsupported } from "../../failure.ts";
import { mergedSource, type Scope, type Source } from "../expressions/scope.ts";
import type { TableItem } from "../grammar/tables.ts";
import { inBackticks, keyOf } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { queryOf } from "./query.ts";

/** The columns of `json_each`, which would hide other columns with these names. */
const HIDING = /^(?:key|value|type|atom|id|parent|fullkey|path|json|root)$/;

/** Returns the table reference, and the columns with the SQL that reads each of them. */
export function lateralTable(
  writer: SqlWriter,
  { join, table, alias }: TableItem,
): readonly [text: string, columns: Source["columns"]] {
  if (alias === undefined) {
    throw new MysqlFailure(1248, "42000", "Every derived table must have its own alias");
  }
  if (join.some(({ word }) => word === "RIGHT" || word === "FULL")) throw unsupported("RIGHT JOIN LATERAL");
  writer.scope.hasLateral = true;
  const query = writer.inScope(() => queryOf(writer, table.inner, "table"));
  if (query.columns === undefined) {
    throw unsupported(
      "A LATERAL subquery whose columns are unknown (check its table names, or replace * with a list)",
    );
  }
  const name = `\`lateral ${table.start}\``;
  const columns = new Map(query.columns.map((column, at) => {
    const sql = `coalesce(unhex(${name}.value ->> '$[${at}][0]'), ${name}.value ->> ${at})`;
    return [keyOf(inBackticks(column.name)), { name: column.name, type: column.type, sql }];
  }));
  if (columns.size < query.columns.length) {
    throw new MysqlFailure(1060, "42S21", `Duplicate column name in the LATERAL subquery ${alias.text}`);
  }
  const names = query.columns.map((_, at) => `c${at}`);
  // OFFSET prevents SQLite from flattening the subquery, which would evaluate each column several times.
  const rows = `WITH ${name} (${names.join(", ")}) AS (${query.text()}) ` +
    `SELECT json_group_array(json_array(${
      names.map(packed).join(", ")
    })) FROM (SELECT * FROM ${name} LIMIT -1 OFFSET 0)`;
  return [`json_each((${rows})) AS ${name}`, columns];
}

/** Encodes a value without loss. A blob becomes an array that holds its hexadecimal digits. */
function packed(name: string): string {
  return `CASE typeof(${name}) WHEN 'text' THEN ${name} || '' WHEN 'real' THEN json(quote(${name})) ` +
    `WHEN 'blob' THEN json_array(hex(${name})) ELSE ${name} END`;
}

/**
 * Rejects a USING or NATURAL join that would match the columns of `json_each` instead of the LATERAL
 * subquery's columns.
 */
export function checkMergedColumns(
  { scope }: SqlWriter,
  { join }: TableItem,
  merged: ReadonlySet<string>,
): void {
  if (!scope.hasLateral) return;
  const isAffected = join.some(({ word }) => word === "NATURAL") ||
    scope.sources.some(({ columns }) => [...merged].some((key) => columns?.get(key)?.sql !== undefined));
  if (isAffected) throw unsupported("USING or NATURAL with a LATERAL subquery (use ON)");
}

export function isLateralSource({ columns }: Source): boolean {
  return columns?.values().next().value?.sql !== undefined;
}

/** If LATERAL or an expanded USING prevents SQLite from resolving a name, returns SQL that reads the column. */
export function columnNearLateral(start: Scope, table: string | undefined, name: string): string | undefined {
  let isHidden = false;
  for (let scope: Scope | undefined = start; scope !== undefined; scope = scope.outer) {
    isHidden ||= scope.hasLateral && table === undefined && HIDING.test(name);
    isHidden ||= scope.hasExpandedUsing && table === undefined &&
      scope.sources.some(({ merged }) => merged?.has(name));
    const sources = scope.sources.filter((source) =>
      table === undefined ? !source.isQualified : source.name === table
    );
    const [owner, other] = sources.filter(({ columns, merged }) =>
      columns?.has(name) && (table !== undefined || !merged?.has(name))
    );
    if ((scope.hasLateral || scope.hasExpandedUsing) && other !== undefined) {
      throw new MysqlFailure(1052, "23000", `Column '${name}' is ambiguous`);
    }
    const column = owner?.columns?.get(name);
    if (column?.sql !== undefined || (column !== undefined && !isHidden)) return column.sql;
    const supplier = scope.hasExpandedUsing && owner !== undefined ? mergedSource(sources, name) : owner;
    if (supplier?.alias !== undefined) return `${supplier.alias}.${inBackticks(column!.name)}`;
    if (owner !== undefined || sources.some(({ columns }) => columns === undefined)) break;
  }
  if (!isHidden) return undefined;
  throw new MysqlFailure(
    1054,
    "42S22",
    `Unknown column '${name}'; next to a LATERAL subquery, add the table name`,
  );
}
