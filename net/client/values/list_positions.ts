/**
 * Finds arrays in a `sql` template that appear where SQL expects a single value. An array becomes `(?, …)`,
 * and SQLite reads `(?)` as a scalar, so `SET labels = ${["bug"]}` would silently store `bug`.
 */
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";

const NAME = /^[\w$"`[\u0080-\uffff]/;
/** Operators that can have row values on both sides. */
const COMPARISON = /^(?:[<>=!]+|IS|NOT|DISTINCT|FROM|BETWEEN|AND|WHEN|IN)$/;
/**
 * Keywords that are followed by a single expression. `COMPARISON` matches further keywords of this kind.
 * After any other word, such as VALUES or a function name, parentheses enclose a list.
 */
const BEFORE_VALUE =
  /^(?:SELECT|ALL|SET|WHERE|ON|HAVING|OR|CASE|THEN|ELSE|LIKE|GLOB|MATCH|REGEXP|ESCAPE|LIMIT|OFFSET|BY|RETURNING)$/;
const CLAUSE = /^(?:VALUES|SELECT|SET|BY|RETURNING|LIMIT)$/;

/** The position of an array in a statement's text. */
export interface ListPosition {
  /** The offset of its opening parenthesis. */
  readonly offset: number;
  readonly length: number;
}

/** The whole text, or the text between two parentheses. */
interface Group {
  /**
   * The group's tokens so far. A nested group is recorded as `()`, or as `name()` if a function name precedes
   * it.
   */
  readonly tokens: string[];
  /** Whether a comma separates rows or list items here, as opposed to single values. */
  hasRows: boolean;
}

/**
 * Returns the first array that is certainly misplaced. In a SQL fragment, an array's meaning may depend on
 * the SQL before the fragment. Such an array is checked later, when the fragment is embedded.
 */
export function findMisplacedList(text: string, lists: readonly ListPosition[]): ListPosition | undefined {
  const byOffset = new Map(lists.map((list) => [list.offset, list]));
  const found = [...tokensOf(text)];
  const tokens = found.map((token) => token.text.toUpperCase());
  const groups: Group[] = [{ tokens: [], hasRows: true }];
  for (const [i, token] of tokens.entries()) {
    const group = groups.at(-1)!;
    const last = group.tokens.at(-1);
    if (token === "=" && /^[<>=!]$/.test(last ?? "")) group.tokens.push(group.tokens.pop() + token);
    else if (token === "(") {
      const list = byOffset.get(found[i]!.start);
      if (list !== undefined && isMisplaced(list, group, tokens.slice(i + 3, i + 8))) return list;
      const isStart = last === undefined && groups.length === 1;
      groups.push({ tokens: [], hasRows: isStart || last === "IN" || last === "JSON_ARRAY" });
      group.tokens.push(takesList(last) ? "name()" : "()");
    } else if (token === ")") {
      if (groups.length > 1) groups.pop();
      else group.tokens.push("()");
    } else {
      group.tokens.push(token);
      if (CLAUSE.test(token)) group.hasRows = token === "VALUES";
    }
  }
  return undefined;
}

function takesList(token: string | undefined): boolean {
  if (token === undefined || token === "name()" || !NAME.test(token)) return false;
  return token === "IN" || !(COMPARISON.test(token) || BEFORE_VALUE.test(token));
}

/** @param following the tokens after the array, which matter only if the array has one element */
function isMisplaced(
  { length }: ListPosition,
  { tokens, hasRows }: Group,
  following: readonly string[],
): boolean {
  const last = tokens.at(-1);
  if (takesList(last)) return false;
  if (last === undefined || last === ",") {
    if (hasRows) return false;
  } else if (COMPARISON.test(last)) {
    const left = tokens.findLast((token) => !COMPARISON.test(token));
    if (left === undefined || left === "()") return false;
  }
  // Unless a misplaced list has exactly one element, SQLite rejects it. SQLite's message is unhelpful, so
  // report the most common mistake here anyway: an array after `=`.
  if (length !== 1) return last === "=";
  const right = following.findIndex((token) => !COMPARISON.test(token));
  const isLeftRow = right > 0 && following[right] === "(" && !/^(?:AND|FROM|WHEN)$/.test(following[0]!);
  return !isLeftRow;
}
