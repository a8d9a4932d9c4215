/** Recognizes SQL whose effect can depend on the order of rowids or times. */
import { foldCase, nameOf, QUOTED, tokensOf, unquote, WORD } from "./sql_tokens.ts";
import { NEW_ROWS } from "./mysql_triggers.ts";
import { withoutComments } from "./keywords.ts";

const MAY_ORDER = /[<>]|\b(?:ORDER|MIN|MAX|BETWEEN)\b/i;
/**
 * Matches at a token that sorts or compares. It skips `<>`, the JSON operators, a comparison with zero, and the range
 * check that the MySQL translator adds to arithmetic.
 */
const ORDERS =
  /(?:<(?!>)|(?<![<>-])>)(?!=?\s*0(?![\w.]))|(?:ORDER|MIN|MAX|(?<!\bNOT )BETWEEN)\b|["`[]M(?:IN|AX)["`\]]\s*\(/iy;
const MAY_BOUND = /<(?!>)|(?<![<-])>|\b(?:BETWEEN|OVER)\b/i;
/** Matches after a name that has an upper bound. */
const BOUND_FOLLOWS = /\s*(?:<(?![<>])|BETWEEN\b)/iy;
/** Captures the last part of a qualified name. */
const NAME = String.raw`(?:(?:${QUOTED}|${WORD})\s*\.\s*)*(?!')(${QUOTED}|${WORD})`;
/** Matches at a token, and captures the name that the preceding value bounds. */
const BOUND_PRECEDES = new RegExp(String.raw`(?<![<>-])>=?\s*${NAME}`, "y");
/** Matches at a token, and captures a sort key. A window function sees the rows up to the current one's key. */
const SORT_KEY = new RegExp(String.raw`BY\b\s*${NAME}`, "iy");
const COMPARISON = /<(?!>)|(?<![<>-])>/y;
/** Matches at `<` or `<=` if its right operand is one number or parameter, or at `>` or `>=` if it also follows a name. */
const PLAIN_OPERAND = /(?:<|(?<=[a-z_"`\]]\s*)>)=?\s*(?:\d+|\?\d*|[:@$]\w+)\s*(?:$|[),;]|(?<=\s)[a-z])/iy;
const TIME = /^(?:current_(?:time|date|timestamp)|unixepoch|julianday|strftime|datetime|date|time)$/i;
const ENDS_VALUE = /^(?:[,;]|set|where|from|returning)$/i;
/** Matches at the call of an aggregate function, except the one with which the MySQL translator numbers rows. */
const AGGREGATE =
  /["`[]?(?:walraft_\w*)?(?:sum|total|count|avg|min|max|group_concat)["`\]]?\s*\((?!_rowid_)/iy;
const IS_NULL = /\s*(?:IS\s+NULL|ISNULL)\b/iy;

/** A quick test for `ordersRows`, which also matches strings and comments. */
export function mayOrderRows(sql: string): boolean {
  return MAY_ORDER.test(sql);
}

/** Whether the SQL sorts, or compares for more than equality. Otherwise, the order of IDs and times cannot matter. */
export function ordersRows(text: string): boolean {
  if (!mayOrderRows(text)) return false;
  const sql = withoutComments(text);
  return tokensOf(sql).some(({ start }) => {
    ORDERS.lastIndex = start;
    return ORDERS.test(sql);
  });
}

/** Whether a query in the SQL computes an aggregate from one of these lowercase names. The MySQL translator's do not count. */
export function summarizes(text: string, names: ReadonlySet<string>): boolean {
  const sql = withoutComments(text);
  const queries: { depth: number; aggregates?: true; hasFrom?: true; reads?: true; isTranslator?: true }[] =
    [];
  let open: typeof queries = [];
  for (const token of tokensOf(sql)) {
    const [keyword, word] = [foldCase(token.text), foldCase(nameOf(token))];
    if (token.text === ")") open = open.filter(({ depth }) => depth <= token.depth);
    if (keyword === "select") {
      queries.push({ depth: token.depth });
      open = [...open.filter(({ depth }) => depth < token.depth), queries.at(-1)!];
    }
    const inner = open.at(-1);
    if (inner === undefined) continue;
    AGGREGATE.lastIndex = token.start;
    if (AGGREGATE.test(sql)) inner.aggregates = true;
    if (keyword === "from") inner.hasFrom = true;
    for (const query of open) {
      if (query.hasFrom && names.has(word)) query.reads = true;
      if (word === NEW_ROWS) query.isTranslator = true;
    }
  }
  return queries.some(({ aggregates, reads, isTranslator }) => aggregates && reads && !isTranslator);
}

/** A quick test for `boundedNamesOf`, which also matches strings and comments. */
export function mayBoundNames(sql: string): boolean {
  return MAY_BOUND.test(sql);
}

/** Returns the lowercase names that have an upper bound, as in `id < 5`, `5 > t.id` and `OVER (ORDER BY id)`. */
export function boundedNamesOf(text: string): readonly string[] {
  if (!mayBoundNames(text)) return [];
  const sql = withoutComments(text);
  const names = new Set<string>();
  let hasWindow = false;
  for (const token of tokensOf(sql)) {
    hasWindow ||= foldCase(token.text) === "over";
    BOUND_FOLLOWS.lastIndex = token.end;
    BOUND_PRECEDES.lastIndex = SORT_KEY.lastIndex = token.start;
    const name = BOUND_FOLLOWS.test(sql)
      ? token.text
      : (BOUND_PRECEDES.exec(sql) ?? (hasWindow ? SORT_KEY.exec(sql) : null))?.[1];
    if (name !== undefined) names.add(foldCase(unquote(name)));
  }
  return [...names];
}

/**
 * Returns a value that no upper bound in the SQL exceeds. It is infinite unless each comparison is with a plain number or
 * parameter.
 */
export function highestBoundOf(sql: string, parameters: readonly number[]): number {
  let highest = parameters.reduce((most, value) => value > most ? value : most, 0);
  for (const { text, start } of tokensOf(sql)) {
    if (/^(?:BETWEEN|OVER)$/i.test(text)) return Infinity;
    if (/^\d/.test(text)) highest = Math.max(highest, Number(text) || 0);
    COMPARISON.lastIndex = PLAIN_OPERAND.lastIndex = start;
    if (COMPARISON.test(sql) && !PLAIN_OPERAND.test(sql)) return Infinity;
  }
  return highest;
}

/** Returns the names, in lowercase, that are assigned a time function's result, and those that are tested for NULL. */
export function timeColumnsOf(commented: string): Record<"stamped" | "nullTested", ReadonlySet<string>> {
  const sql = withoutComments(commented);
  const [stamped, nullTested] = [new Set<string>(), new Set<string>()];
  let previous = "";
  let assignment: { readonly name: string; readonly depth: number } | undefined;
  for (const token of tokensOf(sql)) {
    const { text, depth, end } = token;
    if (depth <= (assignment?.depth ?? -1) && ENDS_VALUE.test(text)) assignment = undefined;
    else if (text === "=") assignment ??= { name: previous, depth };
    else if (assignment !== undefined && TIME.test(text)) stamped.add(assignment.name);
    previous = foldCase(nameOf(token));
    IS_NULL.lastIndex = end;
    if (IS_NULL.test(sql)) nullTested.add(previous);
  }
  return { stamped, nullTested };
}
