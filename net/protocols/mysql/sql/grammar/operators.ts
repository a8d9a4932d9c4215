/** Operand boundaries in a list of tokens. */
import type { Token } from "./statement.ts";
import { isName } from "./tables.ts";

type Tokens = readonly Token[];

const SIGNS: ReadonlySet<string> = new Set(["-", "+", "~", "!"]);
export const UNIT = /^(?:MICROSECOND|SECOND|MINUTE|HOUR|DAY|WEEK|MONTH|QUARTER|YEAR)(?:_[A-Z]+)?$/;
/** A type or a character set before a literal: `DATE '2020-01-02'`, `_utf8mb4'a'`. */
export const INTRODUCER = /^(?:N|DATE|TIME|TIMESTAMP|_(?:BINARY|UTF8|UTF8MB3|UTF8MB4|LATIN1|ASCII))$/;

const COMBINES = /^(?:UNION|EXCEPT|INTERSECT|ORDER|LIMIT)$/;

/** Whether the token is a parenthesized query. */
export function isQuery(token: Token | undefined): boolean {
  const [first, second] = token?.inner ?? [];
  if (first === undefined) return false;
  if (first.kind === "group") return COMBINES.test(second?.word ?? "");
  // In ON DUPLICATE KEY UPDATE, `VALUES(a)` with a column name is a function call.
  if (first.word === "VALUES") {
    return !(second?.inner.length === 1 && /^(?:word|name)$/.test(second.inner[0]!.kind) &&
      second.inner[0]!.word !== "NULL");
  }
  return first.word === "SELECT" || first.word === "WITH";
}

/**
 * Returns the end of the operand at `start`: a literal, column, call, parenthesized group or CASE, with any
 * unary operators.
 */
export function operandEnd(tokens: Tokens, start: number): number {
  let at = start;
  const isBinary = (): boolean => tokens[at]?.word === "BINARY" && tokens[at - 1]?.word !== "COLLATE";
  while (SIGNS.has(tokens[at]?.word ?? "") || isBinary()) at += 1;
  if (tokens[at]?.word === "CASE") {
    let depth = 0;
    for (; at < tokens.length; at += 1) {
      if (tokens[at]!.word === "CASE") depth += 1;
      else if (tokens[at]!.word === "END" && --depth === 0) return at + 1;
    }
    return at;
  }
  at = primaryEnd(tokens, at);
  while (/^->>?$/.test(tokens[at]?.word ?? "")) at += 2;
  return at;
}

/** End of the literal, column, call or parenthesized group that begins at `start`. */
function primaryEnd(tokens: Tokens, start: number): number {
  const first = tokens[start];
  if (first === undefined) return start + 1;
  let at = start + 1;
  // The tokenizer splits `1e-5` at its sign.
  if (first.kind === "number" && /[\d.]e$/i.test(first.text) && /^[+-]$/.test(tokens[at]?.word ?? "")) {
    return at + 2;
  }
  const isIntroducer = INTRODUCER.test(first.word);
  if (isIntroducer && tokens[at]?.kind === "blob") return at + 1;
  if (isIntroducer || first.kind === "string") { while (tokens[at]?.kind === "string") at += 1; }
  while (tokens[at]?.word === ".") at += 2;
  if (isName(first) && tokens[at]?.kind === "group") {
    // `sum(a) FILTER (…) OVER (…)`
    for (at += 1; /^(?:FILTER|OVER)$/.test(tokens[at]?.word ?? ""); at += 2);
  }
  return at;
}
