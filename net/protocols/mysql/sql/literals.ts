/**
 * Quoting of values and names for SQLite. Client input is handled as binary strings, with one character per
 * byte.
 */
import { Buffer } from "node:buffer";

const HAS_HIGH_BYTES = /[\x80-\xff]/;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** This loop is several times as fast as Deno's `Buffer.from(binary, "latin1")`. */
export function bytesOfBinary(binary: string): Uint8Array {
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Decodes a binary string as UTF-8. Returns undefined if it is invalid. */
export function toText(binary: string): string | undefined {
  if (!HAS_HIGH_BYTES.test(binary)) return binary;
  try {
    return UTF8.decode(bytesOfBinary(binary));
  } catch {
    return undefined;
  }
}

/** Encodes a string as UTF-8 and returns it as a binary string. */
export function toBinary(text: string): string {
  return Buffer.from(text).toString("latin1");
}

/**
 * Returns a string literal. A string that contains a NUL is written as a cast from a blob, because SQLite
 * would end the literal at the NUL.
 */
export function quoted(value: string): string {
  if (value.includes("\0")) return `CAST(${blob(bytesOfBinary(value))} AS TEXT)`;
  return `'${value.includes("'") ? value.replaceAll("'", "''") : value}'`;
}

/** A regular expression fragment that matches a name with or without backticks. */
export const NAME = "(?:`(?:[^`]|``)+`|[\\w$\\x80-\\uffff]+)";

/** Returns the name without its quotes. */
export function plainName(text: string): string {
  const [quote = ""] = text;
  if (quote !== "`" && quote !== "'") return text;
  return text.slice(1, -1).replaceAll(quote + quote, quote);
}

/** Returns the key under which a table or column is looked up, given its name with or without quotes. */
export function keyOf(text: string): string {
  return plainName(text).toLowerCase();
}

/** Returns the lowercase name of the user variable `@name`, or undefined for the system variable `@@name`. */
export function ownVariable(text: string): string | undefined {
  return text.startsWith("@@") ? undefined : plainName(text.slice(1)).toLowerCase();
}

/** Quotes a name with backticks, which both MySQL and SQLite accept. */
export function inBackticks(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** SQLite's reserved words. MySQL accepts them as names in some positions, such as after a dot. */
const RESERVED: ReadonlySet<string> = new Set(
  ("ADD ALL ALTER AND AS AUTOINCREMENT BETWEEN CASE CHECK COLLATE COMMIT CONSTRAINT CREATE DEFAULT DEFERRABLE DELETE DISTINCT " +
    "DROP ELSE ESCAPE EXISTS FOREIGN FROM GROUP HAVING IN INDEX INSERT INTERSECT INTO IS ISNULL JOIN LIMIT NOT NOTHING NOTNULL " +
    "NULL ON OR ORDER PRIMARY REFERENCES RETURNING SELECT SET TABLE THEN TO TRANSACTION UNION UNIQUE UPDATE USING VALUES WHEN WHERE")
    .split(" "),
);

/** Adds backticks to a name that is reserved in SQLite. */
export function asName(text: string): string {
  return RESERVED.has(text.toUpperCase()) ? inBackticks(text) : text;
}

export function blob(bytes: Uint8Array): string {
  return `x'${bytes.toHex()}'`;
}
