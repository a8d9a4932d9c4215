/** Decodes a SQL script, detecting its encoding. */

import { LineEndings } from "../../../../core/sql_text/line_endings.ts";
import { otherFormat } from "../../backup/other_formats.ts";
import { HEADER_BYTES, isSqliteFile } from "../../backup/sqlite_file.ts";
import { adviceFor, ORIGIN_CHARACTERS_MAX } from "./script_origin.ts";

/** The number of bytes needed to detect a byte order mark, or to recognize UTF-16 by its zero bytes. */
const MARK_BYTES = 4;

interface Encoding {
  readonly label: "utf-8" | "utf-16le" | "utf-16be";
  readonly name: string;
}

const UTF8: Encoding = { label: "utf-8", name: "UTF-8" };
const UTF16_LE: Encoding = { label: "utf-16le", name: "UTF-16 (little-endian)" };
const UTF16_BE: Encoding = { label: "utf-16be", name: "UTF-16 (big-endian)" };

/** Like `decodeText`, but also converts CR line endings. */
export async function* decodeScript(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const endings = new LineEndings();
  for await (const text of decodeText(bytes)) yield endings.convert(text);
  yield endings.convert("", true);
}

/**
 * Decodes UTF-8 and UTF-16, with or without a byte order mark. Invalid characters are never replaced.
 *
 * @throws an error that names the likely format and how to convert it
 */
export async function* decodeText(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let first: Uint8Array | undefined = new Uint8Array(0);
  let decoder: ScriptDecoder | undefined;
  for await (const chunk of bytes) {
    if (first !== undefined) {
      first = joined(first, chunk);
      if (first.length < MARK_BYTES) continue;
      decoder = new ScriptDecoder(encodingOf(first), first);
      yield decoder.decode(first);
      first = undefined;
    } else yield (decoder as ScriptDecoder).decode(chunk);
  }
  decoder ??= new ScriptDecoder(UTF8, new Uint8Array(0));
  if (first !== undefined) yield decoder.decode(first);
  yield decoder.end();
}

class ScriptDecoder {
  readonly #encoding: Encoding;
  readonly #decoder: TextDecoder;
  /**
   * The start of the script, which identifies the program that wrote it. It is decoded leniently, so it is
   * available even if the script has invalid characters.
   */
  readonly #beginning: string;
  #line = 1;

  constructor(encoding: Encoding, first: Uint8Array) {
    this.#encoding = encoding;
    this.#decoder = new TextDecoder(encoding.label, { fatal: true });
    this.#beginning = new TextDecoder(encoding.label).decode(first.subarray(0, ORIGIN_CHARACTERS_MAX));
  }

  decode(bytes: Uint8Array): string {
    try {
      const text = this.#decoder.decode(bytes, { stream: true });
      this.#line += countLines(text);
      return text;
    } catch (cause) {
      const [before = ""] = new TextDecoder(this.#encoding.label).decode(bytes).split("\uFFFD", 1);
      throw this.#rejection(this.#line + countLines(before), cause);
    }
  }

  end(): string {
    try {
      return this.#decoder.decode();
    } catch (cause) {
      throw this.#rejection(this.#line, cause);
    }
  }

  #rejection(line: number, cause: unknown): Error {
    const { name } = this.#encoding;
    const dumped = adviceFor(this.#beginning);
    const advice = dumped !== undefined
      ? dumped
      : this.#encoding === UTF8
      ? "it is probably in Windows-1252 or another legacy encoding; convert it: " +
        "iconv -f WINDOWS-1252 -t UTF-8 OLD.sql > NEW.sql"
      : "it is corrupt or truncated";
    return new Error(`it is not ${name} text (line ${line}); ${advice}`, { cause });
  }
}

function encodingOf(first: Uint8Array): Encoding {
  const start = first.toHex().slice(0, 2 * MARK_BYTES);
  const other = otherFormat(first.subarray(0, HEADER_BYTES));
  if (other !== undefined) throw new Error(other);
  if (isSqliteFile(first)) throw new Error("it is a SQLite database, not a script; use walraft load");
  if (start === "fffe0000" || start === "0000feff") {
    throw new Error("it is in UTF-32; convert it: iconv -f UTF-32 -t UTF-8 OLD.sql > NEW.sql");
  }
  if (start.startsWith("fffe")) return UTF16_LE;
  if (start.startsWith("feff")) return UTF16_BE;
  // SQL starts with ASCII characters, so the positions of zero bytes reveal UTF-16.
  const isZero = [...first.subarray(0, MARK_BYTES)].map((byte) => byte === 0).join();
  if (isZero === "false,true,false,true") return UTF16_LE;
  return isZero === "true,false,true,false" ? UTF16_BE : UTF8;
}

function joined(left: Uint8Array, right: Uint8Array): Uint8Array {
  const all = new Uint8Array(left.length + right.length);
  all.set(left);
  all.set(right, left.length);
  return all;
}

function countLines(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}
