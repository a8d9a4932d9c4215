import { isCall } from "../../core/sql_text/call_statement.ts";
import { NodeError } from "../../core/base/errors.ts";

/**
 * If a statement is longer than this, its errors get no position. Searching a statement of this length takes
 * about a millisecond.
 */
const CHARACTERS_MAX = 256 * 1024;

/**
 * Adds the error's offset in the SQL text, so that an editor can highlight the error.
 * @param statements the request's statements. For a batch, the error's `statement_index` selects the
 * statement.
 */
export function withPlace(error: unknown, statements: readonly { readonly sql: string }[]): unknown {
  if (!(error instanceof NodeError) || error.code !== "sql_error") return error;
  const { sql_offset: offsetBytes, statement_index: index = 0 } = error.details;
  const sql = statements[index]?.sql;
  if (sql === undefined || sql.length > CHARACTERS_MAX) return error;
  // Drop the offset of a CALL error. That offset points into a statement inside the procedure, not into the
  // client's SQL.
  if (isCall(sql)) {
    const { sql_offset: _, ...details } = error.details;
    return new NodeError(error.code, error.message, details, { cause: error });
  }
  const offset = errorPlace(sql, error.message, offsetBytes);
  if (offset === undefined) return error;
  return new NodeError(error.code, error.message, { ...error.details, offset }, { cause: error });
}

/** SQLite error messages that quote part of the statement. */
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
 * Returns the position of a SQLite error in a statement, in UTF-16 code units. If SQLite gave no offset, this
 * function searches the statement for the text that the message quotes. The text must occur exactly once; if
 * it does not, the result is undefined rather than a guess.
 * @param offsetBytes the offset that SQLite reported, in UTF-8 bytes
 */
export function errorPlace(sql: string, message: string, offsetBytes?: number): number | undefined {
  if (offsetBytes !== undefined) return toCharacters(sql, offsetBytes);
  if (/incomplete input/.test(message)) return sql.trimEnd().length;
  for (const pattern of NAMED) {
    const chunk = pattern.exec(message)?.[1];
    if (chunk === undefined) continue;
    const places = findOccurrences(sql, chunk);
    return places.length === 1 ? places[0] : undefined;
  }
  return undefined;
}

function toCharacters(sql: string, offsetBytes: number): number {
  const bytes = new TextEncoder().encode(sql).subarray(0, offsetBytes);
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes).length;
}

/** Returns the positions at which `chunk` occurs as a whole word. */
function findOccurrences(sql: string, chunk: string): number[] {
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
