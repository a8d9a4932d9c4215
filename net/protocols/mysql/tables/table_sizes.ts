/** Estimates the row counts and sizes of tables from a sample of their rows, because SQLite stores neither. */
import { NodeError } from "../../../../core/base/errors.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import { FREE_BYTES } from "../sql/server_tables.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";
import { rowsOf } from "./table_columns.ts";

/** As for tables that share a tablespace in MySQL, `freeBytes` is the free space of the whole file. */
export type TableSize = readonly [
  rowCount: number,
  rowBytes: number,
  dataBytes: number,
  indexBytes: number,
  freeBytes: number,
];

/** The count is exact up to this many rows. The limit keeps a listing of hundreds of tables fast. */
const SAMPLE_ROWS = 200;
/** Only this many columns are measured, and this many tables in one query, because SQLite limits a statement's size. */
const [COLUMNS_MAX, TABLES_PER_QUERY] = [100, 50];
/** The approximate size of a row's header and rowid. */
const OVERHEAD_BYTES = 8;
/** MySQL reports multiples of InnoDB's page size. */
const PAGE_BYTES = 16_384;

/** Lists each table with its columns, and with the number of secondary indexes that contain each column. */
const TABLES =
  `SELECT hex(l.name), l.name, l.wr, (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size),
    (SELECT json_group_array(json_array(c.name, (SELECT count(*) FROM pragma_index_list(l.name) i,
        pragma_index_info(i.name) k WHERE i.origin <> 'pk' AND k.cid = c.cid)))
      FROM pragma_table_info(l.name) c WHERE c.cid < ${COLUMNS_MAX}),
    ${FREE_BYTES}
  FROM pragma_table_list l WHERE l.schema = 'main' AND l.type = 'table' AND (?1 IS NULL OR l.name = ?1 OR l.name LIKE ?1 ESCAPE '\\')
    AND l.name NOT GLOB 'sqlite_*' AND l.name NOT GLOB 'walraft_*'`;

/**
 * @param only a name or LIKE pattern, if not all tables are needed
 * @returns the sizes by `t` and the hexadecimal table name, which needs no quotes in a JSON path
 */
export async function tableSizes(
  node: Sql,
  database: string,
  only: string | undefined,
): Promise<Record<string, TableSize>> {
  const tables = await rowsOf(node, database, TABLES, [only ?? null], "linearizable");
  const sizes: Record<string, TableSize> = {};
  for (let start = 0; start < tables.length; start += TABLES_PER_QUERY) {
    const part = tables.slice(start, start + TABLES_PER_QUERY);
    const sql = part.map(([, name, withoutRowid, , columns]) =>
      sampleText(String(name), withoutRowid === 0, JSON.parse(String(columns)))
    ).join(" UNION ALL ");
    const samples = await rowsOf(node, database, sql, [], "linearizable").catch((error) => {
      // A table was changed after it was listed, or needs a collation from another program.
      if (error instanceof NodeError && error.code === "sql_error") return [];
      throw error;
    });
    for (const [at, sample] of samples.entries()) {
      const [key, , , fileBytes, , freeBytes] = part[at]!;
      const [estimate = 0, rowBytes = 0, indexBytes = 0] = sample.map(Number);
      const count = Math.round(Math.min(estimate, Math.max(SAMPLE_ROWS, Number(fileBytes) / rowBytes)));
      const total = (bytes: number): number => Math.ceil(count * bytes / PAGE_BYTES) * PAGE_BYTES;
      sizes[`t${key}`] = [
        count,
        Math.round(rowBytes),
        Math.max(total(rowBytes), PAGE_BYTES),
        total(indexBytes),
        Number(freeBytes),
      ];
    }
  }
  return sizes;
}

/** Selects a row count, and a row's size in the table and in its indexes. The count assumes evenly spaced rowids. */
function sampleText(
  name: string,
  hasRowid: boolean,
  columns: readonly (readonly [string, number])[],
): string {
  const table = `main.${quoteName(name)}`;
  const bytes = (column: string): string => `coalesce(octet_length(${quoteName(column)}), 0)`;
  const inRow = columns.map(([column]) => ` + ${bytes(column)}`);
  const inIndexes = columns.filter(([, count]) => count > 0)
    .map(([column, count]) => ` + ${count} * (${bytes(column)} + ${OVERHEAD_BYTES})`);
  const all = hasRowid
    ? `1 + (count(*) - 1.0) * ((SELECT max(_rowid_) FROM ${table}) - min(id)) / (max(id) - min(id))`
    : `(SELECT count(*) FROM ${table})`;
  return `SELECT iif(count(*) < ${SAMPLE_ROWS}, count(*), ${all}), avg(in_row), avg(in_indexes)
    FROM (SELECT ${hasRowid ? "_rowid_" : 0} AS id, ${OVERHEAD_BYTES}${inRow.join("")} AS in_row,
      0${inIndexes.join("")} AS in_indexes FROM ${table} ${
        hasRowid ? "ORDER BY 1 " : ""
      }LIMIT ${SAMPLE_ROWS})`;
}
