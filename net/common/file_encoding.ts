/**
 * Decodes the files that users supply. The encoding is what a byte order mark declares, or else `--encoding`, or
 * else UTF-8. It is never guessed, and invalid bytes are never replaced.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** The `--encoding` option. A reader that has no such option passes undefined, so that errors do not suggest it. */
export interface EncodingOption {
  /** A `TextDecoder` label, such as `windows-1252`. */
  readonly encoding?: string | undefined;
}

/** The message starts with "it", so that the caller can put the file's name before it. */
export class EncodingError extends Error {}

/** In UTF-16LE, the first NUL may be the second byte of the line break. */
const NUL_IN_FIRST_LINE = /^[^\n]*\n?\0/;

/** Decodes a file's first bytes leniently. Use the result only to recognize the file's format. */
export function previewText(start: Uint8Array, option?: EncodingOption): string {
  return new TextDecoder(getBOMEncoding(start) ?? option?.encoding).decode(start);
}

/** Decodes a whole file. Throws EncodingError. */
export function decodeFile(bytes: Uint8Array): string {
  const decoder = new FileDecoder(bytes);
  return decoder.decode(bytes) + decoder.end();
}

/** Decodes a file in chunks, and drops its byte order mark. Every method throws EncodingError. */
export class FileDecoder {
  readonly #decoder: TextDecoder;
  readonly #advice: string;
  #previous: Uint8Array = new Uint8Array(0);
  #line = 1;

  /** @param start the file's first bytes, which must also be passed to `decode` */
  constructor(start: Uint8Array, option?: EncodingOption) {
    const marked = getBOMEncoding(start);
    const label = option?.encoding;
    // The label "utf-16" means little-endian to TextDecoder, but leaves the byte order to the mark.
    const named = label?.toLowerCase() === "utf-16" && marked === "utf-16be" ? marked : label;
    this.#decoder = new TextDecoder(named ?? marked ?? "utf-8", { fatal: true });
    if (marked !== null && marked !== this.#decoder.encoding) {
      throw new EncodingError(
        `its byte order mark declares ${marked.toUpperCase()}, which contradicts --encoding ${label}; ` +
          "remove that option",
      );
    }
    const fix = (example: string): string =>
      `save it as UTF-8${option === undefined ? "" : `, or pass its --encoding, such as ${example}`}`;
    if (NUL_IN_FIRST_LINE.test(previewText(start, option))) {
      throw new EncodingError(
        marked === "utf-16le"
          ? "its first line contains a NUL character, so it is probably UTF-32; save it as UTF-8"
          : "its first line contains a NUL character, so it is binary, UTF-32, or UTF-16 without a byte order mark; " +
            fix("utf-16le"),
      );
    }
    this.#advice = marked === null
      ? fix("windows-1252")
      : "its byte order mark declares that encoding, so it is corrupt or mixes encodings; save it as UTF-8";
  }

  decode(bytes: Uint8Array): string {
    const text = this.#decode(bytes, true);
    this.#line += countLines(text);
    this.#previous = bytes;
    return text;
  }

  /** Checks that the file does not end inside a character. */
  end(): string {
    return this.#decode(new Uint8Array(0), false);
  }

  #decode(bytes: Uint8Array, stream: boolean): string {
    try {
      return this.#decoder.decode(bytes, { stream });
    } catch (cause) {
      const name = this.#decoder.encoding.replace("utf", "UTF").replace(/[lb]e$/, (end) => end.toUpperCase());
      throw new EncodingError(`it is not ${name} text (line ${this.#invalidLine(bytes)}); ${this.#advice}`, {
        cause,
      });
    }
  }

  /** TextDecoder does not report where it failed, but without `fatal` it marks the place with U+FFFD. */
  #invalidLine(bytes: Uint8Array): number {
    const lenient = new TextDecoder(this.#decoder.encoding);
    // The previous chunk may end inside a character.
    lenient.decode(this.#previous, { stream: true });
    return this.#line + countLines(lenient.decode(bytes).split("\ufffd", 1)[0]!);
  }
}

function countLines(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}
