import { isCall } from "../../core/base/call_statement.ts";
import { NodeError } from "../../core/base/errors.ts";

/** To look through a text takes a millisecond for so many characters; nobody reads a longer statement. */
const CHARACTERS_MAX = 256 * 1024;

/**
 * The error with the place in the text that was sent, so that an editor can mark it.
 *
 * @param statements those of the request; the error of a batch says which one failed
 */
export function withPlace(error: unknown, statements: readonly { readonly sql: string }[]): unknown {
  if (!(error instanceof NodeError) || error.code !== "sql_error") return error;
  const { sql_offset: offsetBytes, statement_index: index = 0 } = error.details;
  const sql = statements[index]?.sql;
  if (sql === undefined || sql.length > CHARACTERS_MAX) return error;
  // The place is in a statement of the procedure, which the message names.
  if (isCall(sql)) {
    const { sql_offset: _, ...details } = error.details;
    return new NodeError(error.code, error.message, details, { cause: error });
  }
  const offset = errorPlace(sql, error.message, offsetBytes);
  if (offset === undefined) return error;
  return new NodeError(error.code, error.message, { ...error.details, offset }, { cause: error });
}

/** Messages of SQLite that name a piece of the statement. */
const NAMED = [
  /near "([\s\S]+?)": syntax error/,
  /unrecognized token: "([\s\S]+?)"/,
  /no such (?:column|table|function|module|index|view|trigger|collation sequence): (?:[\w$]+\.)?([\w$]+)/,
  /ambiguous column name: (?:[\w$]+\.)?([\w$]+)/,
  /has no column named ([\w$]+)/,
  /(?:table|index|view|trigger) "?([\w$]+)"? already exists/,
  /wrong number of arguments to function ([\w$]+)/,
];

/**
 * Where in a statement an error of SQLite is, in characters as JavaScript counts them. SQLite may know the place; else it is where
 * the piece stands that the message names. Undefined when there is none, or several: a wrong one is worse than none. Pure.
 *
 * @param offsetBytes place in the UTF-8 text of the statement
 */
export function errorPlace(sql: string, message: string, offsetBytes?: number): number | undefined {
  if (offsetBytes !== undefined) return toCharacters(sql, offsetBytes);
  if (/incomplete input/.test(message)) return sql.trimEnd().length;
  for (const pattern of NAMED) {
    const chunk = pattern.exec(message)?.[1];
    if (chunk === undefined) continue;
    const places = findChunks(sql, chunk);
    return places.length === 1 ? places[0] : undefined;
  }
  return undefined;
}

function toCharacters(sql: string, offsetBytes: number): number {
  const bytes = new TextEncoder().encode(sql).subarray(0, offsetBytes);
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes).length;
}

/** Positions at which the piece stands as a whole word. */
function findChunks(sql: string, chunk: string): number[] {
  const places: number[] = [];
  const lower = sql.toLowerCase();
  const wanted = chunk.toLowerCase();
  const isWordEnd = (at: number) => !/[\w$]/.test(sql[at] ?? " ");
  for (let at = lower.indexOf(wanted); at >= 0; at = lower.indexOf(wanted, at + 1)) {
    const startsWord = !/^[\w$]/.test(chunk) || isWordEnd(at - 1);
    const endsWord = !/[\w$]$/.test(chunk) || isWordEnd(at + chunk.length);
    if (startsWord && endsWord) places.push(at);
  }
  return places;
}
