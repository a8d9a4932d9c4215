/** Decodes SQL scripts. */
import { Buffer } from "node:buffer";
import { LineEndings } from "../../../../core/sql_text/line_endings.ts";
import {
  EncodingError,
  type EncodingOption,
  FileDecoder,
  previewText,
} from "../../../common/file_encoding.ts";
import { otherFormat } from "../../backup/other_formats.ts";
import { HEADER_BYTES, isSqliteFile } from "../../backup/sqlite_file.ts";
import { adviceFor, ORIGIN_CHARACTERS_MAX } from "./script_origin.ts";

const LINE_FEED = 0x0a;

/** Like `decodeText`, but also converts CR line endings. */
export async function* decodeScript(
  bytes: AsyncIterable<Uint8Array>,
  option?: EncodingOption,
): AsyncGenerator<string> {
  const endings = new LineEndings();
  for await (const text of decodeText(bytes, option)) yield endings.convert(text);
  yield endings.convert("", true);
}

/** @throws an error that names the file's likely format, and how to load or convert it */
export async function* decodeText(
  bytes: AsyncIterable<Uint8Array>,
  option?: EncodingOption,
): AsyncGenerator<string> {
  let decoder: FileDecoder | undefined;
  let dumpAdvice: string | undefined;
  try {
    for await (const chunk of withWholeStart(bytes)) {
      if (decoder === undefined) {
        rejectOtherFormats(chunk);
        dumpAdvice = adviceFor(previewText(chunk.subarray(0, ORIGIN_CHARACTERS_MAX), option));
        decoder = new FileDecoder(chunk, option);
      }
      yield decoder.decode(chunk);
    }
    yield decoder?.end() ?? "";
  } catch (cause) {
    // A MySQL dump contains blobs as raw bytes, so no encoding would help.
    if (!(cause instanceof EncodingError) || dumpAdvice === undefined) throw cause;
    throw new Error(dumpAdvice, { cause });
  }
}

/** Decodes a script to its end, so that an invalid byte is found before any statement runs. */
export async function checkScript(
  bytes: AsyncIterable<Uint8Array>,
  option: EncodingOption,
  signal: AbortSignal,
): Promise<void> {
  for await (const _ of decodeText(bytes, option)) signal.throwIfAborted();
}

/**
 * Joins the first chunks until they identify the format. It stops at a line feed, because a program that writes
 * to the shell may be waiting for the result.
 */
async function* withWholeStart(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let start: Uint8Array | undefined = new Uint8Array(0);
  for await (const chunk of bytes) {
    const joined: Uint8Array = start === undefined ? chunk : Buffer.concat([start, chunk]);
    const isShort: boolean = start !== undefined && joined.length < HEADER_BYTES &&
      !joined.includes(LINE_FEED);
    start = isShort ? joined : undefined;
    if (!isShort) yield joined;
  }
  if (start !== undefined) yield start;
}

function rejectOtherFormats(start: Uint8Array): void {
  const other = otherFormat(start.subarray(0, HEADER_BYTES));
  if (other !== undefined) throw new Error(other);
  if (isSqliteFile(start)) throw new Error("it is a SQLite database, not a script; use walraft load");
}
