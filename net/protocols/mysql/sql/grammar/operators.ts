/** Operand boundaries in a list of tokens. */
import type { Token } from "./statement.ts";
import { isName } from "./tables.ts";

type Tokens = readonly Token[];

/** Keywords that are followed by an operand. */
const BEFORE_OPERANDS: ReadonlySet<string> = new Set(
  ("ALL AND AS BETWEEN BINARY BY CASE COLLATE DISTINCT DIV ELSE ESCAPE EXISTS GLOB IN INTERVAL IS LIKE MATCH MOD NOT OR " +
    "REGEXP RLIKE THEN WHEN XOR").split(" "),
);
const SIGNS: ReadonlySet<string> = new Set(["-", "+", "~", "!"]);
export const UNIT = /^(?:MICROSECOND|SECOND|MINUTE|HOUR|DAY|WEEK|MONTH|QUARTER|YEAR)(?:_[A-Z]+)?$/;
/** A type or a character set before a literal: `DATE '2020-01-02'`, `_utf8mb4'a'`. */
const INTRODUCER = /^(?:N|DATE|TIME|TIMESTAMP|_(?:BINARY|UTF8|UTF8MB3|UTF8MB4|LATIN1|ASCII))$/;

/** Returns the alias of a result column, as in `a + b AS c` or `a + b c`. */
export function aliasOf(column: Tokens): Token | undefined {
  const [before, last] = column.slice(-2);
  if (last === undefined || !(isName(last) || last.kind === "string")) return undefined;
  // The unit in `a - INTERVAL 1 DAY` is not an alias.
  if (UNIT.test(last.word) && column.at(-3)?.word === "INTERVAL") return undefined;
  const isAlone = isOperandEnd(before) && !/^(?:END|OVER)$/.test(last.word) && before!.word !== "OVER";
  return before!.word === "AS" || isAlone ? last : undefined;
}

export function isOperandEnd(token: Token | undefined): boolean {
  return token !== undefined && (token.kind !== "symbol") && !BEFORE_OPERANDS.has(token.word);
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
export function primaryEnd(tokens: Tokens, start: number): number {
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
