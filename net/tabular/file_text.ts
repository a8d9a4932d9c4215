/** Detects a file's encoding and compression, and decodes its text. */
import { each, gunzip } from "./byte_streams.ts";
import { type FileSource, TabularError } from "./tabular_types.ts";
import { toHex } from "../common/value_text.ts";

/** The sample size used to detect the encoding, delimiter and header. */
export const SAMPLE_BYTES = 256 * 1024;

interface FileEncoding {
  /** A `TextDecoder` label. */
  readonly encoding: string;
  readonly isCompressed: boolean;
}

/** Reads the first bytes of a file, decompressing them if it is gzipped. */
export async function readSample(source: FileSource): Promise<{ bytes: Uint8Array; isCompressed: boolean }> {
  const raw = await takeBytes(each(source.open()), SAMPLE_BYTES);
  const isCompressed = raw[0] === 0x1f && raw[1] === 0x8b;
  return {
    bytes: isCompressed ? await takeBytes(openContent(source, true), SAMPLE_BYTES) : raw,
    isCompressed,
  };
}

async function takeBytes(stream: AsyncIterable<Uint8Array>, count: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    chunks.push(chunk);
    length += chunk.length;
    if (length >= count) break;
  }
  const all = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    all.set(chunk, at);
    at += chunk.length;
  }
  return all;
}

function openContent(
  source: FileSource,
  isCompressed: boolean,
  onBytes?: (bytes: number) => void,
): AsyncIterable<Uint8Array> {
  let read = 0;
  const counter = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>({
    transform(chunk, controller) {
      onBytes?.(read += chunk.length);
      controller.enqueue(chunk);
    },
  });
  const counted = source.open().pipeThrough(counter);
  return isCompressed ? gunzip(counted) : each(counted);
}

/** Magic numbers of binary formats in hex, each with a description and advice. */
const NO_TEXT: readonly (readonly [start: string, name: string])[] = [
  ["504b0304", "an Excel workbook or another ZIP file; save the sheet as CSV"],
  ["d0cf11e0", "an old Excel workbook; save the sheet as CSV"],
  ["53514c69746520666f726d61742033", "a SQLite database; load it without specifying a table"],
  ["25504446", "a PDF, which has no rows"],
  ["50415231", "a Parquet file; convert it to CSV or JSON first"],
];

/** Throws TabularError if the file is in a known binary format, HTML or XML. */
export function requireText(bytes: Uint8Array): void {
  const start = toHex(bytes.subarray(0, 16));
  const [, name] = NO_TEXT.find(([first]) => start.startsWith(first)) ?? [];
  if (name !== undefined) throw new TabularError(`it is ${name}`);
  // Some programs export HTML but label it as a spreadsheet.
  const text = new TextDecoder("latin1").decode(bytes.subarray(0, 200));
  if (/^\s*(?:\xef\xbb\xbf)?\s*<(?:!doctype|html|\?xml|table)\b/i.test(text)) {
    throw new TabularError("it is a web page or XML; open it in a spreadsheet and save it as CSV");
  }
}

/**
 * Detects the encoding from the first bytes. Returns undefined if those bytes are inconclusive; the caller
 * then tries UTF-8 first.
 */
export function encodingOf(bytes: Uint8Array): string | undefined {
  const [a, b, c, d] = bytes;
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  if (a === 0xef && b === 0xbb && c === 0xbf) return "utf-8";
  // Recognize UTF-16 without a byte order mark by assuming that the text starts with ASCII.
  if (a !== 0 && b === 0 && c !== 0 && d === 0) return "utf-16le";
  return a === 0 && b !== 0 && c === 0 && d !== 0 ? "utf-16be" : undefined;
}

/** The file contains bytes that are invalid in the chosen encoding. */
export class WrongEncoding extends TabularError {}

/**
 * Yields the decoded text in chunks, without a byte order mark. Invalid bytes are never replaced.
 *
 * @param onBytes receives the number of file bytes read so far
 * @param pieceBytes the maximum number of bytes to decode into one chunk
 * @throws WrongEncoding
 */
export async function* fileText(
  source: FileSource,
  { encoding, isCompressed }: FileEncoding,
  onBytes?: (bytes: number) => void,
  pieceBytes = Infinity,
): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const lenient = decoder.encoding === "utf-8" ? new TextDecoder("utf-8", { ignoreBOM: true }) : undefined;
  let endedWithAscii = false;
  const decode = (bytes?: Uint8Array): string => {
    // UTF-8 between two ASCII bytes has no partial characters. The lenient decoder is faster, and its result is
    // correct unless it contains a replacement character.
    const followsAscii = endedWithAscii;
    endedWithAscii = (bytes?.at(-1) ?? 0xff) < 0x80;
    const text = followsAscii && endedWithAscii ? lenient?.decode(bytes) : undefined;
    if (text?.includes("\ufffd") === false) return text;
    try {
      return bytes === undefined ? decoder.decode() : decoder.decode(bytes, { stream: true });
    } catch (cause) {
      throw new WrongEncoding(
        `it is not ${encoding} text; specify its encoding, such as --encoding windows-1252`,
        {
          cause,
        },
      );
    }
  };
  for await (const chunk of openContent(source, isCompressed, onBytes)) {
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      const text = decode(chunk.subarray(at, at + pieceBytes));
      if (text !== "") yield text;
    }
  }
  const rest = decode();
  if (rest !== "") yield rest;
}

/**
 * Detects text that was decoded as Windows-1252 but is really in another encoding. The pattern matches a
 * symbol between two letters, an unlikely symbol at the start of a word, or four accented letters in a row.
 * It ignores `\u00b4`, which is often typed as an apostrophe. It also ignores `£m`, a common heading for
 * millions.
 */
const FOREIGN =
  /\p{L}[^\p{L}\p{M}\s\u0020-\u007e\u2019\u2018\u2013\u2014\u00ad\u00b4\u00b7]\p{L}|[¤¥¦¨¬¯¸ˆ˜‰]\p{L}|£[\u00c0-\u00ff]|[\u00c0-\u00ff]{4}|[\u0080-\u009f]/u;
const ACCENTED = /[^\s,;]*[\u0080-\uffff][^\s,;]*/u;

/**
 * Checks text decoded as Windows-1252. Returns a sample non-ASCII word and whether it suggests a different
 * encoding.
 */
export function judgeWestern(
  text: string,
): { readonly word: string; readonly isForeign: boolean } | undefined {
  const foreign = FOREIGN.exec(text);
  if (foreign !== null) {
    const from = text.slice(0, foreign.index + 1).search(/[^\s,;"\t]*$/);
    return { word: text.slice(from, from + 30).split(/[\s,;"]/)[0] ?? "", isForeign: true };
  }
  const word = ACCENTED.exec(text)?.[0];
  return word === undefined ? undefined : { word: word.slice(0, 30), isForeign: false };
}
