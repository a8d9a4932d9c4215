/**
 * A page of rows may hold a hundred texts of a megabyte. So SQLite cuts long values itself: a blob of more than `WHOLE_BYTES_MAX`
 * bytes in an answer is never a value of the table, but a header and the beginning of a longer value.
 */
import { type Cell, CutValue } from "../grid/cell.ts";
import type { SqlValue } from "../../client/mod.ts";

/** Longer blobs are cut. Not more than the header has. */
const WHOLE_BYTES_MAX = 64;
const TEXT_CHARACTERS_MAX = 400;
/** One character for the kind and the number of bytes. */
const HEADER_LENGTH = 80;

/** An expression that gives the value of `column`, which is quoted, or its beginning. */
export function cutColumn(column: string): string {
  const header = (kind: string) => `format('${kind}%0${HEADER_LENGTH - 1}d', octet_length(${column}))`;
  return `CASE typeof(${column}) ` +
    `WHEN 'text' THEN iif(octet_length(${column}) > ${TEXT_CHARACTERS_MAX}, ` +
    `CAST(${header("t")} || substr(${column}, 1, ${TEXT_CHARACTERS_MAX}) AS BLOB), ${column}) ` +
    `WHEN 'blob' THEN iif(octet_length(${column}) > ${WHOLE_BYTES_MAX}, ` +
    `CAST(${header("b")} || hex(substr(${column}, 1, ${WHOLE_BYTES_MAX})) AS BLOB), ${column}) ` +
    `ELSE ${column} END`;
}

/** What an answer has for such an expression. */
export function fromCutColumn(value: SqlValue): Cell {
  if (!(value instanceof Uint8Array) || value.length <= WHOLE_BYTES_MAX) return value;
  const text = new TextDecoder(encodingOf(value)).decode(value);
  const kind = text.startsWith("t") ? "text" : "blob";
  const byteCount = Number(text.slice(1, HEADER_LENGTH));
  const beginning = text.slice(HEADER_LENGTH);
  return new CutValue(kind, byteCount, kind === "text" ? beginning : fromHex(beginning), value);
}

/** CAST gives a text in the encoding of its database. */
function encodingOf(header: Uint8Array): string {
  if (header[0] === 0) return "utf-16be";
  return header[1] === 0 ? "utf-16le" : "utf-8";
}

export function fromHex(hex: string): Uint8Array {
  return Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
