/** Reads a table's exact values, including text that no JavaScript string can hold. */
import { Buffer, isUtf8 } from "node:buffer";
import type { SqlValue } from "../../client/mod.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { FileSession } from "../engine/file_session.ts";
import { decodeText } from "../engine/row_collector.ts";

/** Text that may be invalid, or too long for a string. */
export class StoredText {
  readonly utf8: Uint8Array;

  constructor(utf8: Uint8Array) {
    this.utf8 = utf8;
  }

  /** Returns undefined if the text is not valid UTF-8. */
  decode(): string | undefined {
    return isUtf8(this.utf8) ? DECODER.decode(this.utf8) : undefined;
  }
}

export type StoredValue = SqlValue | StoredText;

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
/** Longer text is always read as bytes. */
const STRING_BYTES_MAX = 1024 * 1024;

/**
 * Yields the rows in storage order, in chunks.
 *
 * @param columns quoted names
 * @param rowid the name of the rowid, if each row is to begin with it
 */
export function* storedRows(
  db: FileSession,
  table: string,
  columns: readonly string[],
  rowid: string | undefined,
): Generator<StoredValue[][]> {
  const select = (list: readonly string[]): Generator<StoredValue[][]> =>
    db.queryWith(
      readText,
      `Cannot dump table ${table}`,
      `SELECT ${list} FROM ${quoteName(table)} NOT INDEXED`,
    ).rows;
  const encoding = String(db.all("PRAGMA encoding")[0]![0]);
  // A table can be as wide as a result, so its rowids need their own query.
  const rowids = rowid === undefined ? undefined : select([rowid]).flatMap((rows) => rows);
  for (const rows of encoding === "UTF-8" ? select(columns) : fromUtf16(select, columns, encoding)) {
    yield rowids === undefined ? rows : rows.map((row) => [...rowids.next().value!, ...row]);
  }
}

function readText(bytes: Buffer, start: number, end: number): string | StoredText {
  const text = end - start > STRING_BYTES_MAX ? undefined : decodeText(bytes, start, end);
  if (text !== undefined && !text.includes("\ufffd")) return text;
  return new StoredText(new Uint8Array(bytes.subarray(start, end)));
}

/** Reads text as blobs with a random prefix, because SQLite's conversion merges a lone surrogate with the next character. */
function* fromUtf16(
  select: (list: readonly string[]) => Iterable<StoredValue[][]>,
  columns: readonly string[],
  encoding: string,
): Generator<StoredValue[][]> {
  const mark = crypto.randomUUID();
  const ordered = (units: Buffer): Buffer => encoding === "UTF-16be" ? units.swap16() : units;
  const prefix = ordered(Buffer.from(mark, "utf16le"));
  const restore = (value: StoredValue): StoredValue =>
    value instanceof Uint8Array && prefix.every((byte, at) => value[at] === byte)
      ? new StoredText(toUtf8(ordered(Buffer.from(value.subarray(prefix.length))).toString("utf16le")))
      : value;
  const marked = columns.map((name) =>
    `iif(typeof(${name}) = 'text', CAST('${mark}' || ${name} AS BLOB), ${name})`
  );
  for (const rows of select(marked)) yield rows.map((row) => row.map(restore));
}

/** A surrogate without its partner becomes three bytes, as in SQLite's `char()`. */
function toUtf8(text: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  return Buffer.concat(
    text.split(/(\p{Cs})/u).map((part, at) => {
      const unit = part.charCodeAt(0);
      return at % 2 === 0
        ? Buffer.from(part)
        : Uint8Array.of(0xed, 0x80 | unit >> 6 & 0x3f, 0x80 | unit & 0x3f);
    }),
  );
}
