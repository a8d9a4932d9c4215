/** Describes the table that receives an import, and matches file columns to it. */
import { type Database, isWalraftError, type SqlRowArray } from "../client/mod.ts";
import { TabularError, type TargetColumn, type TargetKind, type TargetTable } from "./tabular_types.ts";
import { sqlLiteral } from "../common/value_text.ts";

/** Runs a query and returns its rows as arrays. */
type RunQuery = (
  sql: string,
  params: readonly string[],
) => Promise<{ readonly rows: readonly SqlRowArray[] }>;

/** Returns the definition of a table or view, or undefined if it does not exist. A temporary one comes first. */
export async function describeTable(
  run: RunQuery,
  table: string,
): Promise<(TargetTable & { readonly isView: boolean }) | undefined> {
  const { rows } = await run(
    `SELECT l.name, l.type, l.strict, x.name, x.type, x.hidden, x."notnull", x.pk, x.dflt_value
     FROM pragma_table_list AS l JOIN pragma_table_xinfo(l.name) AS x
     WHERE l.schema = (SELECT max(schema) FROM pragma_table_list WHERE name = ?1 COLLATE NOCASE)
       AND l.name = ?1 COLLATE NOCASE AND x.hidden <> 1 ORDER BY x.cid`,
    [table],
  );
  const [first] = rows;
  if (first === undefined) return undefined;
  const keyCount = rows.filter((row) => Number(row[7]) > 0).length;
  const columns = rows.map(([, , strict, name, declared, hidden, notNull, key, fallback]): TargetColumn => {
    const type = String(declared);
    const isRowid = keyCount === 1 && Number(key) > 0 && /^INTEGER$/i.test(type);
    const isRequired = Number(notNull) > 0;
    return {
      name: String(name),
      type,
      kind: Number(strict) > 0 && /^ANY$/i.test(type) ? "untyped" : kindOf(type),
      isGenerated: Number(hidden) > 0,
      isNullable: !isRequired && !isRowid,
      fallback: isRequired && !isRowid && typeof fallback === "string" ? toExpression(fallback) : undefined,
    };
  });
  return { name: String(first[0]), columns, isView: first[1] === "view" };
}

/** Returns a table's definition, or undefined if it does not exist. Throws TabularError for a view. */
export async function readTable(
  database: Pick<Database, "query">,
  table: string,
  { signal }: { readonly signal?: AbortSignal },
): Promise<TargetTable | undefined> {
  if (table === "" || table.includes("\0")) {
    throw new TabularError(`Cannot import into ${JSON.stringify(table)}: specify a valid table name`);
  }
  const call = { rows: "arrays", ...(signal === undefined ? {} : { signal }) } as const;
  try {
    const found = await describeTable((sql, params) => database.query(sql, params, call), table);
    if (found?.isView) throw new TabularError(`Cannot import into ${found.name}: it is a view, not a table`);
    return found;
  } catch (error) {
    if (isWalraftError(error, "database_not_found")) return undefined;
    throw error;
  }
}

/**
 * Classifies a declared type. This is a finer-grained version of
 * https://www.sqlite.org/datatype3.html#determination_of_column_affinity.
 */
function kindOf(type: string): TargetKind {
  if (/INT/i.test(type)) return "integer";
  if (/CHAR|CLOB|TEXT/i.test(type)) return "text";
  if (type === "") return "untyped";
  if (/BLOB/i.test(type)) return "blob";
  if (/REAL|FLOA|DOUB/i.test(type)) return "real";
  if (/BOOL|^BIT$/i.test(type)) return "boolean";
  if (/DATE|TIME/i.test(type)) return "date";
  return /^(?:DEC|NUM|MONEY)/i.test(type) ? "decimal" : "numeric";
}

/**
 * Converts a column's default value to an expression for use in a query. After DEFAULT, SQLite reads a bare
 * or quoted identifier as a string, but in a query the same identifier would name a column.
 */
export function toExpression(source: string): string {
  if (/^(?:NULL|TRUE|FALSE|CURRENT_(?:TIME|DATE|TIMESTAMP))$/i.test(source)) return source;
  const [, double, other, bare] =
    /^(?:"((?:[^"]|"")*)"|[[`]([^\]`]*)[\]`]|([\p{L}_][\p{L}\p{N}_$]*))$/u.exec(source) ?? [];
  const text = double?.replaceAll('""', '"') ?? other ?? bare;
  return text === undefined ? `(${source})` : sqlLiteral(text);
}

/** Whether a column stores values without converting their storage class. */
export const convertsNothing = (kind: TargetKind): boolean => kind === "untyped" || kind === "blob";

/** Whether `load` rejects text values for a column of this kind. */
export const requiresNumbers = (kind: TargetKind): boolean =>
  kind === "integer" || kind === "real" || kind === "boolean";

/** Converts a header cell to a column name by normalizing its whitespace. */
export const plainName = (text: string): string => text.replace(/[\s\0]+/g, " ").trim();

export function findColumn({ columns }: TargetTable, name: string): TargetColumn | undefined {
  const wanted = plainName(name).toLowerCase();
  return columns.find((column) => column.name === name) ??
    columns.find((column) => plainName(column.name).toLowerCase() === wanted);
}

/**
 * Names the columns of a headerless file by matching them to the table's columns by position. Returns
 * undefined if they cannot be matched.
 * @param allowsFewer whether the file may have a different number of columns than the table
 */
export function namesByPosition(
  target: TargetTable | undefined,
  width: number,
  allowsFewer: boolean,
): string[] | undefined {
  if (target === undefined) return undefined;
  // If all of the table's columns are named `column_N`, the table came from a file without a header. Keep the
  // file's column numbering in that case.
  if (target.columns.every(({ name }) => /^column_\d+$/.test(name))) return undefined;
  const columns = target.columns.filter(({ isGenerated }) => !isGenerated || width === target.columns.length);
  return allowsFewer || columns.length === width
    ? columns.slice(0, width).map(({ name }) => name)
    : undefined;
}
