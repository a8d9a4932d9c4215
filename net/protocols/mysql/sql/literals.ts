/** Values and names in SQLite's quotes. What clients send is read as binary strings: one character for each byte. */
import { Buffer } from "node:buffer";

const HAS_HIGH_BYTES = /[\x80-\xff]/;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** @returns the text of a binary string; undefined where its bytes are not UTF-8 */
export function toText(binary: string): string | undefined {
  if (!HAS_HIGH_BYTES.test(binary)) return binary;
  try {
    return UTF8.decode(Buffer.from(binary, "latin1"));
  } catch {
    return undefined;
  }
}

/** The bytes of a text, one character for each. */
export function toBinary(text: string): string {
  return Buffer.from(text).toString("latin1");
}

/** A text. SQLite would end it at a NUL: a client's string with one in it is cast. */
export function quoted(value: string): string {
  if (value.includes("\0")) return `CAST(${blob(Buffer.from(value, "latin1"))} AS TEXT)`;
  return `'${value.replaceAll("'", "''")}'`;
}

/** The name of a table or a column. */
export function quotedName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Of a pattern: a name as a client writes it, with backticks or without. */
export const NAME = "(?:`(?:[^`]|``)+`|[\\w$\\x80-\\uffff]+)";

/** The name without its quotes. */
export function plainName(text: string): string {
  const [quote = ""] = text;
  if (quote !== "`" && quote !== "'") return text;
  return text.slice(1, -1).replaceAll(quote + quote, quote);
}

/** Of `@name`, in small letters; undefined for `@@name`, which is a setting. */
export function ownVariable(text: string): string | undefined {
  return text.startsWith("@@") ? undefined : plainName(text.slice(1)).toLowerCase();
}

/** The name in backticks, which both MySQL and SQLite read. */
export function inBackticks(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Words that can be names for MySQL, such as behind a point, and never are for SQLite. */
const RESERVED: ReadonlySet<string> = new Set(
  ("ADD ALL ALTER AND AS AUTOINCREMENT BETWEEN CASE CHECK COLLATE COMMIT CONSTRAINT CREATE DEFAULT DEFERRABLE DELETE DISTINCT " +
    "DROP ELSE ESCAPE EXISTS FOREIGN FROM GROUP HAVING IN INDEX INSERT INTERSECT INTO IS ISNULL JOIN LIMIT NOT NOTHING NOTNULL " +
    "NULL ON OR ORDER PRIMARY REFERENCES RETURNING SELECT SET TABLE THEN TO TRANSACTION UNION UNIQUE UPDATE USING VALUES WHEN WHERE")
    .split(" "),
);

/** A name as a client wrote it, in backticks where SQLite would not take it for one. */
export function asName(text: string): string {
  return RESERVED.has(text.toUpperCase()) ? inBackticks(text) : text;
}

export function blob(bytes: Uint8Array): string {
  return `x'${bytes.toHex()}'`;
}
