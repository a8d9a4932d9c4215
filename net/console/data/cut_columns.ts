/**
 * Truncates long values within the SQL query, because a page of rows could otherwise hold hundreds of
 * megabytes. The query encodes a truncated value as a blob that contains a header followed by the start of
 * the value. If a returned blob is longer than `WHOLE_BYTES_MAX`, it is therefore a truncated value.
 */
import { type Cell, CutValue } from "../grid/cell.ts";
import type { SqlValue } from "../../client/mod.ts";

/**
 * Blobs longer than this are truncated. The limit must be less than `HEADER_LENGTH`, so that a truncated
 * value is always longer than an intact blob.
 */
const WHOLE_BYTES_MAX = 64;
const TEXT_CHARACTERS_MAX = 400;
/** The header holds one character for the type, followed by the zero-padded size in bytes. */
const HEADER_LENGTH = 80;

/** Returns a SQL expression for the column's value, truncated if it is long. `column` must already be quoted. */
export function cutColumn(column: string): string {
  const header = (kind: string) => `format('${kind}%0${HEADER_LENGTH - 1}d', octet_length(${column}))`;
  return `CASE typeof(${column}) ` +
    `WHEN 'text' THEN iif(octet_length(${column}) > ${TEXT_CHARACTERS_MAX}, ` +
    `CAST(${header("t")} || substr(${column}, 1, ${TEXT_CHARACTERS_MAX}) AS BLOB), ${column}) ` +
    `WHEN 'blob' THEN iif(octet_length(${column}) > ${WHOLE_BYTES_MAX}, ` +
    `CAST(${header("b")} || hex(substr(${column}, 1, ${WHOLE_BYTES_MAX})) AS BLOB), ${column}) ` +
    `ELSE ${column} END`;
}

/** Decodes the result of a `cutColumn` expression. */
export function fromCutColumn(value: SqlValue): Cell {
  if (!(value instanceof Uint8Array) || value.length <= WHOLE_BYTES_MAX) return value;
  const text = new TextDecoder(encodingOf(value)).decode(value);
  const kind = text.startsWith("t") ? "text" : "blob";
  const byteCount = Number(text.slice(1, HEADER_LENGTH));
  const beginning = text.slice(HEADER_LENGTH);
  return new CutValue(kind, byteCount, kind === "text" ? beginning : Uint8Array.fromHex(beginning), value);
}

/**
 * Detects the database's text encoding from the header's first character. This works because casting text to
 * a blob preserves its encoding.
 */
function encodingOf(header: Uint8Array): string {
  if (header[0] === 0) return "utf-16be";
  return header[1] === 0 ? "utf-16le" : "utf-8";
}
