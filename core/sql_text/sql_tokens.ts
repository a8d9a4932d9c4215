/** The tokenizer for SQLite's dialect. */

export interface SqlToken {
  /** A word, number or parameter, a quoted name or string with its quotes, or any other single character. */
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

/** An `opening` is only the delimiter that starts a string, quoted name or comment. */
export type TokenKind = "gap" | "word" | "variable" | "semicolon" | "parenthesis" | "opening" | "other";

interface TokenStart {
  readonly kind: TokenKind;
  /** Whether the character with this code continues the token. */
  readonly takes?: (code: number) => boolean;
}

const charactersOf = (pattern: RegExp): readonly boolean[] =>
  Array.from({ length: 0x80 }, (_, code) => pattern.test(String.fromCharCode(code)));
const WORD_PARTS = charactersOf(/[\w$]/);
const NUMBER_PARTS = charactersOf(/[\w.]/);
const SPACES = charactersOf(/\s/);
/** SQLite skips a byte order mark. Other non-ASCII characters, even spaces, belong to names. */
const isSpace = (code: number): boolean => SPACES[code] ?? code === 0xfeff;
const isWordPart = (code: number): boolean => code >= 0x80 || WORD_PARTS[code] === true;

const GAP: TokenStart = { kind: "gap", takes: isSpace };
const NAME: TokenStart = { kind: "word", takes: isWordPart };
/** Token types, indexed by the ASCII code of the first character. */
const STARTS: readonly TokenStart[] = Array.from({ length: 0x80 }, (_, code) => {
  const character = String.fromCharCode(code);
  if (isSpace(code)) return GAP;
  if (/[A-Za-z_]/.test(character)) return NAME;
  if (/\d/.test(character)) return { kind: "other", takes: (next) => NUMBER_PARTS[next] === true };
  if (/['"`[]/.test(character)) return { kind: "opening" };
  if (character === "?") return { kind: "variable", takes: (next) => next >= 0x30 && next <= 0x39 };
  if (/[:@$#]/.test(character)) return { kind: "variable", takes: isWordPart };
  if (character === ";") return { kind: "semicolon" };
  return { kind: /[()]/.test(character) ? "parenthesis" : "other" };
});

/** Maps each opening delimiter to its closing delimiter. */
export const CLOSINGS: Readonly<Record<string, string>> = {
  "'": "'",
  '"': '"',
  "`": "`",
  "[": "]",
  "--": "\n",
  "/*": "*/",
};

const ASTERISK = 0x2a;
const MINUS = 0x2d;
const SLASH = 0x2f;
const QUESTION_MARK = 0x3f;

/**
 * Returns a token's kind and end offset. Each character is read only once. The scan runs on the thread that
 * sends heartbeats, so it must be fast even for several MiB of input.
 */
export function tokenAt(text: string, start: number): readonly [TokenKind, number] {
  const code = text.charCodeAt(start);
  const { kind, takes } = STARTS[code] ?? (isSpace(code) ? GAP : NAME);
  let end = start + 1;
  if (takes === undefined) return startsComment(text, start) ? ["opening", end + 1] : [kind, end];
  while (end < text.length && takes(text.charCodeAt(end))) end += 1;
  // A prefix such as "$" with no name after it is not a variable.
  const isAlone = kind === "variable" && end === start + 1 && code !== QUESTION_MARK;
  return [isAlone ? "other" : kind, end];
}

function startsComment(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return (code === MINUS && text.charCodeAt(at + 1) === MINUS) ||
    (code === SLASH && text.charCodeAt(at + 1) === ASTERISK);
}

/** Returns the offset after any whitespace and comments. An unterminated comment extends to the end. */
export function skipBlank(sql: string, start: number): number {
  let position = start;
  for (;;) {
    while (position < sql.length && isSpace(sql.charCodeAt(position))) position += 1;
    if (!startsComment(sql, position)) return position;
    const closing = sql[position] === "-" ? "\n" : "*/";
    const found = sql.indexOf(closing, position + 2);
    position = found < 0 ? sql.length : found + closing.length;
  }
}

/** Like `trimEnd`, but keeps the non-ASCII spaces, which may end a name. */
export function withoutTrailingSpace(sql: string): string {
  let end = sql.length;
  while (SPACES[sql.charCodeAt(end - 1)] === true) end -= 1;
  return sql.slice(0, end);
}

/** Whether a character is a non-ASCII space. Before a statement, where no name can be, it counts as whitespace. */
export function isNonAsciiSpace(text: string, at: number): boolean {
  return text.charCodeAt(at) >= 0x80 && /\s/.test(text[at]!);
}

/** Returns the offset after any leading whitespace, comments and semicolons. */
export function startOfStatement(sql: string): number {
  let start = skipBlank(sql, 0);
  while (sql[start] === ";" || isNonAsciiSpace(sql, start)) start = skipBlank(sql, start + 1);
  return start;
}

/** Lazily yields the tokens. The opening quote of an unterminated string or name is the last token. */
export function* tokensOf(sql: string): Generator<SqlToken, undefined> {
  let depth = 0;
  for (let start = skipBlank(sql, 0); start < sql.length;) {
    const [kind, next] = tokenAt(sql, start);
    const end = kind === "opening" ? endOfQuoted(sql, start) : next;
    const text = sql.slice(start, end ?? next);
    if (text === ")") depth -= 1;
    yield { text, start, end: end ?? next, depth };
    if (text === "(") depth += 1;
    start = skipBlank(sql, end ?? sql.length);
  }
}

/** Returns the offset after the string or quoted name, or undefined if it is unterminated. */
export function endOfQuoted(sql: string, start: number): number | undefined {
  const closing = CLOSINGS[sql[start]!]!;
  let end = start;
  do end = sql.indexOf(closing, end + 1) + 1; while (end > 0 && closing !== "]" && sql[end] === closing);
  return end > 0 ? end : undefined;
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
