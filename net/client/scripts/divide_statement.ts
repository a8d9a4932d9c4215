/** Splits a statement that is too large for one request. */
import { requestBytesOf } from "./script_statement.ts";
import type { SqlParameter, SqlStatement } from "../values/row_types.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { CLOSINGS } from "../../../core/sql_text/sql_tokens.ts";

/**
 * The maximum size of one part of a split statement. It is half the statement size limit, which leaves space
 * for the SQL before and after the rows.
 */
export const PART_BYTES_MAX: number = LIMITS.statementBytesMax / 2;
/** Literals of at least this length are sent as parameters instead of as SQL text. */
const LITERAL_CHARACTERS_MIN = 1024;

/** The reason why a node rejects a statement that could not be split. */
export const TOO_LONG: string = `it is longer than ${LIMITS.statementBytesMax} bytes, and only an INSERT ` +
  "with plain VALUES is split automatically; split it into shorter statements";

export function isTooLong({ text }: { readonly text: string }): boolean {
  return requestBytesOf({ sql: text }) > LIMITS.statementBytesMax;
}

/** A part of a statement, with the values of its parameters. */
interface Part {
  readonly text: string;
  readonly params: readonly SqlParameter[];
  readonly bytes: number;
}

/**
 * Converts long strings and blobs to parameters, and splits a multi-row INSERT into statements of about
 * `bytesMax` each. A row is never split. Trailing clauses (ON CONFLICT, RETURNING) are repeated in each
 * statement.
 */
export function divideStatement(sql: string, bytesMax: number): SqlStatement[] {
  const isInsert = /^(?:INSERT|REPLACE|WITH)\b/i.test(sql);
  const { head, laterHead = head, rows, tail } = (isInsert ? partsOf(sql, true) : undefined) ??
    partsOf(sql, false) as Parts;
  if (rows.length === 0) return [{ sql: head.text, params: head.params }];
  const statements: SqlStatement[] = [];
  let group: Part[] = [];
  let bytes = 0;
  const flush = () => {
    if (group.length === 0) return;
    const start = statements.length === 0 ? head : laterHead;
    statements.push({
      sql: start.text + group.map(({ text }) => text).join(",") + tail.text,
      params: [start, ...group, tail].flatMap(({ params }) => params),
    });
    group = [];
    bytes = 0;
  };
  for (const row of rows) {
    if (bytes + row.bytes > bytesMax) flush();
    group.push(row);
    bytes += row.bytes;
  }
  flush();
  return statements;
}

/** Splits SQL from left to right into a head (through VALUES), parenthesized rows, and a tail. */
class PartBuilder {
  readonly #sql: string;
  #text: string[] = [];
  #params: SqlParameter[] = [];
  /** The offset of the first character that has not been consumed. */
  #from = 0;

  constructor(sql: string) {
    this.#sql = sql;
  }

  replace(start: number, end: number, value: SqlParameter): void {
    this.#text.push(this.#sql.slice(this.#from, start), "?");
    this.#params.push(value);
    this.#from = end;
  }

  /** Ends the current part at `end` and starts the next. */
  cut(end: number): Part {
    this.#text.push(this.#sql.slice(this.#from, end));
    const [sql, params] = [this.#text.join(""), this.#params];
    [this.#text, this.#params, this.#from] = [[], [], end];
    return { text: sql, params, bytes: requestBytesOf({ sql, params }) };
  }

  /** Discards the text up to `position`. */
  skipTo(position: number): void {
    this.#from = position;
  }
}

const NOTHING: Part = { text: "", params: [], bytes: 0 };

/** Matches the tokens that determine row boundaries: quotes, comments, parentheses, commas and words. */
const TOKEN = /'|"|`|\[|--|\/\*|[(),]|[A-Za-z_][\w$]*/g;

interface Parts {
  readonly head: Part;
  /** The head of all statements but the first, which must not repeat a `SELECT … UNION ALL`. */
  readonly laterHead?: Part | undefined;
  readonly rows: readonly Part[];
  readonly tail: Part;
}

/**
 * Splits a statement into parts. Returns undefined if the rows cannot be separated. It also returns undefined
 * if a row contains a subquery, which could see rows from an earlier part.
 */
function partsOf(sql: string, hasRows: boolean): Parts | undefined {
  const builder = new PartBuilder(sql);
  const takesParameters = !/^(?:CREATE|PRAGMA)\b/i.test(sql);
  const rows: Part[] = [];
  let head: Part | undefined;
  let beforeSelect: Part | undefined;
  let [depth, isAtRow, lastWord] = [0, false, ""];
  const token = new RegExp(TOKEN);
  for (let found = token.exec(sql); found !== null; found = token.exec(sql)) {
    const [[chunk], at] = [found, found.index];
    const closing = CLOSINGS[chunk];
    if (closing !== undefined) {
      token.lastIndex = chunk === "'" ? endOfText(sql, at) : endOf(sql, closing, token.lastIndex);
      if (chunk === "'" && takesParameters) takeLiteral(builder, sql, at, token.lastIndex);
    } else if (chunk === "(") {
      if (depth === 0 && isAtRow && head === undefined) head = builder.cut(at);
      else if (depth === 0 && isAtRow) builder.skipTo(at);
      depth++;
    } else if (chunk === ")") {
      depth--;
      if (depth === 0 && isAtRow) rows.push(builder.cut(at + 1));
    } else if (isAtRow && /^select$/i.test(chunk)) return undefined;
    else if (depth === 0 && chunk !== ",") {
      if (isAtRow && !/^(?:on|returning)$/i.test(chunk)) return undefined;
      if (isAtRow) break;
      if (hasRows && /^select$/i.test(chunk)) beforeSelect ??= builder.cut(at);
      isAtRow = hasRows && /^values$/i.test(chunk);
      // Every compound operator but UNION ALL compares the rows with each other.
      if (isAtRow && beforeSelect !== undefined && !/^all$/i.test(lastWord)) return undefined;
      lastWord = chunk;
    }
  }
  const rest = builder.cut(sql.length);
  const [start, tail] = head === undefined ? [rest, NOTHING] : [head, rest];
  if (beforeSelect === undefined) return { head: start, rows, tail };
  const laterHead = joined(beforeSelect, { ...NOTHING, text: "VALUES " });
  return { head: joined(beforeSelect, start), laterHead, rows, tail };
}

function joined(a: Part, b: Part): Part {
  return { text: a.text + b.text, params: [...a.params, ...b.params], bytes: a.bytes + b.bytes };
}

/** Returns the offset after a string's closing quote. A doubled quote does not close the string. */
function endOfText(sql: string, start: number): number {
  for (let at = start + 1;;) {
    const quote = sql.indexOf("'", at);
    if (quote < 0) return sql.length;
    if (sql[quote + 1] !== "'") return quote + 1;
    at = quote + 2;
  }
}

function endOf(sql: string, closing: string, from: number): number {
  const found = sql.indexOf(closing, from);
  return found < 0 ? sql.length : found + closing.length;
}

function takeLiteral(builder: PartBuilder, sql: string, start: number, end: number): void {
  if (end - start < LITERAL_CHARACTERS_MIN) return;
  const isBlob = /^x$/i.test(sql[start - 1] ?? "") && !/[\w$]/.test(sql[start - 2] ?? " ");
  const content = sql.slice(start + 1, end - 1);
  if (!isBlob) return builder.replace(start, end, content.replaceAll("''", "'"));
  // An invalid blob literal is left in place for SQLite to reject.
  if (content.length % 2 === 0 && !/[^0-9a-f]/i.test(content)) {
    builder.replace(start - 1, end, Uint8Array.fromHex(content));
  }
}
