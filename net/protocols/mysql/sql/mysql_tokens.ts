/**
 * The tokens of a MySQL text. Texts are *binary strings* here, one character for each byte: clients write blobs into them as they
 * are, which no decoder for UTF-8 would let pass. All that MySQL's syntax is made of is ASCII, so nothing else needs to be known.
 */
import { MysqlFailure, syntaxFailure } from "../failure.ts";
import type { DateTimeKind } from "./stored_date_times.ts";

/**
 * - `string`: its value, whatever quotes and escapes it was written with.
 * - `blob`: its hexadecimal digits.
 * - `name`: in backticks, as written.
 * - `group`: a parenthesis with all that is in it; see `grammar/statement.ts`.
 * - `parameter`: which of the client's values, from 0.
 * - `sqlite`: SQLite's text already.
 */
export type TokenKind =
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
  /** A word in capitals, or a sign; empty for all others. */
  readonly word: string;
  /** White space before it; a comment is one space. */
  readonly gap: string;
  /** Where it is in the text. */
  readonly start: number;
  readonly end: number;
  /** Of a group; others have none. */
  readonly inner: readonly MysqlToken[];
  /** Of a parameter that is compared with a column of days or moments. */
  readonly moment?: DateTimeKind;
}

/** What is in a token that is no group. */
export const NOTHING_INSIDE: readonly MysqlToken[] = [];

/** Sticky, tried in this order where a token begins with such a character. */
const PATTERNS: readonly (readonly [TokenKind, first: RegExp, whole: RegExp])[] = [
  ["blob", /[xX0]/, /[xX]'([0-9A-Fa-f]*)'|0x([0-9A-Fa-f]+)/y],
  ["variable", /@/, /@(?:`[^`]+`|@?[\w$.]*)/y],
  ["word", /[A-Za-z_$\x80-\xff]/, /[A-Za-z_$\x80-\xff][\w$\x80-\xff]*/y],
  ["number", /[\d.]/, /\d[\w.]*|\.\d\w*/y],
  ["name", /`/, /`[^`]*`(?:`[^`]*`)*/y],
  ["symbol", /[^]/, /<=>|<>|!=|<=|>=|&&|\|\||:=|->>?|[^]/y],
];
/** By the code of the first character: most of a long text are numbers, commas and strings. */
const PATTERNS_FOR = Array.from(
  { length: 256 },
  (_, code) => PATTERNS.filter(([, first]) => first.test(String.fromCharCode(code))),
);
const BEGINS_GAP = Array.from(
  { length: 256 },
  (_, code) => " \t\n\r\f#-/".includes(String.fromCharCode(code)),
);

const BITS = /[bB]'([01]{0,64})'/y;
const SPACE = /[ \t\n\r\f]+/y;
/** MySQL wants white space behind `--`; without it, it is two signs. */
const LINE_COMMENT = /(?:#|--(?=[\0-\x20]|$))[^\n]*/y;
const VERSION_COMMENT = /\/\*!(\d{5,6})?/y;
/** 8.0.36, which the server says it is. */
const VERSION_NUMBER = 80_036;
const SPECIAL = { "'": /['\\]/g, '"': /["\\]/g };
const ESCAPES: Readonly<Record<string, string>> = {
  "0": "\0",
  b: "\b",
  n: "\n",
  r: "\r",
  t: "\t",
  Z: "\x1a",
  // They are for LIKE, which removes the backslash itself.
  "%": "\\%",
  _: "\\_",
};

/** The rest of a longer gap says nothing, and patterns that look for white space would look at each part of it again. */
const GAP_LENGTH_MAX = 100;

/** Of a word, a name or a number: patterns would begin at each letter of a longer one. MySQL's names have 64. */
const NAME_LENGTH_MAX = 256;

/** Reads one token after the other; looks at nothing before it is asked for. */
export class MysqlTokens {
  readonly #text: string;
  #ahead: MysqlToken | undefined;
  #isAhead = false;
  #position = 0;
  /** Behind `/*!50100`, which is no comment for that version and later ones. */
  #isInVersionComment = false;

  constructor(text: string) {
    this.#text = text;
  }

  /** @throws MysqlFailure when a string, a name or a comment does not end */
  next(): MysqlToken | undefined {
    if (!this.#isAhead) return this.#read();
    this.#isAhead = false;
    return this.#ahead;
  }

  /** The token that `next` will give. */
  peek(): MysqlToken | undefined {
    if (!this.#isAhead) this.#ahead = this.#read();
    this.#isAhead = true;
    return this.#ahead;
  }

  /** What the client wrote. */
  textOf(start: number, end: number): string {
    return this.#text.slice(start, end);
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
    if (this.#isInVersionComment) throw syntaxFailure("A comment does not end");
    return undefined;
  }

  /** @returns white space as it is, a space for a comment, nothing where a token begins */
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
    if (end < 0) throw syntaxFailure("A comment does not end");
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
    const bits = first === "b" || first === "B" ? this.#match(BITS) : undefined;
    if (bits !== undefined) {
      return this.#token("number", String(BigInt(`0b${bits[1] || "0"}`)), gap, start);
    }
    for (const [kind, , pattern] of PATTERNS_FOR[this.#text.charCodeAt(this.#position)]!) {
      const match = this.#match(pattern);
      if (match === undefined) continue;
      if (kind !== "blob") return this.#token(kind, nameOf(match[0]), gap, start);
      const digits = match[1] ?? match[2]!;
      return this.#token(kind, digits.length % 2 === 0 ? digits : `0${digits}`, gap, start);
    }
    throw new Error("The last pattern fits everything");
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
      const at = special.exec(this.#text)?.index;
      const next = at === undefined ? undefined : this.#text[at + 1];
      if (at === undefined || (this.#text[at] === "\\" && next === undefined)) {
        throw syntaxFailure("A string does not end");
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
