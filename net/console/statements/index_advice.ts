/** Explains a statement from the statistics without running it, and suggests indexes. */
import { foldCase, QUOTED, tokensOf, unquote, WORD } from "../../../core/sql_text/sql_tokens.ts";
import type { SqlStatement } from "../../client/mod.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import type { ReadRows } from "../data/table_reader.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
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
/** Syntax that prevents index use without a trace in the bytecode. `IS ?` may have been `IS TRUE`. */
const DEFEATS_INDEX = /\bINDEXED\b|\bIS \?|(?:[(,=<>]|\b(?:WHERE|AND|ON|BY)) ?\+/i;
/** The declared types with TEXT or BLOB affinity. An index on such a column cannot compare numerically. */
const NOT_NUMERIC = /^(?!.*INT)(?:.*(?:CHAR|CLOB|TEXT|BLOB)|$)/i;

interface KeyColumn extends ScanKey {
  readonly name: string;
}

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
    const advice = await adviceFor(read, DEFEATS_INDEX.test(sql) ? { ...scan, keys: [] } : scan);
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
  const [[table, definition] = []] = await read({
    sql:
      "SELECT name, sql FROM sqlite_schema WHERE name = (SELECT tbl_name FROM sqlite_schema WHERE rootpage = ?)",
    params: [root],
  });
  if (typeof table !== "string" || table.startsWith("sqlite_")) return undefined;
  // The alias marks this query as internal in the statistics.
  const rows = await read({
    sql: `SELECT 1 AS _walraft FROM ${quoteName(table)} LIMIT 1 OFFSET ${ROWS_MIN - 1}`,
  });
  if (rows.length === 0) return undefined;
  const columns = await Promise.all(keys.map((key) => readColumn(read, key)));
  const isCertain = columns.every((column) => column !== undefined) && columns.length > 0 &&
    !await mayBeIndexed(read, table, columns[0]!.name);
  return {
    table,
    isAutomaticIndex,
    fix: isCertain ? createIndex(table, String(definition), columns) : undefined,
  };
}

/**
 * If an index starts with the column, SQLite chose not to use it. A partial or expression index that mentions the
 * column may match the real values.
 */
async function mayBeIndexed(read: ReadRows, table: string, column: string): Promise<boolean> {
  const indexes = await read({
    sql:
      `SELECT 1 FROM pragma_index_list(?1) l, pragma_index_info(l.name) i LEFT JOIN sqlite_schema s ON s.name = l.name
      WHERE i.seqno = 0 AND (i.name = ?2 OR (l.partial OR i.name IS NULL) AND instr(lower(s.sql), lower(?2)))`,
    params: [table, column],
  });
  return indexes.length > 0;
}

/** Returns the lowercase names of the columns whose definitions mention a collation. */
function collatedColumns(definition: string): string[] {
  let column = "";
  return [...tokensOf(definition)].flatMap(({ text }, at, tokens) => {
    const { text: previous, depth } = tokens[at - 1] ?? {};
    if (previous === "(" ? depth === 0 : previous === "," && depth === 1) column = foldCase(unquote(text));
    return foldCase(text) === "collate" ? [column] : [];
  });
}

function createIndex(table: string, definition: string, keys: readonly KeyColumn[]): string {
  const columns = keys.filter(({ name }, at) => keys.findIndex((key) => key.name === name) === at);
  const collated = collatedColumns(definition);
  const terms = columns.map(({ name, collation = "", isDescending }) => {
    // An index inherits the column's collation, so BINARY is spelled out if the column may have another one.
    const binary = /^B(?:INARY)?$/.test(collation) && collated.includes(foldCase(name))
      ? " COLLATE BINARY"
      : "";
    const clause = /^(?:NOCASE|RTRIM)$/.test(collation) ? ` COLLATE ${collation}` : binary;
    return inBackticks(name) + clause + (isDescending ? " DESC" : "");
  });
  const index = inBackticks([table, ...columns.map(({ name }) => name), "idx"].join("_"));
  return `CREATE INDEX ${index} ON ${inBackticks(table)} (${terms.join(", ")});`;
}

/** Both SQLite and MySQL accept this quoting. */
function inBackticks(name: string): string {
  return "`" + name.replaceAll("`", "``") + "`";
}

/** Returns undefined if an index on the column cannot serve the comparison. */
async function readColumn(read: ReadRows, key: ScanKey): Promise<KeyColumn | undefined> {
  // An index or a WITHOUT ROWID table stores its key first. Other tables omit only their virtual columns.
  const [[name, type] = []] = await read({
    sql: `SELECT c.name, c.type FROM sqlite_schema s, pragma_table_xinfo(s.tbl_name) c
      WHERE rootpage = ?1 AND c.name = coalesce((SELECT name FROM pragma_index_xinfo(s.name) WHERE seqno = ?2),
        (SELECT name FROM pragma_table_xinfo(s.name) WHERE hidden != 2 LIMIT 1 OFFSET ?2))`,
    params: [key.root, key.position],
  });
  if (typeof name !== "string" || (key.isNumeric && NOT_NUMERIC.test(String(type)))) return undefined;
  return { ...key, name };
}
