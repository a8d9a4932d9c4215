import type { SqlValue } from "../../../client/mod.ts";
import type { ReadRows } from "../table_reader.ts";
import { affinityOf, type ForeignKey } from "../table_schema.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";

export const REFERENCES_MAX = 50;
/** A search by label scans the table, so it covers only this many rows. A search by key covers all rows. */
const SEARCHED_MAX = 100_000;
const LABEL_LENGTH = 60;
const LABEL_NAME = /name|title|label|email/i;

interface Reference {
  readonly value: SqlValue;
  /** A text column of the referenced row, or "". */
  readonly label: string;
}

/** Lists rows that a single-column foreign key can refer to. It includes the row whose key is `current`. */
export async function findReferences(
  read: ReadRows,
  { table, toColumns: [to = ""] }: ForeignKey,
  { current, search }: { readonly current: string; readonly search: string },
): Promise<Reference[]> {
  const columns = await read({ sql: "SELECT name, type FROM pragma_table_info(?)", params: [table] });
  const texts = columns.filter(([name, type]) => name !== to && affinityOf(String(type)) === "text")
    .map(([name]) => String(name));
  const name = texts.find((each) => LABEL_NAME.test(each)) ?? texts[0];
  const label = name === undefined ? "''" : `coalesce(substr(${quoteName(name)}, 1, ${LABEL_LENGTH}), '')`;
  const all = `SELECT ${quoteName(to)} AS value, ${label} AS label FROM ${quoteName(table)}`;
  const rows = await read({
    sql: `SELECT * FROM (${all}) WHERE value IN (?1, ?2) UNION ALL
      SELECT * FROM (SELECT * FROM (${all} LIMIT ${SEARCHED_MAX})
        WHERE value NOT IN (?1, ?2) AND instr(lower(value || ' ' || label), lower(?2)) LIMIT ${REFERENCES_MAX})`,
    params: [current, search],
  });
  return rows.map(([value = null, label]) => ({ value, label: String(label) }));
}
