import { LIMITS } from "../../../../../core/base/limits.ts";
import { syntaxFailure, tooLong } from "../../failure.ts";
import { type MysqlToken, type MysqlTokens, NOTHING_INSIDE } from "../mysql_tokens.ts";
import { mayBeDateTime } from "../stored_date_times.ts";

export type Token = MysqlToken;

/** One statement of a client's text. A parenthesis is one token, so what is in a list is not nested in anything. */
export interface Statement {
  readonly tokens: readonly Token[];
  /** A `?` stands for a value that the client will send. */
  readonly isPrepared: boolean;
  /** How many there are. */
  readonly parameterCount: number;
  /** It has a text that is a day or a moment, or a parameter, which may be one. */
  readonly hasDateTimes: boolean;
  /** What the client wrote from one token to another. */
  textOf(start: number, end: number): string;
}

/** SQLite would read a parameter or a quoted name where MySQL has no such thing. */
const REJECTED_SYMBOLS: ReadonlySet<string> = new Set(["`", "[", "]", ":", "\\", "\0"]);
/** TRIGGER is among the first words: `CREATE DEFINER=a@b TRIGGER`. */
const HEAD_LENGTH = 8;

/**
 * The next statement, up to its semicolon.
 *
 * @param isPrepared a `?` stands for a value that the client will send
 * @throws MysqlFailure for signs that could mean another thing to SQLite, and for parentheses that do not fit
 */
export function readStatement(source: MysqlTokens, isPrepared: boolean): Statement {
  const tokens: Token[] = [];
  const open: { readonly group: { -readonly [Key in keyof Token]: Token[Key] }; readonly list: Token[] }[] =
    [];
  let list = tokens;
  let count = 0;
  let parameterCount = 0;
  let hasDateTimes = false;
  let isTrigger = false;
  for (let token = source.next(); token !== undefined; token = source.next()) {
    const { word, kind } = token;
    if (word === ";" && !(isTrigger && !isEndOfBody(tokens))) break;
    // Texts are read on the thread that sends heartbeats, as the values of other requests are.
    if (++count > LIMITS.requestValuesMax || open.length > LIMITS.parserDepthMax) throw tooLong();
    if (kind === "word") {
      isTrigger ||= word === "BEGIN" && tokens[0]?.word === "CREATE" &&
        tokens.slice(0, HEAD_LENGTH).some((each) => each.word === "TRIGGER");
    } else if (kind === "symbol") {
      if (word === "(") {
        const group = { ...token, kind: "group" as const, word: "", inner: [] };
        list.push(group);
        open.push({ group, list });
        list = group.inner;
        continue;
      }
      if (word === ")") {
        const closed = open.pop();
        if (closed === undefined) throw syntaxFailure('The text has a ")" that closes nothing');
        closed.group.end = token.end;
        list = closed.list;
        continue;
      }
      if (REJECTED_SYMBOLS.has(word) || (word === "?" && !isPrepared)) {
        throw syntaxFailure(`The text has a "${word}" outside of a string`);
      }
      if (word === "?") {
        list.push({ ...token, kind: "parameter", text: String(parameterCount++), word: "" });
        continue;
      }
    } else if (kind === "string") hasDateTimes ||= mayBeDateTime(token.text);
    // `t.order` is a column, whatever its name means elsewhere.
    list.push(kind === "word" && list.at(-1)?.word === "." ? { ...token, word: "" } : token);
  }
  if (open.length > 0) throw syntaxFailure('The text has a "(" that is not closed');
  const textOf = (start: number, end: number): string => source.textOf(start, end);
  hasDateTimes ||= parameterCount > 0;
  return { tokens, isPrepared, parameterCount, hasDateTimes, textOf };
}

/** The statements in a trigger end with semicolons, too; the trigger ends with `; END`. */
function isEndOfBody(tokens: readonly Token[]): boolean {
  return tokens.at(-1)?.word === "END" && tokens.at(-2)?.word === ";";
}

/** A token that the client did not write. */
export function made(kind: "sqlite" | "word" | "symbol", text: string, gap = " "): Token {
  const word = kind === "word" ? text.toUpperCase() : kind === "symbol" ? text : "";
  return { kind, text, word, gap, start: 0, end: 0, inner: NOTHING_INSIDE };
}

/** Tokens in parentheses. */
export function grouped(inner: readonly Token[], gap = ""): Token {
  const [start, end] = [inner[0]?.start ?? 0, inner.at(-1)?.end ?? 0];
  return { kind: "group", text: "(", word: "", gap, start, end, inner };
}

/** A call of a function. */
export function called(name: string, ...values: readonly (readonly Token[])[]): readonly Token[] {
  const inner = values.flatMap((value, at) => at === 0 ? value : [made("symbol", ",", ""), ...value]);
  return [made("word", name), grouped(inner)];
}
