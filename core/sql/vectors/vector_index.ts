/**
 * Records a libSQL vector index as an ordinary partial index whose condition is never true. The index stays
 * empty and needs no custom function. SQLite itself then lists it, drops it with its table, follows renames
 * and rolls it back.
 *
 * A comment in the condition holds the metric and the dimensions. The condition also rejects invalid vectors, as
 * libSQL does, because a single one would make every search fail. Indexes created by 0.4.0 check only the length.
 * The version in the comment covers what a search reads: the comment and the user's condition.
 */
import { foldCase, nameOf, type SqlToken, tokensOf } from "../../sql_text/sql_tokens.ts";
import { rejected } from "../sql_errors.ts";
import type { EngineStatement } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { type TableTraits, traitsOf } from "./table_traits.ts";
import { vectorCheck } from "./vector_check.ts";
import { DIMENSIONS_MAX, VectorError, type VectorMetric } from "./vector_values.ts";

export interface VectorIndex extends TableTraits {
  readonly name: string;
  readonly table: string;
  readonly column: string;
  /** The column that identifies a row, as SQL. */
  readonly key: string;
  /** Whether `key` is the rowid, rather than a primary key or a column named `_rowid_`. */
  readonly hasRowid: boolean;
  readonly metric: VectorMetric;
  readonly dimensions: number;
  /** The parenthesized condition that selects the indexed rows. */
  readonly condition: string;
}

/** Matches the stored text that follows WHERE, up to the user's condition. */
const MARKER = /^ \/\* vector index v1: (cosine|l2), (\d+) dimensions \*\/ CASE WHEN \(/;
const COLUMN_TYPE = /^(?:F32_BLOB|FLOAT32) *\( *(\d+) *\)$/i;
const METRICS: Readonly<Record<string, VectorMetric>> = {
  "metric=cosine": "cosine",
  "metric=cos": "cosine",
  "metric=l2": "l2",
};
/** These options tune libSQL's approximate search, so they cannot affect an exact one. */
const TUNING =
  /^(?:type=diskann|compress_neighbors=float(?:1bit|8|16|b16|32)|(?:alpha|search_l|insert_l|max_neighbors)=[\d.]+)$/;
const USAGE = "write CREATE INDEX name ON table (libsql_vector_idx(column, 'option=value', …))";
const UTF8 = new TextDecoder();

const textOf = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));

/**
 * Translates `CREATE INDEX … (libsql_vector_idx(…))`. SQLite has already checked the statement's syntax, the
 * index name and the table.
 *
 * @throws VectorError
 */
export function translateCreateIndex(session: SqlSession, sql: string): string {
  const all = [...tokensOf(sql)];
  const open = all.findIndex(({ text }) => text === "(");
  const head = all.slice(0, open).map(({ text }) => foldCase(text)).join(" ");
  if (/\bcreate unique index /.test(head)) throw invalid("it cannot be UNIQUE");
  if (!/^(?:; )*(?:explain (?:query plan )?)?create index /.test(head)) throw invalid(USAGE);
  const close = closingOf(all, open);
  const [columnToken, ...options] = argumentsOf(all.slice(open + 1, close));
  const dimensions = dimensionsOf(session, nameOf(all[open - 1]!), nameOf(columnToken));
  const semicolon = all.findIndex(({ text }, at) => at > close && text === ";");
  const last = (semicolon < 0 ? all.length : semicolon) - 1;
  const condition = last > close ? sql.slice(all[close + 2]!.start, all[last]!.end) : "1";
  const column = quoteName(nameOf(columnToken));
  return `${sql.slice(0, all[open]!.end)}${column}) ` +
    `WHERE /* vector index v1: ${metricOf(options)}, ${dimensions} dimensions */ ` +
    vectorCheck(column, dimensions, condition) +
    sql.slice(all[last]!.end);
}

/** Returns the position of the parenthesis that closes the one at `open`, or -1. */
export function closingOf(tokens: readonly SqlToken[], open: number): number {
  for (let at = open + 1; at < tokens.length; at++) if (tokens[at]!.depth <= tokens[open]!.depth) return at;
  return -1;
}

/** Returns the arguments of `libsql_vector_idx(…)`, each of which must be a single token. */
function argumentsOf(key: readonly SqlToken[]): [SqlToken, ...SqlToken[]] {
  // The call may be in parentheses, as MySQL's syntax requires.
  const parentheses = key.findIndex(({ text }) => text !== "(");
  const call = key.slice(parentheses, key.length - parentheses);
  const shape = call.map(({ text }) => /^[(),]$/.test(text) ? text : "x").join("");
  if (!/^x\(x(?:,x)*\)$/.test(shape) || foldCase(nameOf(call[0]!)) !== "libsql_vector_idx") {
    throw invalid(USAGE);
  }
  return call.filter((_, at) => at > 0 && at % 2 === 0) as [SqlToken, ...SqlToken[]];
}

function metricOf(options: readonly SqlToken[]): VectorMetric {
  let metric: VectorMetric = "cosine";
  for (const token of options) {
    const option = foldCase(nameOf(token));
    if (Object.hasOwn(METRICS, option)) metric = METRICS[option]!;
    else if (!TUNING.test(option)) {
      throw invalid(`invalid vector index parameter ${token.text}; use 'metric=cosine' or 'metric=l2'`);
    }
  }
  return metric;
}

/** Returns the declared type, or undefined if there is no such column. */
function typeOf(session: SqlSession, table: string, column: string): string | undefined {
  return session.examine(
    "SELECT type FROM pragma_table_xinfo(?1) WHERE name = ?2 COLLATE NOCASE",
    [table, column],
    (row) => textOf(row, 0),
  )[0];
}

function dimensionsOf(session: SqlSession, table: string, column: string): number {
  const type = typeOf(session, table, column);
  if (type === undefined) throw new VectorError(`no such column: ${column}`);
  const dimensions = Number(COLUMN_TYPE.exec(type)?.[1] ?? 0);
  if (dimensions < 1 || dimensions > DIMENSIONS_MAX) {
    throw invalid(
      `unexpected vector column type: ${
        type || "none"
      }; use F32_BLOB(n) with 1 to ${DIMENSIONS_MAX} dimensions`,
    );
  }
  keyOf(session, table);
  return dimensions;
}

/** Returns the rowid, or the primary key of a WITHOUT ROWID table. */
function keyOf(session: SqlSession, table: string): string {
  const [key = "_rowid_", second] = session.examine(
    "SELECT c.name FROM pragma_table_list(?1) t, pragma_table_info(?1) c WHERE t.wr AND c.pk",
    [table],
    (row) => quoteName(textOf(row, 0)),
  );
  if (second !== undefined) throw invalid("unsupported for tables without ROWID and composite primary key");
  return key;
}

/** Returns the vector index with this name, or all vector indexes. */
export function vectorIndexes(session: SqlSession, name: string | undefined): VectorIndex[] {
  const candidates = session.examine(
    `SELECT s.name, s.tbl_name, s.sql, c.name FROM sqlite_schema s, pragma_index_info(s.name) c
      WHERE s.type = 'index' AND s.sql LIKE '%/* vector index v1:%' AND s.name = coalesce(?1, s.name) COLLATE NOCASE`,
    [name ?? null],
    (row) => ({ name: textOf(row, 0), table: textOf(row, 1), sql: textOf(row, 2), column: textOf(row, 3) }),
  );
  return candidates.flatMap(({ sql, ...names }) => {
    const tokens = [...tokensOf(sql)];
    const where = tokens.findIndex(({ text }) => text === "WHERE");
    const marker = where < 0 ? null : MARKER.exec(sql.slice(tokens[where]!.end));
    if (marker === null) return [];
    const open = where + ["WHERE", "CASE", "WHEN"].length;
    const key = keyOf(session, names.table);
    return {
      ...names,
      ...traitsOf(session, names.table),
      key,
      hasRowid: key === "_rowid_" && typeOf(session, names.table, key) === undefined,
      metric: marker[1] as VectorMetric,
      dimensions: Number(marker[2]),
      condition: sql.slice(tokens[open]!.start, tokens[closingOf(tokens, open)]!.end),
    };
  });
}

/**
 * Rejects a redefined table if a column now declares other dimensions than its vector index has recorded.
 * @throws NodeError statement_refused
 */
export function requireIndexedDimensions(session: SqlSession, table: string): void {
  const indexes = session.examine(
    `SELECT s.name, s.sql, c.name, c.type FROM sqlite_schema s, pragma_index_info(s.name) i, pragma_table_xinfo(?1) c
      WHERE s.type = 'index' AND s.tbl_name = ?1 COLLATE NOCASE AND s.sql LIKE '%/* vector index v1:%' AND c.cid = i.cid`,
    [table],
    (row) => ({ name: textOf(row, 0), sql: textOf(row, 1), column: textOf(row, 2), type: textOf(row, 3) }),
  );
  for (const { name, sql, column, type } of indexes) {
    const where = [...tokensOf(sql)].find(({ text }) => text === "WHERE");
    const recorded = where && MARKER.exec(sql.slice(where.end))?.[2];
    const declared = COLUMN_TYPE.exec(type)?.[1];
    if (recorded === undefined || declared === undefined || Number(declared) === Number(recorded)) continue;
    throw rejected(
      `the vector index ${name} requires ${recorded} dimensions, not ${declared}; ` +
        `drop the index, change ${table}.${column} and its vectors, and then recreate the index`,
    );
  }
}

function invalid(reason: string): VectorError {
  return new VectorError(`vector index: ${reason}`);
}
