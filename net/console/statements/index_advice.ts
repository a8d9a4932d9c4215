/** Explains a statement from the statistics without running it, and suggests indexes. */
import { QUOTED, WORD } from "../../../core/base/sql_tokens.ts";
import type { SqlStatement } from "../../client/mod.ts";
import { keywordOf } from "../../common/sql_text.ts";
import type { ReadRows } from "../data/table_reader.ts";
import { quoteName } from "../data/table_schema.ts";
import { type PlanStep, toPlanSteps } from "../sql/query_plan.ts";
import { findTableScans, type ScanKey, type TableScan } from "./table_scans.ts";

export interface IndexAdvice {
  readonly table: string;
  readonly isAutomaticIndex: boolean;
  /** The CREATE INDEX statement, if the columns are certain. */
  readonly fix: string | undefined;
}

/** Scanning fewer rows costs less than the rest of a request. */
const ROWS_MIN = 500;
const PARAMETER = new RegExp(String.raw`(\?\d*|[:@$]${WORD})|${QUOTED}|${WORD}`, "g");

/** Only these statements are explained. Some others, such as PRAGMA, take effect when they are compiled. */
export function hasPlan(sql: string): boolean {
  return /^(?:SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE)$/.test(keywordOf(sql));
}

export async function readPlan(read: ReadRows, sql: string): Promise<PlanStep[]> {
  return toPlanSteps(await read(withNulls(`EXPLAIN QUERY PLAN ${sql}`)));
}

export async function readAdvice(read: ReadRows, sql: string): Promise<IndexAdvice[]> {
  const distinct = new Map<string, IndexAdvice>();
  for (const scan of findTableScans(await read(withNulls(`EXPLAIN ${sql}`)))) {
    const advice = await adviceFor(read, scan);
    if (advice !== undefined) distinct.set(advice.fix ?? advice.table, advice);
  }
  return [...distinct.values()];
}

function withNulls(text: string): SqlStatement {
  const params: null[] = [];
  const sql = text.replace(PARAMETER, (token, parameter) => parameter ? `?${params.push(null)}` : token);
  return { sql, params };
}

async function adviceFor(
  read: ReadRows,
  { root, keys, isAutomaticIndex }: TableScan,
): Promise<IndexAdvice | undefined> {
  const [[table] = []] = await read({
    sql: "SELECT tbl_name FROM sqlite_schema WHERE rootpage = ?",
    params: [root],
  });
  if (typeof table !== "string" || table.startsWith("sqlite_")) return undefined;
  // The alias keeps this query out of the statistics.
  const rows = await read({
    sql: `SELECT 1 AS _walraft FROM ${quoteName(table)} LIMIT 1 OFFSET ${ROWS_MIN - 1}`,
  });
  if (rows.length === 0) return undefined;
  const names = await Promise.all(keys.map((key) => readColumnName(read, key)));
  const indexes = await read({
    sql:
      "SELECT i.name, l.partial FROM pragma_index_list(?) l, pragma_index_info(l.name) i WHERE i.seqno = 0",
    params: [table],
  });
  // A partial or expression index may match the real values. If the column is already indexed, SQLite chose
  // not to use that index.
  const mayExist = indexes.some(([first, partial]) =>
    first === null || Number(partial) === 1 || first === names[0]
  );
  if (mayExist || keys.length === 0 || names.includes(undefined)) {
    return { table, isAutomaticIndex, fix: undefined };
  }
  const columns = keys.map(({ collation }, at) =>
    quoteName(names[at]!) + (collation === "NOCASE" || collation === "RTRIM" ? ` COLLATE ${collation}` : "")
  );
  const index = quoteName([table, ...names, "idx"].join("_"));
  return {
    table,
    isAutomaticIndex,
    fix: `CREATE INDEX ${index} ON ${quoteName(table)} (${columns.join(", ")});`,
  };
}

/** An index or a WITHOUT ROWID table stores its key first. Other tables omit only their virtual columns. */
async function readColumnName(read: ReadRows, { root, position }: ScanKey): Promise<string | undefined> {
  const [[name] = []] = await read({
    sql: `SELECT coalesce((SELECT name FROM pragma_index_xinfo(s.name) WHERE seqno = ?2),
        (SELECT name FROM pragma_table_xinfo(s.name) WHERE hidden != 2 LIMIT 1 OFFSET ?2))
      FROM sqlite_schema s WHERE rootpage = ?1`,
    params: [root, position],
  });
  return typeof name === "string" ? name : undefined;
}
