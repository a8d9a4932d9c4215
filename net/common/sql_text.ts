import { LIMITS } from "../../core/base/limits.ts";

/**
 * Cuts SQL text into statements without understanding more than it must: where each ends, what it begins with, and how many
 * parameters it has. What it gets wrong costs a better error, never a wrong result: SQLite compiles every statement itself, and
 * refuses to write through a query.
 */

/**
 * - `read`: a query, unless SQLite says that it writes.
 * - `call`: `CALL module.procedure(…)`. Only the module knows whether it writes.
 * - `write`: everything else that is not listed; it may return rows as well.
 * - `begin`: a deferred transaction; `begin_immediate` takes the writer at once; `begin_read_only`, which libSQL's clients say, never.
 * - `savepoint`: SAVEPOINT, RELEASE and ROLLBACK TO.
 */
export type StatementKind =
  | "read"
  | "call"
  | "write"
  | "begin"
  | "begin_immediate"
  | "begin_read_only"
  | "commit"
  | "rollback"
  | "savepoint";

export interface StatementText {
  /** Without the comments before it and without the semicolon behind it. */
  readonly text: string;
  readonly kind: StatementKind;
  /** First word in capitals, such as `INSERT`; empty when the statement begins with something else. */
  readonly keyword: string;
  /** The number of the last parameter: values are bound by position. */
  readonly parameterCount: number;
  /** Line the statement begins on, from 1. */
  readonly line: number;
  /** Position in the whole text, in UTF-16 units, behind the semicolon. */
  readonly end: number;
}

/** Part of SQL that a text leaves open at its end. */
export type OpenPart = "nothing" | "statement" | "string" | "comment" | "trigger";

export class StatementTooLongError extends Error {
  override readonly name = "StatementTooLongError";
}

type TokenKind = "gap" | "word" | "variable" | "semicolon" | "parenthesis" | "opening" | "other";

/** More text can make these longer, or a comment of a "-". */
const GROWING: ReadonlySet<TokenKind> = new Set(["word", "variable", "other"]);

interface TokenStart {
  readonly kind: TokenKind;
  /** Whether a character, by its code, goes on with the token. */
  readonly takes?: (code: number) => boolean;
}

const charactersOf = (pattern: RegExp): readonly boolean[] =>
  Array.from({ length: 0x80 }, (_, code) => pattern.test(String.fromCharCode(code)));
const WORD_PARTS = charactersOf(/[\w$]/);
const NUMBER_PARTS = charactersOf(/[\w.]/);
const SPACES = charactersOf(/\s/);
const isSpace = (code: number): boolean => SPACES[code] ?? /[\s\uFEFF]/.test(String.fromCharCode(code));
const isWordPart = (code: number): boolean => code >= 0x80 || WORD_PARTS[code] === true;

const GAP: TokenStart = { kind: "gap", takes: isSpace };
const WORD: TokenStart = { kind: "word", takes: isWordPart };
/** By the code of the first character. */
const STARTS: readonly TokenStart[] = Array.from({ length: 0x80 }, (_, code) => {
  const character = String.fromCharCode(code);
  if (isSpace(code)) return GAP;
  if (/[A-Za-z_]/.test(character)) return WORD;
  if (/\d/.test(character)) return { kind: "other", takes: (next) => NUMBER_PARTS[next] === true };
  if (/['"`[]/.test(character)) return { kind: "opening" };
  if (character === "?") return { kind: "variable", takes: (next) => next >= 0x30 && next <= 0x39 };
  if (/[:@$#]/.test(character)) return { kind: "variable", takes: isWordPart };
  if (character === ";") return { kind: "semicolon" };
  return { kind: /[()]/.test(character) ? "parenthesis" : "other" };
});

/** Closing characters by their opening. A quote written twice inside a string ends one string and begins the next, which is as good. */
export const CLOSINGS: Readonly<Record<string, string>> = {
  "'": "'",
  '"': '"',
  "`": "`",
  "[": "]",
  "--": "\n",
  "/*": "*/",
};

const NEWLINE = 0x0a;
const ASTERISK = 0x2a;
const MINUS = 0x2d;
const SLASH = 0x2f;
const QUESTION_MARK = 0x3f;

/** Longest statement that is kept while its end has not arrived, in UTF-16 units. */
const CHARACTERS_MAX = 64 * 1024 * 1024;

/** Takes SQL text in pieces of any size and gives its statements as soon as their semicolon has arrived. */
export class StatementScanner {
  readonly #charactersMax: number;
  /** Beginning of the statement under way, as far as it was read before: to look at it again with each piece would take forever. */
  #kept: string[] = [];
  #keptLength = 0;
  /** Line on which `#kept` begins. */
  #keptLine = 1;
  /** Text from the statement under way on, or from behind `#kept`. */
  #text = "";
  /** UTF-16 units before `#text`. */
  #dropped = 0;
  /** Start of the token that is read next. */
  #position = 0;
  /** Ends the string, quoted name or comment under way. */
  #closing: string | undefined;
  #draft = new Draft();
  #line = 1;
  /** `#line` is the line of this position. */
  #linePosition = 0;

  /** @param text what is there already */
  constructor(text = "", charactersMax: number = CHARACTERS_MAX) {
    this.#text = text;
    this.#charactersMax = charactersMax;
  }

  /** Part of SQL that the next piece goes on with. */
  get open(): OpenPart {
    if (this.#closing === "*/") return "comment";
    if (this.#closing !== undefined && this.#closing !== "\n") return "string";
    if (this.#draft.isInTriggerBody) return "trigger";
    return this.#draft.start === undefined ? "nothing" : "statement";
  }

  /** Throws StatementTooLongError when a statement does not end. */
  push(chunk: string): StatementText[] {
    this.#text += chunk;
    const statements: StatementText[] = [];
    for (let next = this.next(false); next !== undefined; next = this.next(false)) statements.push(next);
    this.#dropConsumed();
    return statements;
  }

  /** Gives the statement behind the last semicolon, and what it leaves open. The scanner is empty afterwards. */
  finish(): { readonly last: StatementText | undefined; readonly open: Exclude<OpenPart, "statement"> } {
    this.next(true);
    const { open } = this;
    const last = this.rest();
    this.clear();
    return { last, open: open === "statement" ? "nothing" : open };
  }

  /** Forgets the statement under way. */
  clear(): void {
    this.#takeKept();
    this.#dropTo(this.#text.length);
    this.#closing = undefined;
    this.#draft = new Draft();
  }

  /**
   * The next statement that ends with a semicolon; looks at nothing behind it.
   *
   * @param isFinal no more text comes
   */
  next(isFinal: boolean): StatementText | undefined {
    while (this.#position < this.#text.length) {
      if (this.#closing !== undefined) {
        if (!this.#skipTo(this.#closing)) break;
        continue;
      }
      const from = this.#position;
      const [kind, end] = tokenAt(this.#text, from);
      if (end === this.#text.length && !isFinal && GROWING.has(kind)) break;
      this.#position = end;
      if (kind === "gap" || this.#draft.passesOver(kind)) continue;
      const token = this.#text.slice(from, end);
      if (kind === "opening") {
        this.#closing = CLOSINGS[token];
        if (token === "--" || token === "/*") continue;
      }
      if (kind === "semicolon" && this.#draft.isWhole) {
        const statement = this.#cut(from);
        if (statement !== undefined) return statement;
      } else {
        this.#draft.take(kind, token, from);
      }
    }
    return undefined;
  }

  /** The text behind the last semicolon. */
  rest(): StatementText | undefined {
    this.#position = this.#text.length;
    return this.#cut(this.#position);
  }

  /** @returns whether the end of the string or comment is there */
  #skipTo(closing: string): boolean {
    const end = this.#text.indexOf(closing, this.#position);
    if (end < 0) {
      this.#position = Math.max(this.#position, this.#text.length - closing.length + 1);
      return false;
    }
    this.#position = end + closing.length;
    this.#closing = undefined;
    return true;
  }

  /** Undefined when there were only semicolons and comments. */
  #cut(end: number): StatementText | undefined {
    const draft = this.#draft;
    this.#draft = new Draft();
    if (draft.start === undefined) return undefined;
    this.#countLinesTo(draft.start);
    const line = this.#keptLength === 0 ? this.#line : this.#keptLine;
    const { kind, keyword, parameterCount } = draft;
    const text = (this.#takeKept() + this.#text.slice(draft.start, end)).trimEnd();
    return { text, kind, keyword, parameterCount, line, end: this.#dropped + this.#position };
  }

  #takeKept(): string {
    const text = this.#kept.join("");
    this.#kept = [];
    this.#keptLength = 0;
    return text;
  }

  #countLinesTo(position: number): void {
    for (; this.#linePosition < position; this.#linePosition += 1) {
      if (this.#text.charCodeAt(this.#linePosition) === NEWLINE) this.#line += 1;
    }
  }

  #dropConsumed(): void {
    const { start } = this.#draft;
    if (start !== undefined) this.#keepFrom(start);
    this.#dropTo(this.#position);
    if (this.#keptLength + this.#text.length <= this.#charactersMax) return;
    throw new StatementTooLongError(
      `Cannot read the statement at line ${this.#keptLine}: it is longer than ${this.#charactersMax} characters`,
    );
  }

  #keepFrom(start: number): void {
    this.#countLinesTo(start);
    if (this.#keptLength === 0) this.#keptLine = this.#line;
    const chunk = this.#text.slice(start, this.#position);
    this.#kept.push(chunk);
    this.#keptLength += chunk.length;
    this.#draft.start = 0;
  }

  #dropTo(position: number): void {
    this.#countLinesTo(position);
    this.#text = this.#text.slice(position);
    this.#dropped += position;
    this.#position = Math.max(0, this.#position - position);
    this.#linePosition = 0;
  }
}

/** The statements of a text, in order; empty ones are left out. Nothing is looked at before it is asked for. */
export function* statementsOf(sql: string): Generator<StatementText, undefined> {
  const scanner = new StatementScanner(sql);
  for (let next = scanner.next(true); next !== undefined; next = scanner.next(true)) yield next;
  const last = scanner.rest();
  if (last !== undefined) yield last;
}

/** The first token in capitals; empty for a text without a statement. Looks at nothing behind it, however long the text is. */
export function keywordOf(sql: string): string {
  for (let position = 0; position < sql.length;) {
    const [kind, end] = tokenAt(sql, position);
    const token = sql.slice(position, end);
    if (token === "--" || token === "/*") {
      const found = sql.indexOf(CLOSINGS[token]!, end);
      position = found < 0 ? sql.length : found + CLOSINGS[token]!.length;
    } else if (kind === "gap" || kind === "semicolon") position = end;
    else return token.toUpperCase();
  }
  return "";
}

/** Whether one of the functions is called: their names, in small letters. Texts and comments that look like a call are none. */
export function callsOneOf(functions: ReadonlySet<string>, sql: string): boolean {
  let name = "";
  return someToken(sql, (token, kind) => {
    if (token === "(" && functions.has(name.toLowerCase())) return true;
    name = kind === "word" || kind === "name" ? token : "";
    return false;
  });
}

/**
 * Whether a token is what `isWanted` looks for; nothing behind it is read. Blanks and comments are none, and what stands in quotes is
 * one: a `name`, or a `text`, both without their quotes.
 */
export function someToken(
  sql: string,
  isWanted: (token: string, kind: TokenKind | "name" | "text") => boolean,
): boolean {
  for (let position = 0; position < sql.length;) {
    const [kind, end] = tokenAt(sql, position);
    const token = sql.slice(position, end);
    position = end;
    if (kind === "gap") continue;
    if (kind !== "opening") {
      if (isWanted(token, kind)) return true;
      continue;
    }
    const closing = CLOSINGS[token]!;
    const found = sql.indexOf(closing, end);
    position = found < 0 ? sql.length : found + closing.length;
    const isComment = token.length > 1;
    if (!isComment && isWanted(sql.slice(end, found), token === "'" ? "text" : "name")) return true;
  }
  return false;
}

/** One look at each character: texts of many MiB are cut on the thread that sends heartbeats. */
function tokenAt(text: string, start: number): readonly [TokenKind, number] {
  const code = text.charCodeAt(start);
  const { kind, takes } = STARTS[code] ?? (isSpace(code) ? GAP : WORD);
  let end = start + 1;
  if (takes === undefined) {
    const isComment = code === MINUS && text.charCodeAt(end) === MINUS ||
      code === SLASH && text.charCodeAt(end) === ASTERISK;
    return isComment ? ["opening", end + 1] : [kind, end];
  }
  while (end < text.length && takes(text.charCodeAt(end))) end += 1;
  // Such as the "$" of a text that is no SQL.
  const isAlone = kind === "variable" && end === start + 1 && code !== QUESTION_MARK;
  return [isAlone ? "other" : kind, end];
}

const MAIN_WORDS: ReadonlySet<string> = new Set([
  "SELECT",
  "VALUES",
  "INSERT",
  "REPLACE",
  "UPDATE",
  "DELETE",
]);
/** Words that decide what a statement is stand at its beginning. */
const WORDS_KEPT = 8;

/** Facts about a statement, gathered while its tokens pass by. */
class Draft {
  /** Position of its first token; undefined while there are only comments. */
  start: number | undefined;
  keyword = "";
  parameterCount = 0;
  readonly #words: string[] = [];
  /** In a statement that begins with WITH, the first word outside of parentheses that can follow the tables. */
  #mainWord: string | undefined;
  #depth = 0;
  #isTrigger = false;
  #hasBody = false;
  #last = "";
  #beforeLast = "";
  #names: Set<string> | undefined;

  get isInTriggerBody(): boolean {
    return this.#hasBody && !(this.#last === "END" && this.#beforeLast === ";");
  }

  /** A trigger has semicolons inside; it ends with `; END ;`, which a CASE … END inside cannot look like. */
  get isWhole(): boolean {
    return !this.isInTriggerBody;
  }

  get kind(): StatementKind {
    return kindOf(this.keyword, this.#words, this.#mainWord);
  }

  /** Most tokens of a long statement, and the semicolons before it. */
  passesOver(kind: TokenKind): boolean {
    return this.start === undefined ? kind === "semicolon" : kind === "other" && !this.#isTrigger;
  }

  take(kind: TokenKind, text: string, position: number): void {
    const word = kind === "word" && this.#mayMatter(text) ? text.toUpperCase() : text;
    if (this.start === undefined) {
      this.start = position;
      if (kind === "word") this.keyword = word;
    }
    if (kind === "word") this.#takeWord(word);
    else if (kind === "variable") this.#number(text);
    else if (kind === "parenthesis") this.#depth += text === "(" ? 1 : -1;
    this.#beforeLast = this.#last;
    this.#last = word;
  }

  /** Behind the first words only `MAIN_WORDS` and END do. */
  #mayMatter({ length }: string): boolean {
    return this.#words.length < WORDS_KEPT || (length >= 3 && length <= 7);
  }

  #takeWord(word: string): void {
    if (this.#words.length < WORDS_KEPT) {
      this.#words.push(word);
      this.#isTrigger ||= word === "TRIGGER" && TRIGGER_HEAD.test(this.#words.join(" "));
    }
    this.#hasBody ||= this.#isTrigger && word === "BEGIN";
    if (this.#depth === 0 && MAIN_WORDS.has(word)) this.#mainWord ??= word;
  }

  /** The numbering of https://www.sqlite.org/lang_expr.html#varparam. */
  #number(text: string): void {
    // SQLite refuses the statement.
    if (this.parameterCount > LIMITS.parametersPerStatementMax) return;
    if (text === "?") {
      this.parameterCount += 1;
    } else if (text.startsWith("?")) {
      this.parameterCount = Math.max(this.parameterCount, Number(text.slice(1)));
    } else if (this.#names?.has(text) !== true) {
      this.parameterCount += 1;
      this.#names = (this.#names ?? new Set()).add(text);
    }
  }
}

const TRIGGER_HEAD = /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP(ORARY)? )?TRIGGER$/;

function kindOf(keyword: string, words: readonly string[], mainWord: string | undefined): StatementKind {
  switch (keyword) {
    case "SELECT":
    case "VALUES":
    case "EXPLAIN":
    // SQLite tells the PRAGMAs that write from the others.
    case "PRAGMA":
      return "read";
    case "WITH":
      return mainWord === "SELECT" || mainWord === "VALUES" ? "read" : "write";
    case "CALL":
      return "call";
    case "BEGIN":
      if (words[1] === "IMMEDIATE" || words[1] === "EXCLUSIVE") return "begin_immediate";
      return words[words[1] === "TRANSACTION" ? 2 : 1] === "READONLY" ? "begin_read_only" : "begin";
    case "COMMIT":
    case "END":
      return "commit";
    case "ROLLBACK":
      return words.includes("TO") ? "savepoint" : "rollback";
    case "SAVEPOINT":
    case "RELEASE":
      return "savepoint";
    default:
      return "write";
  }
}
