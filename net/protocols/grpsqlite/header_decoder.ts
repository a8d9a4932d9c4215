import { MessageError } from "../../common/tcp/message_stream.ts";

type Header = readonly [name: string, value: string];

/** The static table from RFC 7541, appendix A. */
const STATIC: readonly Header[] = (
  ":authority|:method: GET|:method: POST|:path: /|:path: /index.html|:scheme: http|:scheme: https|" +
  ":status: 200|:status: 204|:status: 206|:status: 304|:status: 400|:status: 404|:status: 500|" +
  "accept-charset|accept-encoding: gzip, deflate|accept-language|accept-ranges|accept|" +
  "access-control-allow-origin|age|allow|authorization|cache-control|content-disposition|" +
  "content-encoding|content-language|content-length|content-location|content-range|content-type|" +
  "cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|" +
  "if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|" +
  "proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|" +
  "strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate"
).split("|").map((each) => {
  const [, name = each, value = ""] = /^(.+): (.*)$/.exec(each) ?? [];
  return [name, value];
});

/**
 * The Huffman code length of each symbol (RFC 7541, appendix B). Each character in the string encodes one
 * length, as an offset from the character "0". The lengths fully determine the codes, because codes are
 * assigned consecutively in order of length and then symbol.
 */
const CODE_LENGTHS = Array.from(
  "=GLLLLLLLHNLLNLLLLLLLLNLLLLLLLLL6::<=68;::8;8666555666666678?6<:=6777777777777777777777787" +
    "8=C=>6?56565666577666567655677777?;>=LDFDDFFFGFGGGGGHGHHFGHGGGGEFGFGGHFEDFFGGEGFFHEFGGEEFE" +
    "GFGGDFFFGFFGJJDCFGFIJJJKKJHICEJKKJKHEEJJLKKKDHDEFEEGFFIIHHJGJKJJKKKKKLKKKKKJN",
  (character) => character.charCodeAt(0) - 48,
);
const CODE_LENGTH_MAX = 30;
const END_OF_STRING = 256;

/** The first code and the symbols for each code length. */
const CODES = Array.from({ length: CODE_LENGTH_MAX + 1 }, (_, length) => ({
  first: 0,
  symbols: CODE_LENGTHS.flatMap((each, symbol) => each === length && length > 0 ? [symbol] : []),
}));
for (let length = 1; length <= CODE_LENGTH_MAX; length++) {
  const before = CODES[length - 1]!;
  CODES[length]!.first = (before.first + before.symbols.length) * 2;
}

const TABLE_BYTES_MAX = 4_096;
/** The per-entry overhead that counts toward the table size. */
const ENTRY_BYTES = 32;
/**
 * Decodes one character per byte, because the table size is measured in bytes. The headers that matter here
 * are ASCII.
 */
const BYTES = new TextDecoder("latin1");

/**
 * Decodes the headers of one HTTP/2 connection (HPACK, RFC 7541). It is stateful, because a block can refer
 * to earlier ones.
 */
export class HeaderDecoder {
  /** The dynamic table, newest entry first. */
  readonly #table: Header[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #block: Uint8Array = new Uint8Array(0);
  #at = 0;

  /** @throws MessageError */
  decode(block: Uint8Array): ReadonlyMap<string, string> {
    this.#block = block;
    this.#at = 0;
    const headers = new Map<string, string>();
    while (this.#at < block.length) {
      const first = this.#block[this.#at]!;
      if (first >= 128) this.#add(headers, this.#entry(this.#integer(7)));
      else if (first >= 64) {
        const header = this.#literal(6);
        this.#keep(header);
        this.#add(headers, header);
      } else if (first >= 32) this.#resize(this.#integer(5));
      else this.#add(headers, this.#literal(4));
    }
    return headers;
  }

  #add(headers: Map<string, string>, [name, value]: Header): void {
    headers.set(name, value);
  }

  #literal(prefixBits: number): Header {
    const index = this.#integer(prefixBits);
    const name = index === 0 ? this.#string() : this.#entry(index)[0];
    return [name, this.#string()];
  }

  #entry(index: number): Header {
    const header = index <= STATIC.length ? STATIC[index - 1] : this.#table[index - STATIC.length - 1];
    if (header === undefined) throw broken(`there is no header ${index}`);
    return header;
  }

  #keep(header: Header): void {
    this.#table.unshift(header);
    this.#tableBytes += sizeOf(header);
    this.#evict();
  }

  #resize(bytes: number): void {
    if (bytes > TABLE_BYTES_MAX) throw broken(`a table of ${bytes} bytes is too large`);
    this.#tableBytesMax = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table.pop()!);
  }

  #byte(): number {
    const byte = this.#block[this.#at++];
    if (byte === undefined) throw broken("a header is truncated");
    return byte;
  }

  #integer(prefixBits: number): number {
    const prefixMax = 2 ** prefixBits - 1;
    let value = this.#byte() & prefixMax;
    if (value < prefixMax) return value;
    for (let scale = 1; scale < 2 ** 28; scale *= 128) {
      const byte = this.#byte();
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    throw broken("an integer is too large");
  }

  #string(): string {
    const isCoded = (this.#block[this.#at] ?? 0) >= 128;
    const length = this.#integer(7);
    const bytes = this.#block.subarray(this.#at, this.#at + length);
    if (bytes.length < length) throw broken("a string is truncated");
    this.#at += length;
    return BYTES.decode(isCoded ? decodeText(bytes) : bytes);
  }
}

function decodeText(bytes: Uint8Array): Uint8Array {
  const text: number[] = [];
  let [code, length] = [0, 0];
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    code = code * 2 + (bytes[bit >> 3]! >> (7 - bit % 8) & 1);
    length++;
    const { first, symbols } = CODES[length] ?? { first: 0, symbols: [] };
    const symbol = symbols[code - first];
    if (symbol === undefined && length < CODE_LENGTH_MAX) continue;
    if (symbol === undefined || symbol === END_OF_STRING) {
      throw broken("a string has an invalid Huffman code");
    }
    text.push(symbol);
    code = length = 0;
  }
  // The last byte is padded with ones.
  if (length > 7 || code !== 2 ** length - 1) throw broken("a string has invalid Huffman padding");
  return Uint8Array.from(text);
}

function sizeOf([name, value]: Header): number {
  return name.length + value.length + ENTRY_BYTES;
}

function broken(reason: string): MessageError {
  return new MessageError(`Cannot read the headers: ${reason}`);
}
