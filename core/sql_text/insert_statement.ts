/** Parses an INSERT far enough to choose its rowids in advance. */
import { RecentMap } from "../base/collections/recent_map.ts";
import type { SqlToken } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";
import { TokenReader } from "./token_reader.ts";

export interface Insert {
  /** Unquoted and in lowercase. */
  readonly table: string;
  /** Exact for a plain INSERT, and otherwise an estimate. */
  readonly rowCount: number;
  /** Whether a conflict clause may skip a row or update another one. */
  readonly mayNotInsert: boolean;
  /** Set if all rows are written out, and either all of them are inserted or there is only one. */
  readonly plain?: PlainInsert;
}

export interface PlainInsert {
  readonly columns: List | undefined;
  /** The offsets of `VALUES` or `DEFAULT VALUES`. */
  readonly values: { readonly start: number; readonly end: number };
  /** Empty for `DEFAULT VALUES`. */
  readonly rows: readonly List[];
}

export interface List {
  readonly items: readonly (readonly SqlToken[])[];
  /** The offset of the closing parenthesis. */
  readonly end: number;
}

/** The leader parses statements on its main thread. These limits keep that to a few milliseconds. */
const INSERT_LENGTH_MAX = 256 * 1024;
const TOKENS_MAX = 16_384;
/** A cache of inserts has this capacity, and weighs each one with `cacheWeightOf`. */
export const CACHED_LENGTH_MAX: number = 4 * INSERT_LENGTH_MAX;
const parsed = new RecentMap<string, Insert | null>(CACHED_LENGTH_MAX);

export function cacheWeightOf(sql: string): number {
  return Math.max(sql.length, CACHED_LENGTH_MAX / 256);
}

export function insertOf(sql: string): Insert | undefined {
  let insert = sql.length > INSERT_LENGTH_MAX ? undefined : parsed.get(sql);
  if (insert === undefined) {
    if (!/^(?:INSERT|REPLACE|WITH)$/.test(keywordOf(sql))) return undefined;
    if (sql.length > INSERT_LENGTH_MAX) return parseAny(sql.slice(0, INSERT_LENGTH_MAX));
    parsed.set(sql, insert = parsePlain(sql) ?? parseAny(sql) ?? null, cacheWeightOf(sql));
  }
  return insert ?? undefined;
}

/** Reads as far as the table's name, if the reader is at the start of an INSERT into a permanent table. */
function readTarget(reader: TokenReader): { table: string; ignores: boolean } | undefined {
  const verb = reader.take("insert or ignore into", "insert or replace into", "replace into", "insert into");
  const { schema = "main", name: table } = (verb && reader.takeQualifiedName()) || {};
  return schema === "main" && table !== undefined
    ? { table, ignores: verb === "insert or ignore into" }
    : undefined;
}

function parsePlain(sql: string): Insert | undefined {
  const reader = new TokenReader(sql);
  const target = readTarget(reader);
  if (target === undefined) return undefined;
  if (reader.take("as")) reader.takeName();
  const budget = { tokens: TOKENS_MAX };
  const columns = readList(reader, budget);
  const [first, second] = [reader.peek(), reader.peek(1)];
  const keywords = reader.take("values", "default values");
  if (keywords === undefined) return undefined;
  const values = { start: first!.start, end: (keywords === "values" ? first : second)!.end };
  const rows: List[] = [];
  for (let hasRow = keywords === "values"; hasRow; hasRow = reader.take(",") !== undefined) {
    const row = readList(reader, budget);
    if (row === undefined) return undefined;
    rows.push(row);
  }
  const isUpsert = reader.take("on conflict") !== undefined;
  if (!isUpsert && !reader.take("returning") && !reader.takeEnd()) return undefined;
  const [rowCount, mayNotInsert] = [Math.max(1, rows.length), target.ignores || isUpsert];
  if (mayNotInsert && rowCount > 1) return undefined;
  return { table: target.table, rowCount, mayNotInsert, plain: { columns, values, rows } };
}

function readList(reader: TokenReader, budget: { tokens: number }): List | undefined {
  if (!reader.take("(")) return undefined;
  const items: SqlToken[][] = [[]];
  for (let token = reader.next(); token !== undefined && budget.tokens-- > 0; token = reader.next()) {
    if (token.depth === 0) return { items, end: token.start };
    if (token.depth === 1 && token.text === ",") items.push([]);
    else items.at(-1)!.push(token);
  }
  return undefined;
}

/** Estimates the rows by the first VALUES list, wherever it is. */
function parseAny(sql: string): Insert | undefined {
  const reader = new TokenReader(sql);
  let target: ReturnType<typeof readTarget>;
  let [rowCount, isUpsert] = [0, false];
  /** The depth of the VALUES list while it is being read. */
  let listDepth: number | undefined;
  for (let left = TOKENS_MAX; left > 0; left--) {
    if (reader.peek()?.depth === 0) {
      target ??= readTarget(reader);
      isUpsert ||= reader.take("on conflict") !== undefined;
    }
    const { text, depth } = reader.next() ?? {};
    if (text === undefined) break;
    if (rowCount === 0 && /^values$/i.test(text)) listDepth = depth;
    else if (depth! <= (listDepth ?? -1)) {
      if (text === "(") rowCount++;
      else if (depth !== listDepth || !"),".includes(text)) listDepth = undefined;
    }
  }
  return target &&
    { table: target.table, rowCount: Math.max(1, rowCount), mayNotInsert: target.ignores || isUpsert };
}
