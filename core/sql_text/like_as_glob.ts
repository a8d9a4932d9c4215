/**
 * Makes a statement's LIKE operators case-sensitive by rewriting them as GLOB. SQLite's `PRAGMA case_sensitive_like`
 * cannot run on a shared connection: it changes the meaning of LIKE in indexes and constraints, and even after it is
 * turned off, the connection cannot load an index that contains LIKE.
 */
import { type SqlToken, tokensOf, unquote } from "./sql_tokens.ts";

/** The SQL function that applies `globOf` to a pattern and an optional escape character. */
export const GLOB_OF_LIKE = "walraft_glob_of_like";

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(" "));
/** The reserved words that an operand or name follows. After them, `like` names a column, table or function. */
const BEFORE_OPERAND = wordsOf(
  "all and as between case distinct else escape from having in into is join limit not on or returning select set " +
    "table then update when where",
);
const BEFORE_BY = wordsOf("group order partition");
/** These tokens cannot start a pattern, so a `like` before them is a name. */
const AFTER_NAME = wordsOf(
  ", ) = and as cross except from group having inner intersect join limit on or order set union using where",
);
/** The characters of the operators that bind more tightly than LIKE, and the dot of a name or number. */
const TIGHTER = wordsOf("| & < > + - * / % ~ . collate over");
const ENDS_OPERAND = /^(?:[\w\x80-\uffff)'"`[?]|[:@$#].)/;

/** Replaces the text from `start` to `end`. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** A LIKE operator whose pattern or escape character is being read. */
interface OpenLike {
  /** The index of the LIKE token. */
  readonly at: number;
  /** The parentheses and CASE expressions around the operator. */
  readonly nesting: number;
  hasEscape: boolean;
}

/** Returns the GLOB pattern that matches the same strings as a case-sensitive LIKE pattern. */
export function globOf(pattern: string, escape?: string): string {
  let glob = "";
  let isEscaped = false;
  for (const character of pattern) {
    if (!isEscaped && character === escape) {
      isEscaped = true;
      continue;
    }
    if (!isEscaped && character === "%") glob += "*";
    else if (!isEscaped && character === "_") glob += "?";
    else glob += "*?[".includes(character) ? `[${character}]` : character;
    isEscaped = false;
  }
  // A pattern that ends with its escape character matches nothing, and neither does an unclosed bracket.
  return isEscaped ? `${glob}[` : glob;
}

/** Rewrites each `x LIKE y [ESCAPE z]`. Parameters keep their order. Calls of the function `like()` are unchanged. */
export function likeAsGlob(sql: string): string {
  const tokens = [...tokensOf(sql)];
  const words = tokens.map(({ text }) => text.toLowerCase());
  const edits: Edit[] = [];
  const open: OpenLike[] = [];
  let cases = 0;
  for (let at = 0; at <= tokens.length; at++) {
    const word = words[at];
    const token = tokens[at];
    if (word === "end" && cases > 0 && followsOperand(words, at)) cases--;
    const nesting = token === undefined ? -1 : token.depth + cases;
    for (let like = open.at(-1); like !== undefined && endsAt(like, nesting, words, at); like = open.at(-1)) {
      if (word === "escape" && nesting === like.nesting && !like.hasEscape) {
        like.hasEscape = true;
        edits.push({ start: token!.start, end: token!.end, text: " AS TEXT), CAST(" });
        break;
      }
      for (const edit of editsOf(like, tokens, at - 1)) edits.push(edit);
      open.pop();
    }
    if (word === "case") cases++;
    else if (word === "like" && open.at(-1)?.at !== at - 1 && isOperator(words, at)) {
      open.push({ at, nesting, hasEscape: false });
    }
  }
  return edited(sql, edits);
}

function followsOperand(words: readonly string[], at: number): boolean {
  const previous = words[at - 1] ?? "";
  return ENDS_OPERAND.test(previous) && !BEFORE_OPERAND.has(previous) &&
    !(previous === "by" && BEFORE_BY.has(words[at - 2] ?? ""));
}

function isOperator(words: readonly string[], at: number): boolean {
  const next = words[at + 1];
  return next !== undefined && !AFTER_NAME.has(next) &&
    followsOperand(words, words[at - 1] === "not" ? at - 1 : at);
}

/** Whether the token at `at` is the first one after the operand that is being read. */
function endsAt(like: OpenLike, nesting: number, words: readonly string[], at: number): boolean {
  if (nesting !== like.nesting) return nesting < like.nesting;
  if (at === like.at + 1) return false;
  const word = words[at]!;
  const previous = words[at - 1]!;
  // `<>` has the same precedence as LIKE.
  if (word === "<" && words[at + 1] === ">") return true;
  if (TIGHTER.has(word) || TIGHTER.has(previous) || !followsOperand(words, at)) return false;
  const isBlob = previous === "x" && word.startsWith("'");
  const isFilter = word === "filter" && words[at + 1] === "(";
  return !(isBlob || isFilter || word === "(" || word === ")" || word === "end");
}

/** @param last the index of the last token of the pattern or escape character */
function editsOf({ at }: OpenLike, tokens: readonly SqlToken[], last: number): Edit[] {
  const { start, end } = tokens[at]!;
  const { text, end: lastEnd } = tokens[last]!;
  // SQLite can search an index only if the pattern is not computed.
  if (last === at + 1 && /^'.*'$/s.test(text)) {
    return [{ start, end: lastEnd, text: `GLOB '${globOf(unquote(text)).replaceAll("'", "''")}'` }];
  }
  return [
    { start, end, text: `GLOB ${GLOB_OF_LIKE}(CAST(` },
    { start: lastEnd, end: lastEnd, text: " AS TEXT))" },
  ];
}

function edited(sql: string, edits: Edit[]): string {
  let result = "";
  let copied = 0;
  for (const { start, end, text } of edits.sort((a, b) => a.start - b.start || a.end - b.end)) {
    result += sql.slice(copied, start) + text;
    copied = end;
  }
  return result + sql.slice(copied);
}
