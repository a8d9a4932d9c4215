/**
 * Tokenizes MySQL statements. The input is a *binary string* with one character per byte, because clients
 * embed raw blobs that are not valid UTF-8. MySQL's syntax is entirely ASCII, so no decoding is needed.
 */
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import { VERSION_NUMBER } from "../packets/protocol.ts";

/**
 * The kind determines what a token's `text` holds. For `string`, it is the unescaped value; for `blob`, the
 * hexadecimal digits; for `name`, the name in backticks; for `parameter`, the zero-based index; and for
 * `sqlite`, text that is already translated. A `group` is a pair of parentheses with its contents (see
 * `grammar/statement.ts`).
 */
type TokenKind =
  | "word"
  | "name"
  | "string"
  | "blob"
  | "number"
  | "variable"
  | "symbol"
  | "group"
  | "parameter"
  | "sqlite";

export interface MysqlToken {
  readonly kind: TokenKind;
  readonly text: string;
  /** The uppercase word or the symbol. Empty for other kinds of token. */
  readonly word: string;
  /** The whitespace before the token. A comment counts as one space. */
  readonly gap: string;
  /** The token's offset in the input. */
  readonly start: number;
  readonly end: number;
  /** The contents of a group. Empty for other kinds of token. */
  readonly inner: readonly MysqlToken[];
}

/** The shared `inner` value for tokens that are not groups. */
export const NOTHING_INSIDE: readonly MysqlToken[] = [];

/** Sticky token patterns, tried in order. Each applies only if the token's first character matches `first`. */
const PATTERNS: readonly (readonly [TokenKind, first: RegExp, whole: RegExp])[] = [
  ["blob", /[xX0]/, /[xX]'[0-9A-Fa-f]*'|0x[0-9A-Fa-f]+/y],
  ["variable", /@/, /@(?:`[^`]+`|@?[\w$.]*)/y],
  ["word", /[A-Za-z_$\x80-\xff]/, /[A-Za-z_$\x80-\xff][\w$\x80-\xff]*/y],
  ["number", /[\d.]/, /\d[\w.]*|\.\d\w*/y],
  ["name", /`/, /`[^`]*`(?:`[^`]*`)*/y],
  ["symbol", /[^]/, /<=>|<>|!=|<=|>=|&&|\|\||:=|->>?|[^]/y],
];
/**
 * The patterns indexed by first character, for speed. Long statements consist mostly of numbers, commas and
 * strings.
 */
const PATTERNS_FOR = Array.from(
  { length: 256 },
  (_, code) => PATTERNS.filter(([, first]) => first.test(String.fromCharCode(code))),
);
const BEGINS_GAP = Array.from(
  { length: 256 },
  (_, code) => " \t\n\r\f#-/".includes(String.fromCharCode(code)),
);

const BITS = /[bB]'([01]{0,64})'/y;
/**
 * A dump's usual value with the comma or parenthesis after it. The bounds keep a number below `NAME_LENGTH_MAX`, and the
 * pattern's stack small.
 */
const PLAIN_VALUE = / ?(?:-?\d{1,99}(?:\.\d{1,99})?|NULL|'[^'\\]*(?:(?:''|\\[^])[^'\\]*){0,99}')[,)]/y;
const SPACE = /[ \t\n\r\f]+/y;
/** In MySQL, `--` starts a comment only if whitespace follows. Otherwise it is two minus signs. */
const LINE_COMMENT = /(?:#|--(?=[\0-\x20]|$))[^\n]*/y;
const VERSION_COMMENT = /\/\*!(\d{5,6})?/y;
const HINTS = /\s*\/\*\+([^]*?)\*\//y;
const SPECIAL = { "'": /['\\]/g, '"': /["\\]/g };
const ESCAPES: Readonly<Record<string, string>> = {
  "0": "\0",
  b: "\b",
  n: "\n",
  r: "\r",
  t: "\t",
  Z: "\x1a",
  // These escapes are preserved for LIKE, which removes the backslash itself.
  "%": "\\%",
  _: "\\_",
};

/**
 * Longer runs of whitespace are truncated, because regular expressions would rescan a run from every
 * position, which takes quadratic time.
 */
const GAP_LENGTH_MAX = 100;

/**
 * The maximum length of a word, name or number. Regular expressions may rescan a token from every position,
 * which is slow for a long token. MySQL limits names to 64 characters.
 */
const NAME_LENGTH_MAX = 256;

/** Reads tokens lazily, one at a time. */
export class MysqlTokens {
  readonly #text: string;
  #ahead: MysqlToken | undefined;
  #isAhead = false;
  #position = 0;
  /**
   * Whether the position is inside a version comment such as `/*!50100`. MySQL executes the comment's
   * contents if the server version is at least the given number.
   */
  #isInVersionComment = false;

  constructor(text: string) {
    this.#text = text;
  }

  /** @throws MysqlFailure for an unterminated string, name or comment */
  next(): MysqlToken | undefined {
    if (!this.#isAhead) return this.#read();
    this.#isAhead = false;
    return this.#ahead;
  }

  /** Returns the next token without consuming it. */
  peek(): MysqlToken | undefined {
    if (!this.#isAhead) this.#ahead = this.#read();
    this.#isAhead = true;
    return this.#ahead;
  }

  /** Returns a reader for the same remaining tokens. */
  copy(): MysqlTokens {
    const copy = new MysqlTokens(this.#text);
    copy.#ahead = this.#isAhead ? this.#ahead : undefined;
    copy.#isAhead = this.#isAhead;
    copy.#position = this.#position;
    copy.#isInVersionComment = this.#isInVersionComment;
    return copy;
  }

  /**
   * Skips the rest of a row, including its closing parenthesis, if it has only plain literals.
   * @returns the number of skipped tokens, which is 0 for any other row
   */
  skipPlainRow(): number {
    const text = this.#text;
    let count = 0;
    for (let at = PLAIN_VALUE.lastIndex = this.#position; !this.#isAhead && PLAIN_VALUE.test(text);) {
      count += text[text[at] === " " ? at + 1 : at] === "-" ? 3 : 2;
      at = PLAIN_VALUE.lastIndex;
      if (text[at - 1] === ",") continue;
      this.#position = at;
      return count;
    }
    return 0;
  }

  /** The offset after the last token that was read or skipped. */
  get position(): number {
    return this.#position;
  }

  /** Returns the client's original text between two offsets. */
  textOf(start: number, end: number): string {
    return this.#text.slice(start, end);
  }

  /** Returns the optimizer hints in the comment that directly follows a token, or an empty string. */
  hintsAfter({ end }: MysqlToken): string {
    HINTS.lastIndex = end;
    return HINTS.exec(this.#text)?.[1] ?? "";
  }

  #read(): MysqlToken | undefined {
    let gap = "";
    while (this.#position < this.#text.length) {
      const skipped = this.#skipGap();
      gap += skipped;
      if (skipped !== "") continue;
      const token = this.#readToken(gap.slice(0, GAP_LENGTH_MAX));
      const isStar = token.kind === "symbol" && token.text === "*";
      if (!this.#isInVersionComment || !isStar || this.#text[this.#position] !== "/") return token;
      this.#position += 1;
      this.#isInVersionComment = false;
      gap += " ";
    }
    if (this.#isInVersionComment) throw syntaxFailure("Unterminated comment");
    return undefined;
  }

  /** @returns the skipped whitespace, a space for a comment, or an empty string at the start of a token */
  #skipGap(): string {
    if (!BEGINS_GAP[this.#text.charCodeAt(this.#position)]) return "";
    const space = this.#match(SPACE);
    if (space !== undefined) return space[0];
    if (this.#match(LINE_COMMENT) !== undefined) return " ";
    const version = this.#match(VERSION_COMMENT);
    if (version !== undefined && Number(version[1] ?? 0) <= VERSION_NUMBER) {
      this.#isInVersionComment = true;
      return " ";
    }
    if (version === undefined && !this.#text.startsWith("/*", this.#position)) return "";
    const end = this.#text.indexOf("*/", this.#position + (version === undefined ? 2 : 0));
    if (end < 0) throw syntaxFailure("Unterminated comment");
    this.#position = end + 2;
    return " ";
  }

  #readToken(gap: string): MysqlToken {
    const start = this.#position;
    const first = this.#text[this.#position];
    if (first === "'" || first === '"') {
      const text = this.#readString(first);
      return this.#token("string", text, gap, start);
    }
    if (first === "," || first === "(" || first === ")") {
      this.#position += 1;
      return this.#token("symbol", first, gap, start);
    }
    const bits = first === "b" || first === "B" ? this.#match(BITS) : undefined;
    if (bits !== undefined) {
      return this.#token("number", String(BigInt(`0b${bits[1] || "0"}`)), gap, start);
    }
    for (const { 0: kind, 2: pattern } of PATTERNS_FOR[this.#text.charCodeAt(this.#position)]!) {
      pattern.lastIndex = start;
      if (!pattern.test(this.#text)) continue;
      const text = this.#text.slice(start, this.#position = pattern.lastIndex);
      if (kind !== "blob") return this.#token(kind, nameOf(text), gap, start);
      const digits = text.slice(2, first === "0" ? undefined : -1);
      return this.#token(kind, digits.length % 2 === 0 ? digits : `0${digits}`, gap, start);
    }
    throw new Error("Unreachable: the last token pattern matches any character");
  }

  #token(kind: TokenKind, text: string, gap: string, start: number): MysqlToken {
    const word = kind === "word" ? text.toUpperCase() : kind === "symbol" ? text : "";
    return { kind, text, word, gap, start, end: this.#position, inner: NOTHING_INSIDE };
  }

  #readString(quote: "'" | '"'): string {
    const special = SPECIAL[quote];
    let value = "";
    for (let from = this.#position + 1;;) {
      special.lastIndex = from;
      const at = special.test(this.#text) ? special.lastIndex - 1 : undefined;
      const next = at === undefined ? undefined : this.#text[at + 1];
      if (at === undefined || (this.#text[at] === "\\" && next === undefined)) {
        throw syntaxFailure("Unterminated string");
      }
      value += this.#text.slice(from, at);
      if (this.#text[at] === quote && next !== quote) {
        this.#position = at + 1;
        return value;
      }
      value += this.#text[at] === quote ? quote : ESCAPES[next!] ?? next;
      from = at + 2;
    }
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#position;
    const match = pattern.exec(this.#text);
    if (match === null) return undefined;
    this.#position = pattern.lastIndex;
    return match;
  }
}

function nameOf(text: string): string {
  if (text.length <= NAME_LENGTH_MAX) return text;
  throw new MysqlFailure(1059, "42000", `The name ${text.slice(0, 20)}… is too long`);
}
