import { NodeError } from "../../../../core/base/errors.ts";

const CR = 0x0d;
const LF = 0x0a;
const SEMICOLON = 0x3b;

/** The maximum number of hex digits in a chunk size. 12 digits allow 256 TiB, more than any real chunk. */
const SIZE_DIGITS_MAX = 12;
/**
 * The maximum number of bytes in chunk extensions and trailers. These bytes are skipped, so without a limit a
 * client could send them forever.
 */
const IGNORED_BYTES_MAX = 16 * 1024;

type State =
  | "size"
  | "blank"
  | "extension"
  | "size_lf"
  | "data"
  | "data_cr"
  | "data_lf"
  | "trailer"
  | "trailer_line"
  | "trailer_line_lf"
  | "end_lf"
  | "done";

/**
 * Decodes chunked transfer coding (RFC 9112, 7.1). Extensions and trailers are skipped. Every line must end
 * with CRLF.
 */
export class ChunkedDecoder {
  #state: State = "size";
  #size = 0;
  #digits = 0;
  #ignoredBytes = 0;

  get isDone(): boolean {
    return this.#state === "done";
  }

  /**
   * Decodes from `start` until it reaches a span of data, the end of the body, or `end`. Throws NodeError
   * bad_request.
   * @returns the position of the first unconsumed byte (`next`) and a possibly empty span of data
   * (`dataStart` to `dataEnd`)
   */
  decode(
    bytes: Uint8Array,
    start: number,
    end: number,
  ): { readonly next: number; readonly dataStart: number; readonly dataEnd: number } {
    let at = start;
    while (at < end && this.#state !== "done") {
      if (this.#state === "data") {
        const dataEnd = Math.min(end, at + this.#size);
        this.#size -= dataEnd - at;
        if (this.#size === 0) this.#state = "data_cr";
        return { next: dataEnd, dataStart: at, dataEnd };
      }
      this.#step(bytes[at++] ?? 0);
    }
    return { next: at, dataStart: at, dataEnd: at };
  }

  #step(byte: number): void {
    switch (this.#state) {
      case "size":
        return this.#stepSize(byte);
      case "blank":
        if (!isBlank(byte) && byte !== SEMICOLON) throw broken("a chunk size is not followed by a line end");
        return this.#ignore(byte, byte === SEMICOLON ? "extension" : "blank");
      case "extension":
        return this.#ignore(byte, byte === CR ? "size_lf" : "extension");
      case "size_lf":
        this.#expect(byte, LF, this.#size === 0 ? "trailer" : "data");
        this.#digits = 0;
        return;
      case "data_cr":
        return this.#expect(byte, CR, "data_lf");
      case "data_lf":
        return this.#expect(byte, LF, "size");
      case "trailer":
        return this.#ignore(byte, byte === CR ? "end_lf" : "trailer_line");
      case "trailer_line":
        return this.#ignore(byte, byte === CR ? "trailer_line_lf" : "trailer_line");
      case "trailer_line_lf":
        return this.#expect(byte, LF, "trailer");
      case "end_lf":
        return this.#expect(byte, LF, "done");
    }
  }

  #stepSize(byte: number): void {
    const digit = hexDigit(byte);
    if (digit >= 0) {
      if (++this.#digits > SIZE_DIGITS_MAX) throw broken("a chunk size has too many digits");
      this.#size = this.#size * 16 + digit;
      return;
    }
    if (this.#digits === 0) throw broken("a chunk has no size");
    if (byte === CR) this.#state = "size_lf";
    else {
      this.#state = "blank";
      this.#step(byte);
    }
  }

  #ignore(byte: number, next: State): void {
    if (byte === LF) throw broken("a line ends with LF instead of CRLF");
    if (++this.#ignoredBytes > IGNORED_BYTES_MAX) {
      throw broken(`its extensions and trailers have more than ${IGNORED_BYTES_MAX} bytes`);
    }
    this.#state = next;
  }

  #expect(byte: number, expected: number, next: State): void {
    if (byte !== expected) throw broken("a chunk is not followed by a line end");
    this.#state = next;
  }
}

function isBlank(byte: number): boolean {
  return byte === 0x20 || byte === 0x09;
}

function hexDigit(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

function broken(reason: string): NodeError {
  return new NodeError("bad_request", `Cannot read the chunked body: ${reason}`);
}
