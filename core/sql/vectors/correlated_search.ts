/**
 * Translates the calls of `vector_top_k` whose arguments use columns of other tables. A subquery cannot use such a
 * column in its LIMIT, and cannot see the other tables of its FROM clause. A SQL function therefore runs each
 * search, and returns the keys as a JSON array.
 */
import { foldCase, nameOf, type SqlToken } from "../../sql_text/sql_tokens.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import {
  clausesOf,
  type Edit,
  insertion,
  resultColumnsOf,
  split,
  type Tokens,
  wordOf,
} from "./select_text.ts";
import type { VectorIndex } from "./vector_index.ts";

export interface SearchCall {
  /** The positions of the call's first token, its parentheses, and its last token including any alias. */
  readonly first: number;
  readonly open: number;
  readonly close: number;
  readonly last: number;
  /** Undefined if the call is the right operand of IN. */
  readonly alias: string | undefined;
  /** The names under which the call returns each key. */
  readonly columns: readonly string[];
  /** The indexes that the first argument can name. */
  readonly indexes: readonly VectorIndex[];
}

/** The SQL function of `IndexSearches` that runs one search. */
export const FIND_KEYS = "walraft_vector_keys";
/** Converts the key `id` to JSON. JSON has no blobs, so a blob becomes an array that holds its hex digits. */
export const ENCODED_KEY =
  "CASE typeof(id) WHEN 'blob' THEN json_array(hex(id)) WHEN 'text' THEN json_quote(id) ELSE quote(id) END";
const DECODED_KEY = "iif(type = 'array', unhex(value ->> 0), value)";
const JOIN_TYPE = /^(?:cross|full|inner|left|natural|outer|right)$/;

/** One table of a FROM clause. */
interface Source {
  /** The keywords before JOIN. */
  readonly joinType: readonly string[];
  /** The table, its alias, and its ON or USING clause. */
  readonly tokens: Tokens;
}

export function selectAs(value: string, columns: readonly string[]): string {
  return `SELECT ${columns.map((name) => `${value} AS ${name}`).join(", ")}`;
}

/** Replaces a call with the subquery `before`, the call's arguments, `after`. */
export function asSubquery(tokens: Tokens, call: SearchCall, before: string, after: string): Edit[] {
  const alias = call.alias !== undefined && call.last === call.close ? " AS vector_top_k" : "";
  return around(tokens, { ...call, last: call.close }, `(${before}`, `${after})${alias} `);
}

function around(
  tokens: Tokens,
  { first, open, close, last }: SearchCall,
  before: string,
  after: string,
): Edit[] {
  return [
    { start: tokens[first]!.start, end: tokens[open]!.end, text: before },
    { start: tokens[close]!.start, end: tokens[last]!.end, text: after },
  ];
}

export function correlatedEdits(tokens: Tokens, calls: readonly SearchCall[]): Edit[] {
  const remaining = new Map(calls.map((call) => [tokens[call.first]!, call]));
  const flattened = flattenedJoins(tokens);
  const joins = tokens.flatMap((token, at) =>
    wordOf(token) === "select" ? joinEdits(tokens, at, remaining, flattened) : []
  );
  const subqueries = [...remaining.values()].flatMap((call) =>
    asSubquery(
      tokens,
      call,
      `${selectAs(DECODED_KEY, call.columns)} FROM (SELECT ${FIND_KEYS}(`,
      ") AS keys), temp.json_each(keys)",
    )
  );
  return [...subqueries, ...joins];
}

/** Returns the join types in which `orderedJoin` is certain to work (https://sqlite.org/optoverview.html#flattening). */
function flattenedJoins(tokens: Tokens): ("inner" | "left")[] {
  const has = (keyword: RegExp): boolean => tokens.some((token) => keyword.test(wordOf(token)));
  if (has(/^(?:right|full)$/)) return [];
  return has(/^left$/) && !has(/^(?:distinct|union|intersect|except)$/) ? ["inner", "left"] : ["inner"];
}

/** Translates the calls that the SELECT at `start` joins to other tables, and removes them from `remaining`. */
function joinEdits(
  tokens: Tokens,
  start: number,
  remaining: Map<SqlToken, SearchCall>,
  flattened: readonly string[],
): Edit[] {
  const clauses = clausesOf(tokens, start);
  const sources = sourcesOf(clauses.get("from") ?? []);
  if (sources.length < 2) return [];
  const stars = resultColumnsOf(clauses).filter((column) => column.at(-1)?.text === "*");
  const names = sources.map(sourceName);
  const canExpand = stars.every((star) => star.length > 1) ||
    !(names.includes(undefined) || sources.some(sharesColumns));
  const visible = new Map<string | undefined, string>();
  const edits = sources.flatMap((source, position) => {
    const call = remaining.get(source.tokens[0]!);
    const isOrdered = canExpand && flattened.includes(source.joinType.includes("left") ? "left" : "inner");
    if (call === undefined || sharesColumns(source) || (position === 0 && !isOrdered)) return [];
    remaining.delete(source.tokens[0]!);
    const alias = quoteName(call.alias!);
    if (isOrdered) {
      visible.set(
        call.alias,
        call.columns.map((name) => `${alias}.${name} AS ${name}`).join(", "),
      );
    }
    const [join, after] = isOrdered ? orderedJoin(call, alias) : unorderedJoin(call, alias);
    // The first table cannot have an ON clause.
    const before = position === 0 ? `(SELECT NULL AS walraft_first) JOIN ${join}` : join;
    if (wordOf(tokens[call.last + 1]) !== "on") return around(tokens, call, before, after);
    return [
      ...around(tokens, { ...call, last: call.last + 1 }, before, `${after} AND (`),
      insertion(source.tokens.at(-1)!.end, ")"),
    ];
  });
  if (visible.size === 0) return edits;
  // Keep the columns that an ordered join adds out of `*`.
  return edits.concat(stars.map((star) => {
    const tables = star.length === 1 ? names : [foldCase(nameOf(star[0]!))];
    const columns = tables.map((name) => visible.get(name) ?? `${quoteName(name!)}.*`);
    return { start: star[0]!.start, end: star.at(-1)!.end, text: ` ${columns.join(", ")} ` };
  }));
}

/**
 * Returns the SQL before and after the arguments, for a join that yields the nearest row first. SQLite flattens the
 * subquery, so the ON clause supplies the argument of `json_each`.
 */
function orderedJoin({ columns }: SearchCall, alias: string): [string, string] {
  const keys = `${selectAs(DECODED_KEY, columns)}, json AS walraft_keys FROM temp.json_each`;
  return [`(${keys}) AS ${alias} ON ${alias}.walraft_keys = ${FIND_KEYS}(`, ")"];
}

/** Like `orderedJoin`, but yields the rows in key order. It works in any join, and adds no column. */
function unorderedJoin({ columns, indexes }: SearchCall, alias: string): [string, string] {
  const tables = indexes.map(({ table, key }) => `${selectAs(key, columns)} FROM main.${quoteName(table)}`);
  const keys = [...new Set(tables)].join(" UNION ") || selectAs("0", columns);
  return [
    `(${keys}) AS ${alias} ON ${alias}.id IN (SELECT ${DECODED_KEY} FROM (SELECT ${FIND_KEYS}(`,
    ") AS keys), temp.json_each(keys))",
  ];
}

function sourcesOf(from: Tokens): Source[] {
  let next: string[] = [];
  return split(from, ",", "join").map((part) => {
    const [joinType, tokens] = [next, [...part]];
    next = [];
    while (JOIN_TYPE.test(wordOf(tokens.at(-1))) && !/^(?:\.|as)$/.test(wordOf(tokens.at(-2)))) {
      next.push(wordOf(tokens.pop()));
    }
    return { joinType, tokens };
  });
}

/** Returns the name that qualifies the table's columns. A subquery without an alias has none. */
function sourceName({ tokens }: Source): string | undefined {
  const table = split(tokens, "on", "using", "indexed", "not")[0]!;
  const name = (table.at(-1)?.text === ")" ? split(table, "(")[0]! : table).at(-1);
  return name && foldCase(nameOf(name));
}

function sharesColumns({ joinType, tokens }: Source): boolean {
  return joinType.includes("natural") || split(tokens, "using").length > 1;
}
