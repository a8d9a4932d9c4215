import { LIMITS } from "../base/limits.ts";
import { parseControl } from "./control.ts";
import {
  CLOSINGS,
  isNonAsciiSpace,
  startOfStatement,
  tokenAt,
  type TokenKind,
  tokensOf,
  unquote,
  withoutTrailingSpace,
} from "./sql_tokens.ts";
import type { StatementOptions } from "./statement_options.ts";

/**
 * Splits SQL text into statements. The scanner determines only where each statement ends, its type and its
 * parameter count. SQLite still compiles every statement and rejects writes in a query. A scanner bug can
 * therefore produce a worse error message, but never a wrong result.
 */

/**
 * The type of a statement.
 *
 * - `read`: a query, unless SQLite reports that it writes.
 * - `call`: `CALL module.procedure(…)`. Only the module knows whether it writes.
 * - `write`: any statement not listed here. It may also return rows.
 * - `begin`: starts a deferred transaction.
 * - `begin_immediate`: takes the write lock immediately.
 * - `begin_read_only`: sent by libSQL clients; never takes the write lock.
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
  /** The statement, without leading comments or the trailing semicolon. */
  readonly text: string;
  /** Protocols and sessions set these. The scanner never does. */
  readonly options?: StatementOptions | undefined;
  readonly kind: StatementKind;
  /** The first word in uppercase, such as `INSERT`. Empty if there is none, and for invalid transaction control. */
  readonly keyword: string;
  /** The highest parameter number, since values are bound by position. */
  readonly parameterCount: number;
  /** The 1-based line on which the statement starts. */
  readonly line: number;
  /** The offset just after the statement's semicolon, in UTF-16 code units from the start of the input. */
  readonly end: number;
}

/** The first words of the writes that set `changes()`. */
export const COUNTS_CHANGES: RegExp = /^(?:INSERT|UPDATE|DELETE|REPLACE|WITH)$/;

/** The SQL construct that is still unterminated at the end of the input. */
export type OpenPart = "nothing" | "statement" | "string" | "comment" | "trigger";

export class StatementTooLongError extends Error {
  override readonly name = "StatementTooLongError";
}

/**
 * Matches whole tokens that are not parameters, comments or semicolons. In an INSERT, no other token matters. The counts
 * bound the pattern's stack and its backtracking.
 */
const VALUES = /(?:[^'"`[;?:@$#/,)-]{0,64}(?:'[^']*'|[,)])){1,1000}/y;
/** Token kinds that the next chunk could extend. For example, "-" could become the start of a comment. */
const GROWING: ReadonlySet<TokenKind> = new Set(["word", "variable", "other"]);

/** The maximum length of an unterminated statement, in UTF-16 code units. */
const CHARACTERS_MAX = 64 * 1024 * 1024;

/** Accepts SQL text in chunks of any size and returns each statement as soon as its semicolon arrives. */
export class StatementScanner {
  readonly #charactersMax: number;
  /**
   * The chunks of the current statement that were already scanned. They are stored separately because joining
   * them on every push would take quadratic time.
   */
  #kept: string[] = [];
  #keptLength = 0;
  /** The line on which `#kept` starts. */
  #keptLine = 1;
  /** The buffered input that has been neither dropped nor moved to `#kept`. */
  #text = "";
  /** The number of UTF-16 code units of input before `#text`. */
  #dropped = 0;
  /** The offset of the next token in `#text`. */
  #position = 0;
  /** The delimiter that will close the current string, quoted name or comment. */
  #closing: string | undefined;
  #draft = new Draft();
  #line = 1;
  /** The offset in `#text` up to which line breaks have been counted in `#line`. */
  #linePosition = 0;

  /** @param text the initial input */
  constructor(text = "", charactersMax: number = CHARACTERS_MAX) {
    this.#text = text;
    this.#charactersMax = charactersMax;
  }

  /** The unterminated construct that the next chunk will continue. */
  get open(): OpenPart {
    if (this.#closing === "*/") return "comment";
    if (this.#closing !== undefined && this.#closing !== "\n") return "string";
    if (this.#draft.isInTriggerBody) return "trigger";
    return this.#draft.start === undefined ? "nothing" : "statement";
  }

  /**
   * Returns the statements that this chunk completes. Throws StatementTooLongError if an unterminated
   * statement exceeds the length limit.
   */
  push(chunk: string): StatementText[] {
    this.#text += chunk;
    const statements: StatementText[] = [];
    for (let next = this.next(false); next !== undefined; next = this.next(false)) statements.push(next);
    this.#dropConsumed();
    return statements;
  }

  /**
   * Ends the input and resets the scanner. Returns the statement after the last semicolon, if any. Also
   * reports any unterminated construct, such as a string.
   */
  finish(): { readonly last: StatementText | undefined; readonly open: Exclude<OpenPart, "statement"> } {
    this.next(true);
    const { open } = this;
    const last = this.rest();
    this.clear();
    return { last, open: open === "statement" ? "nothing" : open };
  }

  /** Discards the current statement. */
  clear(): void {
    this.#takeKept();
    this.#dropTo(this.#text.length);
    this.#closing = undefined;
    this.#draft = new Draft();
  }

  /**
   * Returns the next statement that ends with a semicolon, without scanning past it.
   *
   * @param isFinal whether the input is complete
   */
  next(isFinal: boolean): StatementText | undefined {
    while (this.#position < this.#text.length) {
      if (this.#closing !== undefined) {
        if (!this.#skipTo(this.#closing)) break;
        continue;
      }
      if (this.#draft.firstWord === "INSERT" && this.#skipValues()) continue;
      const from = this.#position;
      if (this.#draft.start === undefined && isNonAsciiSpace(this.#text, from)) {
        this.#position += 1;
        continue;
      }
      const [kind, end] = tokenAt(this.#text, from);
      if (end === this.#text.length && !isFinal && GROWING.has(kind)) break;
      this.#position = end;
      if (kind === "gap" || this.#draft.canSkip(kind)) continue;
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

  /** Returns the statement after the last semicolon. */
  rest(): StatementText | undefined {
    this.#position = this.#text.length;
    return this.#cut(this.#position);
  }

  /** @returns whether there were any */
  #skipValues(): boolean {
    VALUES.lastIndex = this.#position;
    if (!VALUES.test(this.#text)) return false;
    this.#position = VALUES.lastIndex;
    return true;
  }

  /** @returns whether the closing delimiter was found */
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

  /** Ends the current statement. Returns undefined if it had only semicolons and comments. */
  #cut(end: number): StatementText | undefined {
    const draft = this.#draft;
    this.#draft = new Draft();
    if (draft.start === undefined) return undefined;
    this.#countLinesTo(draft.start);
    const line = this.#keptLength === 0 ? this.#line : this.#keptLine;
    const { parameterCount } = draft;
    const text = withoutTrailingSpace(this.#takeKept() + this.#text.slice(draft.start, end));
    const kind = kindOf(draft, text);
    const keyword = kind === undefined ? "" : draft.firstWord;
    return {
      text,
      kind: kind ?? "write",
      keyword,
      parameterCount,
      line,
      end: this.#dropped + this.#position,
    };
  }

  #takeKept(): string {
    const text = this.#kept.join("");
    this.#kept = [];
    this.#keptLength = 0;
    return text;
  }

  #countLinesTo(position: number): void {
    if (position <= this.#linePosition) return;
    const passed = this.#text.slice(this.#linePosition, position);
    for (let at = passed.indexOf("\n"); at >= 0; at = passed.indexOf("\n", at + 1)) this.#line += 1;
    this.#linePosition = position;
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

/** Lazily yields the nonempty statements in `sql`. */
export function* statementsOf(sql: string): Generator<StatementText, undefined> {
  const scanner = new StatementScanner(sql);
  for (let next = scanner.next(true); next !== undefined; next = scanner.next(true)) yield next;
  const last = scanner.rest();
  if (last !== undefined) yield last;
}

/** Returns the first token in uppercase, or "" if there is no statement. The rest of the text is not scanned. */
export function keywordOf(sql: string): string {
  // Each of a dump's many statements comes here several times.
  if (sql.startsWith("INSERT ")) return "INSERT";
  const start = startOfStatement(sql);
  return start < sql.length ? sql.slice(start, tokenAt(sql, start)[1]).toUpperCase() : "";
}

/**
 * Returns a test of whether SQL calls any of `functions`, whose names must be lowercase words. Strings and comments
 * are ignored.
 */
export function callsOneOf(...functions: readonly string[]): (sql: string) => boolean {
  const mention = new RegExp(functions.join("|"), "i");
  return (sql) => {
    if (!mention.test(sql)) return false;
    let name = "";
    for (const { text } of tokensOf(sql)) {
      if (text === "(" && functions.includes(unquote(name).toLowerCase())) return true;
      name = text.startsWith("'") ? "" : text;
    }
    return false;
  };
}

const MAIN_WORDS: ReadonlySet<string> = new Set([
  "SELECT",
  "VALUES",
  "INSERT",
  "REPLACE",
  "UPDATE",
  "DELETE",
]);
/** The number of leading words needed to classify a statement. */
const WORDS_KEPT = 8;

/** Collects information about a statement as its tokens are scanned. */
class Draft {
  /** The offset of the first token. Undefined while only comments have been seen. */
  start: number | undefined;
  firstWord = "";
  parameterCount = 0;
  readonly #words: string[] = [];
  /**
   * The first keyword from `MAIN_WORDS` that appears outside parentheses. It determines the type of a WITH
   * statement.
   */
  mainWord: string | undefined;
  #depth = 0;
  #isTrigger = false;
  #hasBody = false;
  #last = "";
  #beforeLast = "";
  #names: Set<string> | undefined;

  get isInTriggerBody(): boolean {
    return this.#hasBody && !(this.#last === "END" && this.#beforeLast === ";");
  }

  /**
   * Whether a semicolon would end the statement. A trigger body ends only at `; END ;`. A CASE … END
   * expression cannot produce that sequence.
   */
  get isWhole(): boolean {
    return !this.isInTriggerBody;
  }

  /**
   * Whether the scanner can skip a token. It skips leading semicolons and most of the tokens in a long
   * statement.
   */
  canSkip(kind: TokenKind): boolean {
    return this.start === undefined ? kind === "semicolon" : kind === "other" && !this.#isTrigger;
  }

  take(kind: TokenKind, text: string, position: number): void {
    const word = kind === "word" && this.#mayMatter(text) ? text.toUpperCase() : text;
    if (this.start === undefined) {
      this.start = position;
      if (kind === "word") this.firstWord = word;
    }
    if (kind === "word") this.#takeWord(word);
    else if (kind === "variable") this.#number(text);
    else if (kind === "parenthesis") this.#depth += text === "(" ? 1 : -1;
    this.#beforeLast = this.#last;
    this.#last = word;
  }

  /**
   * Whether a word could affect the statement's type. Only such words are converted to uppercase. After the
   * first few words, only `MAIN_WORDS` and END matter, so a length check rules out many words.
   */
  #mayMatter({ length }: string): boolean {
    return this.#words.length < WORDS_KEPT || (length >= 3 && length <= 7);
  }

  #takeWord(word: string): void {
    if (this.#words.length < WORDS_KEPT) {
      this.#words.push(word);
      this.#isTrigger ||= word === "TRIGGER" && TRIGGER_HEAD.test(this.#words.join(" "));
    }
    this.#hasBody ||= this.#isTrigger && word === "BEGIN";
    if (this.#depth === 0 && MAIN_WORDS.has(word)) this.mainWord ??= word;
  }

  /** Numbers a parameter as described in https://www.sqlite.org/lang_expr.html#varparam. */
  #number(text: string): void {
    // Stop counting, since SQLite will reject the statement anyway.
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

/** Returns undefined for invalid transaction control, which SQLite must receive and reject. */
function kindOf({ firstWord, mainWord }: Draft, text: string): StatementKind | undefined {
  switch (firstWord) {
    case "SELECT":
    case "VALUES":
    case "EXPLAIN":
    // Treat every PRAGMA as a read. SQLite itself detects the ones that write.
    case "PRAGMA":
      return "read";
    case "WITH":
      return mainWord === "SELECT" || mainWord === "VALUES" ? "read" : "write";
    case "CALL":
      return "call";
    case "BEGIN":
    case "COMMIT":
    case "END":
    case "ROLLBACK":
    case "SAVEPOINT":
    case "RELEASE":
      return parseControl(text)?.kind;
    default:
      return "write";
  }
}
