/** Reads a table's indexes, incoming foreign keys, triggers and CREATE statements. */
import type { SqlValue } from "../../client/mod.ts";
import { groupBy, type ReadRows } from "./table_reader.ts";

interface TableIndex {
  readonly name: string;
  readonly isUnique: boolean;
  readonly isPartial: boolean;
  /** The indexed column names, with null for an expression. */
  readonly columns: readonly (string | null)[];
}

export interface TableParts {
  readonly indexes: readonly TableIndex[];
  /** Tables with a foreign key to this table. */
  readonly referrers: readonly string[];
  readonly triggers: readonly string[];
  /** The CREATE statements for the table, its indexes and its triggers. */
  readonly statements: readonly string[];
}

export async function readTableParts(read: ReadRows, table: string): Promise<TableParts> {
  const [indexes, referrers, objects] = await Promise.all([
    read({
      sql:
        `SELECT l.name, l."unique", l.partial, i.name FROM pragma_index_list(?) l, pragma_index_info(l.name) i
        ORDER BY l.seq, i.seqno`,
      params: [table],
    }),
    read({
      sql: `SELECT DISTINCT m.name FROM sqlite_schema m, pragma_foreign_key_list(m.name) f
        WHERE m.type = 'table' AND f."table" = ? COLLATE NOCASE ORDER BY 1`,
      params: [table],
    }),
    read({
      sql: `SELECT type, name, sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL
        ORDER BY type = 'trigger', type = 'index', name`,
      params: [table],
    }),
  ]);
  return {
    indexes: groupBy(indexes, 0).map((rows) => ({
      name: textOf(rows[0]?.[0]),
      isUnique: Number(rows[0]?.[1]) === 1,
      isPartial: Number(rows[0]?.[2]) === 1,
      columns: rows.map((row) => row[3] as string | null),
    })),
    referrers: referrers.map(([name]) => textOf(name)),
    triggers: objects.filter(([type]) => type === "trigger").map(([, name]) => textOf(name)),
    statements: objects.map(([, , sql]) => `${textOf(sql)};`),
  };
}

const textOf = (value: SqlValue | undefined): string => String(value ?? "");
