import { LIMITS } from "../../../../../core/base/limits.ts";
import { syntaxFailure, tooLong, unsupported } from "../../failure.ts";
import { isLiteralPart, LiteralRow } from "./literal_rows.ts";
import { type MysqlToken, type MysqlTokens, NOTHING_INSIDE } from "../mysql_tokens.ts";

export type Token = MysqlToken;

/** One statement of a client's query. Each parenthesized group is a single token that holds its contents. */
export interface Statement {
  readonly tokens: readonly Token[];
  /** Whether `?` placeholders are allowed. */
  readonly isPrepared: boolean;
  readonly parameterCount: number;
  /** The text of all optimizer hint comments. */
  readonly hints: string;
  /** Returns the client's original text between two offsets. */
  textOf(start: number, end: number): string;
}

/**
 * Symbols that are invalid in MySQL, and that SQLite could interpret as the start of a parameter or quoted
 * name.
 */
const REJECTED_SYMBOLS: ReadonlySet<string> = new Set(["`", "[", "]", ":", "\\", "\0"]);
/** The number of leading tokens to search for TRIGGER, as in `CREATE DEFINER=a@b TRIGGER`. */
const HEAD_LENGTH = 8;
/** The rows of an INSERT keep their tokens until it has this many, because that is faster for a short statement. */
const KEPT_TOKENS_MAX = 1_000;
const TAKES_HINTS: ReadonlySet<string> = new Set(["SELECT", "INSERT", "REPLACE", "UPDATE", "DELETE"]);

/**
 * Reads the next statement, up to its semicolon.
 * @param isPrepared whether `?` placeholders are allowed
 * @throws MysqlFailure for unbalanced parentheses, or symbols that SQLite could interpret differently
 */
export function readStatement(source: MysqlTokens, isPrepared: boolean): Statement {
  const tokens: Token[] = [];
  const open: { readonly group: { -readonly [Key in keyof Token]: Token[Key] }; readonly list: Token[] }[] =
    [];
  let list = tokens;
  let count = 0;
  let parameterCount = 0;
  let hints = "";
  /** The open blocks and CASE expressions in a trigger body. Semicolons inside them do not end the statement. */
  let blocks: string[] | undefined;
  let isInValues = false;
  /** Set inside a row that may become a `LiteralRow`. */
  let rowSource: MysqlTokens | undefined;
  for (let token = source.next(); token !== undefined; token = source.next()) {
    const { word, kind } = token;
    if (word === ";" && !blocks?.length) break;
    // Limit the statement's size, as for other requests, because parsing runs on the thread that sends
    // heartbeats.
    if (++count > LIMITS.requestValuesMax || open.length > LIMITS.parserDepthMax) throw tooLong();
    if (kind === "word") {
      if (tokens.length < HEAD_LENGTH && open.length === 0) rejectRoutine(tokens, word);
      if (open.length === 0) {
        isInValues = word === "VALUES" && /^(?:INSERT|REPLACE)$/.test(tokens[0]?.word ?? "");
      }
      if (TAKES_HINTS.has(word)) hints += source.hintsAfter(token);
      if (blocks !== undefined && open.length === 0) trackBlocks(blocks, word, tokens.at(-1)!.word);
      else if (word === "TRIGGER" && tokens[0]?.word === "CREATE" && tokens.length < HEAD_LENGTH) blocks = [];
    } else if (kind === "symbol") {
      if (word === "(") {
        const { text, gap, start, end } = token;
        const group = { kind: "group" as const, text, word: "", gap, start, end, inner: [] };
        rowSource = isInValues && open.length === 0 && count > KEPT_TOKENS_MAX ? source.copy() : undefined;
        const skipped = rowSource === undefined ? 0 : source.skipPlainRow();
        if (skipped > 0) {
          if ((count += skipped) > LIMITS.requestValuesMax) throw tooLong();
          list.push(new LiteralRow({ gap, start, end: source.position }, rowSource!));
          rowSource = undefined;
          continue;
        }
        list.push(group);
        open.push({ group, list });
        list = group.inner;
        continue;
      }
      if (word === ")") {
        const closed = open.pop();
        if (closed === undefined) throw syntaxFailure('The statement has an unmatched ")"');
        closed.group.end = token.end;
        if (rowSource !== undefined && list.every(isLiteralPart)) {
          tokens[tokens.length - 1] = new LiteralRow(closed.group, rowSource);
        }
        rowSource = undefined;
        list = closed.list;
        continue;
      }
      if (REJECTED_SYMBOLS.has(word) || (word === "?" && !isPrepared)) {
        throw syntaxFailure(`The statement has a "${word}" outside of a string`);
      }
      if (word === "?") {
        list.push({ ...token, kind: "parameter", text: String(parameterCount++), word: "" });
        continue;
      }
    }
    // A word after a dot, as in `t.order`, is never a keyword.
    list.push(kind === "word" && list.at(-1)?.word === "." ? { ...token, word: "" } : token);
  }
  if (open.length > 0) throw syntaxFailure('The statement has an unclosed "("');
  const textOf = (start: number, end: number): string => source.textOf(start, end);
  return { tokens, isPrepared, parameterCount, hints, textOf };
}

/** Rejects a stored routine before its body is read, which would cause a misleading syntax error. */
function rejectRoutine(head: readonly Token[], word: string): void {
  if (word !== "PROCEDURE" && word !== "FUNCTION" && word !== "EVENT") return;
  const before = head.map((token) => token.word || "_").join(" ");
  if (!/^(?:CREATE|ALTER|DROP)(?: OR REPLACE)?(?: DEFINER = \S+(?: _){0,2})?$/.test(before)) return;
  throw unsupported(`${head[0]!.word} ${word} (send its statements from the application)`);
}

/** Opens or closes a block. BEGIN and END can also be column names, and IF can also be a function. */
function trackBlocks(blocks: string[], word: string, before: string): void {
  if (before === "." || (before === "END" && (word === "IF" || word === "CASE"))) return;
  const isInCase = blocks.at(-1) === "CASE";
  const isStart = !isInCase && /^(?:ROW|;|BEGIN|THEN|ELSE)$/.test(before);
  const isFirst = blocks.length === 0 && !/^(?:SET|WHERE|AND|OR|,|=)$/.test(before);
  if (word === "CASE" || (word === "IF" && isStart) || (word === "BEGIN" && (isStart || isFirst))) {
    blocks.push(word);
  } else if (word === "END" && (isInCase || isStart)) blocks.pop();
}

/** Creates a synthetic token. */
export function made(kind: "sqlite" | "word" | "symbol", text: string, gap = " "): Token {
  const word = kind === "word" ? text.toUpperCase() : kind === "symbol" ? text : "";
  return { kind, text, word, gap, start: 0, end: 0, inner: NOTHING_INSIDE };
}

/** Wraps tokens in parentheses. */
export function grouped(inner: readonly Token[], gap = ""): Token {
  const [start, end] = [inner[0]?.start ?? 0, inner.at(-1)?.end ?? 0];
  return { kind: "group", text: "(", word: "", gap, start, end, inner };
}
