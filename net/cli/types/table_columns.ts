/** Reads the columns of a database's tables and views. */
import { checkLiterals } from "../../../core/sql_text/check_choices.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import { IS_LISTED } from "../schema/user_objects.ts";
import { literalTypes } from "./check_unions.ts";
import type { ColumnInfo, IntegerType } from "./row_interfaces.ts";

/** The user's tables and views, without the shadow tables of virtual tables. */
const RELATIONS = `
  SELECT made.name, relation.type, made.sql
  FROM sqlite_schema AS made
    JOIN pragma_table_list AS relation ON relation.schema = 'main' AND relation.name = made.name
  WHERE made.type IN ('table', 'view') AND relation.type <> 'shadow'
    AND made.name NOT IN ('applied_migration', 'applied_repeatable_migration', '__drizzle_migrations')
    AND made.name NOT GLOB 'applied_migration_*' AND ${IS_LISTED.replaceAll("name", "made.name")}
  ORDER BY made.rowid`;

/**
 * Lists the columns that `SELECT *` returns. In SQLite, a primary key column can be NULL unless it is an
 * alias for the rowid. A primary key without an index is such an alias.
 */
const COLUMNS = `
  SELECT name, type, dflt_value AS defaultSql,
    "notnull" = 0 AND (pk = 0 OR EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk')) AS nullable,
    pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') AS alias, hidden,
    EXISTS (SELECT 1 FROM pragma_table_xinfo(?1) WHERE hidden = 1 AND name = 'rank') AS ranked
  FROM pragma_table_xinfo(?1) WHERE hidden <> 1 ORDER BY cid`;

interface ColumnRow extends Pick<ColumnInfo, "name" | "type" | "defaultSql"> {
  readonly nullable: number;
  readonly alias: number;
  readonly hidden: number;
  readonly ranked: number;
}

export async function readColumns(
  db: Database,
  { integers, unions }: { readonly integers: IntegerType; readonly unions?: boolean },
  signal: AbortSignal,
  onSkipped: (note: string) => void,
): Promise<ColumnInfo[]> {
  const relations = await db.query<{ name: string; type: string; sql: string }>(RELATIONS, [], { signal });
  const columns: ColumnInfo[] = [];
  for (const { name: relation, type, sql } of relations.rows) {
    const checks = unions && type === "table" ? checkLiterals(sql) : undefined;
    try {
      const { rows } = await db.query<ColumnRow>(COLUMNS, [relation], { signal });
      for (const { nullable, alias, hidden, ranked, ...row } of rows) {
        const column = {
          ...row,
          relation,
          isNullable: nullable === 1,
          isRowid: alias === 1,
          isGenerated: hidden > 1,
          isFullText: ranked === 1,
        };
        const literals = checks?.get(foldCase(column.name));
        const union = literals && await literalTypes(db, column, literals, { integers, signal });
        columns.push({ ...column, union });
      }
    } catch (error) {
      if (!isWalraftError(error, "sql_error")) throw error;
      const kind = type === "view" ? "view" : "table";
      onSkipped(
        `Skipped ${kind} ${relation}, which cannot be queried; fix or drop it: ${error.message}`,
      );
    }
  }
  return columns;
}
