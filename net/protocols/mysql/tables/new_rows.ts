import { sqlName } from "../sql/forms/key_lookups.ts";
import { toBinary, toText } from "../sql/literals.ts";
import type { NewRows } from "../sql/row_write.ts";
import type { Column } from "../sql/table_facts.ts";
import type { Rows, WritePlace } from "./row_writes.ts";

/**
 * Queries the rows that a failed write tried to store, and returns at most one result.
 * @param query receives a subquery with the rowid of an updated row as `id`, and the columns as `c0`, `c1` and so on
 * @returns undefined if the query fails
 */
export async function selectNewRows(
  place: WritePlace,
  { prefix, values, from, existing, sources }: NewRows,
  columns: readonly Column[],
  query: (table: string) => string,
): Promise<Rows | undefined> {
  const list = columns.map((column, at) => {
    const unassigned = existing === undefined
      ? toBinary(column.defaultSql ?? "NULL")
      : `${existing}.${sqlName(column.name)}`;
    return `, ${values.get(column) ?? unassigned} AS c${at}`;
  });
  const id = existing === undefined || columns.length === 0 ? "NULL" : `${existing}._rowid_`;
  const table = `(SELECT ${id} AS id${list.join("")}${from})`;
  const statement = sources.numbered(`${prefix} ${query(table)} LIMIT 1`.trim());
  try {
    return await place.rows(toText(statement.text)!, place.bind(statement.sources));
  } catch {
    // The caller reports the write's own error.
    return undefined;
  }
}
