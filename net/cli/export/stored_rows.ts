/** Reads a table's exact values. The driver alone would truncate text at NUL, and replace invalid characters. */
import { Buffer, isUtf8 } from "node:buffer";
import type { StatementSync } from "node:sqlite";
import type { SqlRowArray, SqlValue } from "../../client/mod.ts";
import { quoteName } from "../../common/value_text.ts";
import type { CopiedDatabase } from "./copied_database.ts";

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
/** A GLOB pattern for text with a character outside ASCII. */
const NON_ASCII = "'*[^' || char(1) || '-' || char(127) || ']*'";
/** Longer text is always read as bytes. */
const STRING_BYTES_MAX = 1024 * 1024;

/** These limit a page of `ordinaryRows` to about 32 MiB. */
const PAGE_VALUES = 1_024;
const PAGED_BYTES_MAX = 32 * 1024;

export interface Rowid {
  readonly name: string;
  /** Whether each row is to begin with its rowid. */
  readonly isDumped: boolean;
}

/**
 * Yields the rows in storage order, in chunks. Throws if not all of them can be read.
 *
 * @param columns quoted names
 * @param rowid undefined if the table has no rowid, or no name for it
 */
export function* storedRows(
  db: CopiedDatabase,
  table: string,
  columns: readonly string[],
  rowid: Rowid | undefined,
): Generator<StoredValue[][]> {
  // A table can be as wide as a result, so a random prefix, not another column, distinguishes text from blobs.
  const mark = `'${crypto.randomUUID()}'`;
  const [prefix, encoding] = db.all(
    `SELECT CAST(${mark} AS BLOB), encoding FROM pragma_encoding`,
  )[0] as unknown as [Uint8Array, string];
  const restore = (value: SqlValue): StoredValue =>
    value instanceof Uint8Array && prefix.every((byte, at) => value[at] === byte)
      ? new StoredText(toUtf8(value.subarray(prefix.length), encoding))
      : value;
  let count = encoding === "UTF-8" && rowid !== undefined
    ? yield* ordinaryRows(db, table, columns, rowid)
    : 0;
  const select = (list: string): Iterable<readonly SqlRowArray[]> =>
    db.query(`SELECT ${list} FROM ${quoteName(table)} NOT INDEXED LIMIT -1 OFFSET ${count}`).rows;
  // Searching for non-ASCII text is slow, so it starts only after the driver may have replaced a character.
  for (const isCareful of encoding === "UTF-8" ? [false, true] : [true]) {
    const results = columns.map((name) =>
      `iif(typeof(${name}) = 'text' AND (octet_length(${name}) > ${STRING_BYTES_MAX} OR ` +
      `instr(CAST(${name} AS BLOB), x'00')${isCareful ? ` OR ${name} GLOB ${NON_ASCII}` : ""}), ` +
      `CAST(${mark} || ${name} AS BLOB), ${name})`
    );
    const rowids = rowid?.isDumped ? Iterator.from(select(rowid.name)).flatMap((rows) => rows) : undefined;
    let isDone = true;
    for (const rows of select(results.join(", "))) {
      isDone = isCareful || !rows.some((row) => row.some(hasReplacement));
      if (!isDone) break;
      count += rows.length;
      yield rows.map((row) =>
        rowids === undefined ? row.map(restore) : [rowids.next().value![0]!, ...row.map(restore)]
      );
    }
    if (isDone) break;
  }
  // Deno's driver ends an iteration without an error if the query fails on a row.
  const total = Number(db.all(`SELECT count(*) FROM ${quoteName(table)}`)[0]?.[0]);
  if (count === total) return;
  throw new Error(
    `Cannot dump table ${table}: only ${count} of ${total} rows could be read; copy the database with walraft backup`,
  );
}

/**
 * Yields the rows up to the first page with a long value or with text that the driver would change, and returns their
 * number. The driver takes half the time for a whole result that it takes for an iteration.
 */
function* ordinaryRows(
  db: CopiedDatabase,
  table: string,
  columns: readonly string[],
  rowid: Rowid,
): Generator<StoredValue[][], number> {
  const results = columns.map((name) =>
    `iif(CASE typeof(${name}) WHEN 'blob' THEN length(${name}) > ${PAGED_BYTES_MAX} WHEN 'text' THEN ` +
    `octet_length(${name}) > ${PAGED_BYTES_MAX} OR instr(CAST(${name} AS BLOB), x'00') END, char(65533), ${name})`
  );
  const sql = `SELECT ${[rowid.name, ...results]} FROM ${quoteName(table)} NOT INDEXED ` +
    `WHERE ${rowid.name} >= ? ORDER BY ${rowid.name} LIMIT ${Math.ceil(PAGE_VALUES / columns.length)}`;
  let statement: StatementSync | undefined;
  for (let [count, from] = [0, -(2n ** 63n)];;) {
    let rows: SqlValue[][];
    try {
      rows = (statement ??= db.prepare(sql)).all(from) as unknown as SqlValue[][];
    } catch {
      // The result is too wide, `from` exceeds 64 bits, or the table is corrupt, which the caller reports.
      return count;
    }
    if (rows.length === 0 || rows.some((row) => row.some(hasReplacement))) return count;
    from = rows.at(-1)![0] as bigint + 1n;
    count += rows.length;
    yield rowid.isDumped ? rows : rows.map((row) => row.slice(1));
  }
}

const hasReplacement = (value: SqlValue): boolean => typeof value === "string" && value.includes("\ufffd");

/** A surrogate without its partner becomes three bytes, as in SQLite's `char()`. */
function toUtf8(bytes: Uint8Array, encoding: string): Uint8Array {
  if (encoding === "UTF-8") return bytes;
  const units = Buffer.from(bytes);
  const text = (encoding === "UTF-16be" ? units.swap16() : units).toString("utf16le");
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
