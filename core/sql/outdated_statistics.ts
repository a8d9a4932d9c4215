/**
 * Lists the tables that PRAGMA optimize would analyze, without writing. SQLite's own listing cannot run on a reader,
 * because it starts a write transaction as soon as a database has two tables.
 */
import type { PageNumber } from "../base/ids.ts";
import { BtreeFile, TREE_DEPTH_MAX } from "./changes/btree_file.ts";
import type { PageSource } from "./page_source.ts";
import { isReservedName } from "./policy/statement_policy.ts";
import type { SqlSession } from "./sql_session.ts";

/** SQLite analyzes a table again after its size has changed by this factor. */
const SIZE_FACTOR = 10;
const HAS_STATISTICS = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'";
const NO_STATISTICS = "(SELECT NULL AS tbl, NULL AS idx, NULL AS stat WHERE 0)";
const UTF8 = new TextDecoder();

/**
 * Selects each table's name, root page, recorded row count, and whether an index lacks statistics. A WITHOUT ROWID
 * table stores its primary key's statistics under its own name. A partial index counts fewer rows than its table.
 */
function tablesQuery(statistics: string): string {
  return `SELECT t.name, t.rootpage,
      (SELECT ifnull(max(CAST(stat AS INTEGER)), -1) FROM ${statistics} WHERE tbl = t.name),
      EXISTS (SELECT 1 FROM pragma_index_list(t.name) i WHERE NOT EXISTS (
        SELECT 1 FROM ${statistics} WHERE tbl = t.name AND (idx = i.name OR (idx = tbl AND i.origin = 'pk'))))
    FROM sqlite_schema t WHERE t.type = 'table' AND t.rootpage > 0 AND t.name NOT GLOB 'sqlite_*'`;
}

/** Returns the names of the tables whose size has changed tenfold, or that have rows and an index without statistics. */
export function tablesToAnalyze(session: SqlSession, source: PageSource): string[] {
  const statistics = session.internal(HAS_STATISTICS, [], () => "sqlite_stat1") ?? NO_STATISTICS;
  const tables = session.examine(tablesQuery(statistics), [], (row) => ({
    name: UTF8.decode(row.columnText(0)),
    root: Number(row.columnInteger(1)),
    recordedCount: Number(row.columnInteger(2)),
    lacksStatistics: row.columnInteger(3) === 1,
  }));
  const file = new BtreeFile(source);
  return tables.filter(({ name, root, recordedCount, lacksStatistics }) => {
    if (isReservedName(name)) return false;
    if (lacksStatistics) return estimateRowCount(file, root) > 0;
    if (recordedCount < 0) return false;
    const count = estimateRowCount(file, root);
    return count > Math.max(recordedCount, 1) * SIZE_FACTOR ||
      count < Math.floor(recordedCount / SIZE_FACTOR);
  }).map(({ name }) => name);
}

/** Estimates from the path to the first leaf, as SQLite does. */
function estimateRowCount(file: BtreeFile, root: PageNumber): number {
  let page = file.page(root);
  let count = 1;
  for (let depth = 0; !page.isLeaf && depth < TREE_DEPTH_MAX; depth++) {
    count *= page.cellCount + 1;
    page = file.page(page.child(0));
  }
  return count * page.cellCount;
}
