/** Splits SQL into tokens, precisely enough to find names and the items of a list. */

export interface SqlToken {
  /** A word, a quoted name or string with its quotes, or any other single character. */
  readonly text: string;
  readonly start: number;
  readonly end: number;
  /** The number of enclosing parentheses. A parenthesis does not enclose itself. */
  readonly depth: number;
}

/** Captures a token, or matches whitespace or a comment. */
const TOKEN =
  /[ \t\n\f\r]+|--[^\n]*|\/\*[^]*?(?:\*\/|$)|([\w$\u0080-\uffff]+|(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\]|[^])/g;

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
  const quote = text[0]!;
  if (quote === "[") return text.slice(1, -1);
  return "'\"`".includes(quote) ? text.slice(1, -1).replaceAll(quote + quote, quote) : text;
}

/** Converts ASCII letters to lowercase. SQLite ignores the case of only these letters in names. */
export function foldCase(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
