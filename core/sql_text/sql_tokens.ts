/**
 * Splits SQL into tokens, precisely enough to find names and the items of a list. A scanner that needs other
 * tokens, or that cannot afford an object per token, builds its pattern from `COMMENT`, `QUOTED` and `WORD`.
 */

export interface SqlToken {
  /** A word, a quoted name or string with its quotes, or any other single character. */
  readonly text: string;
  readonly start: number;
  readonly end: number;
  /** The number of enclosing parentheses. A parenthesis does not enclose itself. */
  readonly depth: number;
}

/** A line comment or a terminated block comment. Like `QUOTED`, this pattern is a list of alternatives. */
export const COMMENT: string = /--[^\n]*|\/\*[^]*?\*\//.source;
/** A string or a quoted name. */
export const QUOTED: string = /(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]/.source;
/** A keyword, an unquoted name or a run of digits. */
export const WORD: string = /[\w$\u0080-\uffff]+/.source;

/** Captures a token, or matches whitespace or a comment. An unterminated comment extends to the end. */
const TOKEN = new RegExp(String.raw`[ \t\n\f\r]+|${COMMENT}|/\*[^]*|(${WORD}|${QUOTED}|[^])`, "g");

export function* tokensOf(sql: string): Generator<SqlToken, undefined> {
  let depth = 0;
  for (const { 1: text, index: start } of sql.matchAll(TOKEN)) {
    if (text === undefined) continue;
    if (text === ")") depth -= 1;
    yield { text, start, end: start + text.length, depth };
    if (text === "(") depth += 1;
  }
}

/** Returns the token without its quotes. */
export function nameOf({ text }: SqlToken): string {
  return unquote(text);
}

/** Returns the value of a string or a quoted name. Other text is returned unchanged. */
export function unquote(text: string): string {
  const quote = text[0];
  if (quote === "[") return text.slice(1, -1);
  const isQuoted = quote === "'" || quote === '"' || quote === "`";
  return isQuoted ? text.slice(1, -1).replaceAll(quote + quote, quote) : text;
}

/** Converts ASCII letters to lowercase. SQLite ignores the case of only these letters in names. */
export function foldCase(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
