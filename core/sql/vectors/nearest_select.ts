/** Recognizes `SELECT … FROM table ORDER BY vector_distance_…(column, constant) LIMIT k`. */
import { foldCase, nameOf, type SqlToken } from "../../sql_text/sql_tokens.ts";
import {
  clausesOf,
  identifierOf,
  resultColumnsOf,
  split,
  type Tokens,
  wholeTokensOf,
  withoutParentheses,
  wordOf,
} from "./select_text.ts";
import { closingOf, type VectorIndex } from "./vector_index.ts";
import type { VectorMetric } from "./vector_values.ts";

interface Distance {
  readonly metric: VectorMetric;
  readonly column: string;
  /** A parameter or literal. */
  readonly vector: SqlToken;
}

export interface NearestSelect extends Distance {
  readonly tokens: Tokens;
  readonly results: readonly Tokens[];
  /** The table and its alias. */
  readonly from: Tokens;
  readonly index: VectorIndex;
  readonly limit: SqlToken;
  readonly offset: SqlToken | undefined;
  /** Whether the WHERE clause excludes NULL vectors, which are otherwise an error. */
  readonly skipsNulls: boolean;
}

/** Compiles a SELECT alone. Returns its column names if it only scans one table in rowid order and sorts the rows. */
export type ScanProbe = (select: Tokens) => readonly string[] | undefined;

export const PARAMETER = /^[?:@$#]/;
const METRICS = new Map<string | undefined, VectorMetric>([["vector_distance_cos", "cosine"], [
  "vector_distance_l2",
  "l2",
]]);
/** The functions that accept any value, and the keywords that can precede a parenthesis. */
const NEVER_FAILS =
  /^(?:cast|coalesce|hex|ifnull|iif|length|lower|nullif|round|substr|substring|trim|typeof|upper|and|case|else|in|not|or|then|when)$/;

/** Returns the SELECT at `start` if its result depends only on the nearest rows of one of the indexes. */
export function nearestSelectAt(
  all: Tokens,
  start: number,
  indexes: readonly VectorIndex[],
  probe: ScanProbe,
): NearestSelect | undefined {
  // The ORDER BY of a compound SELECT applies to all of its parts.
  if (/^(?:union|all|intersect|except)$/.test(wordOf(all[start - 1]))) return undefined;
  const clauses = clausesOf(all, start);
  if (!/^select,from,(?:where,)?order,limit$/.test([...clauses.keys()].join())) return undefined;
  const [from, limits] = [clauses.get("from")!, clauses.get("limit")!];
  const table = tableOf(from);
  const ofTable = indexes.filter((index) => index.hasRowid && foldCase(index.table) === table);
  const counts = split(limits, ",", "offset").map(constantOf);
  if (ofTable.length === 0 || counts.includes(undefined) || wordOf(all[start + 1]) === "distinct") {
    return undefined;
  }
  const tokens = all.slice(start, all.indexOf(limits.at(-1)!, start) + 1);
  const names = probe(tokens);
  if (names === undefined || mayDefine(all, table!)) return undefined;

  const results = resultColumnsOf(clauses);
  const [first, ...tieBreakers] = split(clauses.get("order")!.slice(1), ",");
  const distance = distanceOf(sortKeyOf(first!, results, names));
  if (distance === undefined) return undefined;
  if ([...results, ...tieBreakers].some((each) => mayFail(each, distance.column))) return undefined;

  const filters = filtersOf(clauses.get("where") ?? []);
  const notNull = JSON.stringify([distance.column, "is", "not", "null"]);
  const index = ofTable.find(({ column, condition }) => {
    const indexed = filtersOf(wholeTokensOf(condition));
    return foldCase(column) === distance.column && indexed.every((each) => filters.includes(each)) &&
      filters.every((each) => each === notNull || indexed.includes(each));
  });
  const [limit, offset] = limits.some(({ text }) => text === ",") ? counts.reverse() : counts;
  return index &&
    {
      ...distance,
      tokens,
      results,
      from,
      index,
      limit: limit!,
      offset,
      skipsNulls: filters.includes(notNull),
    };
}

/** Parses `[schema.]table [[AS] alias]`. */
function tableOf(from: Tokens): string | undefined {
  const [table, ...alias] = from[1]?.text === "." ? from.slice(2) : from;
  return alias.length <= (wordOf(alias[0]) === "as" ? 2 : 1) ? identifierOf(table) : undefined;
}

/** Whether the statement may have a common table expression with this name. */
function mayDefine(tokens: Tokens, name: string): boolean {
  return tokens.some((token, at) =>
    foldCase(nameOf(token)) === name &&
    /^(?:\( .*|as (?:\(|not|materialized))$/s.test(`${wordOf(tokens[at + 1])} ${wordOf(tokens[at + 2])}`)
  );
}

/** Returns the expression of an ascending ORDER BY term, which may be a result column's alias or number. */
function sortKeyOf(term: Tokens, results: readonly Tokens[], names: readonly string[]): Tokens {
  const key = withoutParentheses(split(term, "asc", "nulls")[0]!);
  if (key.length !== 1) return key;
  const name = identifierOf(key[0]);
  let result: Tokens | undefined;
  if (name === undefined) {
    const number = Number(key[0]!.text);
    if (results.slice(0, number).every((each) => each.at(-1)!.text !== "*")) result = results[number - 1];
  } else if (names.filter((each) => foldCase(each) === name).length === 1) {
    result = results.find((each) => identifierOf(each.at(-1)) === name);
  }
  // ISNULL and NOTNULL are operators that look like an alias.
  if (result === undefined || /^(?:\)|isnull|notnull)$/.test(wordOf(result.at(-1)))) return result ?? [];
  return result.slice(0, wordOf(result.at(-2)) === "as" ? -2 : -1);
}

function callOf(expression: Tokens): { readonly name?: string | undefined; readonly values: Tokens[] } {
  const tokens = withoutParentheses(expression);
  if (tokens[1]?.text !== "(" || closingOf(tokens, 1) !== tokens.length - 1) return { values: [] };
  return { name: identifierOf(tokens[0]), values: split(tokens.slice(2, -1), ",") };
}

function distanceOf(expression: Tokens): Distance | undefined {
  const { name, values: [a = [], b = []] } = callOf(expression);
  const [metric, column, vector] = [
    METRICS.get(name),
    columnOf(a) ?? columnOf(b),
    vectorOf(a) ?? vectorOf(b),
  ];
  return metric && column && vector ? { metric, column, vector } : undefined;
}

function vectorOf(expression: Tokens): SqlToken | undefined {
  const { name, values } = callOf(expression);
  return constantOf(name === "vector" || name === "vector32" ? values[0]! : expression);
}

function constantOf(expression: Tokens): SqlToken | undefined {
  const [token, more] = withoutParentheses(expression);
  return token && !more && (PARAMETER.test(token.text) || /^(?:x?'|\d)/i.test(token.text))
    ? token
    : undefined;
}

function columnOf(expression: Tokens): string | undefined {
  const [token, more] = unqualified(withoutParentheses(expression));
  return more || isValueKeyword(token) ? undefined : identifierOf(token);
}

function isValueKeyword(token: SqlToken | undefined): boolean {
  return /^(?:null|current_(?:date|time|timestamp))$/.test(wordOf(token));
}

/** Removes the qualifiers of column names. The probe has shown that they all refer to the one table. */
function unqualified(tokens: Tokens): Tokens {
  const isDot = (at: number): boolean =>
    tokens[at]?.text === "." && identifierOf(tokens[at - 1]) !== undefined &&
    identifierOf(tokens[at + 1]) !== undefined;
  return tokens.filter((_, at) => !isDot(at) && !isDot(at + 1));
}

/**
 * Whether the expression may fail, or have a side effect, in a row that is not a candidate. A scan evaluates it for
 * many such rows. They all have a valid vector in `column`.
 */
function mayFail(expression: Tokens, column: string): boolean {
  return expression.some((token, at) => {
    if (/^(?:->|like|glob|regexp|match)$/.test(wordOf(token))) return true;
    const name = identifierOf(token);
    if (name === undefined || expression[at + 1]?.text !== "(" || NEVER_FAILS.test(name)) return false;
    const call = expression.slice(at, closingOf(expression, at + 1) + 1);
    if (name === "vector_extract") return columnOf(call.slice(2, -1)) !== column;
    return vectorOf(call) === undefined && distanceOf(call)?.column !== column;
  });
}

/** Returns the terms that a condition joins with AND, in a form that ignores how names are spelled. */
function filtersOf(condition: Tokens): string[] {
  const tokens = withoutParentheses(condition);
  const terms = split(tokens, "or", "between", "case").length > 1 ? [tokens] : split(tokens, "and");
  if (terms.length > 1) return terms.flatMap(filtersOf);
  const words = unqualified(tokens).map((token) => {
    const name = identifierOf(token);
    if (name === undefined) return [token.text];
    return isValueKeyword({ ...token, text: name }) ? wordOf(token) : name;
  });
  // An index without a WHERE clause has the condition 1.
  return tokens.length === 0 || (tokens.length === 1 && tokens[0]!.text === "1")
    ? []
    : [JSON.stringify(words)];
}
