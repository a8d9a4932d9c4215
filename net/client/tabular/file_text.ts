/** The text of a file, whatever its encoding. */
import { type FileSource, TabularError } from "./tabular_types.ts";
import { toHex } from "../../common/value_text.ts";

/** Enough to tell an encoding, a separator and a header. */
export const SAMPLE_BYTES = 256 * 1024;

export interface FileEncoding {
  /** As `TextDecoder` knows it. */
  readonly encoding: string;
  readonly isCompressed: boolean;
}

/** The first bytes of the content, unpacked where the file is compressed with gzip. */
export async function readSample(source: FileSource): Promise<{ bytes: Uint8Array; isCompressed: boolean }> {
  const raw = await takeBytes(source.open(), SAMPLE_BYTES);
  const isCompressed = raw[0] === 0x1f && raw[1] === 0x8b;
  return {
    bytes: isCompressed ? await takeBytes(openContent(source, true), SAMPLE_BYTES) : raw,
    isCompressed,
  };
}

async function takeBytes(stream: ReadableStream<Uint8Array>, count: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of each(stream)) {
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

/** Not all browsers can iterate streams. */
async function* each<T>(stream: ReadableStream<T>): AsyncGenerator<T> {
  const reader = stream.getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      yield value;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

function openContent(source: FileSource, isCompressed: boolean, onBytes?: (bytes: number) => void) {
  let read = 0;
  const counter = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>({
    transform(chunk, controller) {
      onBytes?.(read += chunk.length);
      controller.enqueue(chunk);
    },
  });
  const counted = source.open().pipeThrough(counter);
  return isCompressed ? counted.pipeThrough(new DecompressionStream("gzip")) : counted;
}

/** First bytes in hex, and what a file is that has no text. */
const NO_TEXT: readonly (readonly [start: string, name: string])[] = [
  ["504b0304", "an Excel workbook, or another archive: save the sheet as CSV"],
  ["d0cf11e0", "an old Excel workbook: save the sheet as CSV"],
  ["53514c69746520666f726d61742033", "a SQLite database: load it without a table"],
  ["25504446", "a PDF: it has no rows"],
  ["50415231", "a Parquet file: write it as CSV or JSON first"],
];

/** Throws TabularError for what is no text at all. */
export function mustBeText(bytes: Uint8Array): void {
  const start = toHex(bytes.subarray(0, 16));
  const [, name] = NO_TEXT.find(([first]) => start.startsWith(first)) ?? [];
  if (name !== undefined) throw new TabularError(`it is ${name}`);
  // Some programs call a web page a workbook.
  const text = new TextDecoder("latin1").decode(bytes.subarray(0, 200));
  if (/^\s*(?:\xef\xbb\xbf)?\s*<(?:!doctype|html|\?xml|table)\b/i.test(text)) {
    throw new TabularError("it is a web page or XML: open it in a spreadsheet and save it as CSV");
  }
}

/** What the first bytes say; undefined where they do not tell: UTF-8, if nothing is wrong with it. */
export function encodingOf(bytes: Uint8Array): string | undefined {
  const [a, b, c, d] = bytes;
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  if (a === 0xef && b === 0xbb && c === 0xbf) return "utf-8";
  // Text begins with ASCII.
  if (a !== 0 && b === 0 && c !== 0 && d === 0) return "utf-16le";
  return a === 0 && b !== 0 && c === 0 && d !== 0 ? "utf-16be" : undefined;
}

/** Bytes that are no text in the encoding. */
export class WrongEncoding extends TabularError {}

/**
 * The text in pieces, without a byte order mark. No character is ever replaced.
 *
 * @param onBytes hears how many bytes of the file have been read
 * @throws WrongEncoding
 */
export async function* fileText(
  source: FileSource,
  { encoding, isCompressed }: FileEncoding,
  onBytes?: (bytes: number) => void,
): AsyncGenerator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const decode = (bytes?: Uint8Array): string => {
    try {
      return bytes === undefined ? decoder.decode() : decoder.decode(bytes, { stream: true });
    } catch (cause) {
      throw new WrongEncoding(`it is not ${encoding} text; say --encoding, such as --encoding windows-1252`, {
        cause,
      });
    }
  };
  for await (const chunk of each(openContent(source, isCompressed, onBytes))) {
    const text = decode(chunk);
    if (text !== "") yield text;
  }
  const rest = decode();
  if (rest !== "") yield rest;
}

/**
 * A symbol of Windows-1252 between two letters, one that begins no word, or four accented letters in a row: it is text
 * in another encoding. `\u00b4` is what many type for an apostrophe, and `£m` stands over columns of millions.
 */
const FOREIGN =
  /\p{L}[^\p{L}\p{M}\s\u0020-\u007e\u2019\u2018\u2013\u2014\u00ad\u00b4\u00b7]\p{L}|[¤¥¦¨¬¯¸ˆ˜‰]\p{L}|£[\u00c0-\u00ff]|[\u00c0-\u00ff]{4}|[\u0080-\u009f]/u;
const ACCENTED = /[^\s,;]*[\u0080-\uffff][^\s,;]*/u;

/** What text that was read as Windows-1252 shows of its encoding: a word as an example, and whether it makes sense. */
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
