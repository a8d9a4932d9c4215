/** TextEncoder and TextDecoder for UTF-8, the only encoding that walraft supports. */

const REPLACEMENT = 0xfffd;

export class TextEncoder {
  readonly encoding = "utf-8";

  encode(text = ""): Uint8Array<ArrayBuffer> {
    const bytes: number[] = [];
    for (const character of String(text)) {
      let code = character.codePointAt(0)!;
      if (code >= 0xd800 && code < 0xe000) code = REPLACEMENT;
      if (code < 0x80) bytes.push(code);
      else if (code < 0x800) bytes.push(0xc0 | code >> 6, 0x80 | code & 63);
      else if (code < 0x10000) bytes.push(0xe0 | code >> 12, 0x80 | code >> 6 & 63, 0x80 | code & 63);
      else bytes.push(0xf0 | code >> 18, 0x80 | code >> 12 & 63, 0x80 | code >> 6 & 63, 0x80 | code & 63);
    }
    return new Uint8Array(bytes);
  }
}

export class TextDecoder {
  readonly encoding = "utf-8";
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;

  constructor(label = "utf-8", options: { readonly fatal?: boolean; readonly ignoreBOM?: boolean } = {}) {
    if (!/^\s*utf-?8\s*$/i.test(label)) {
      throw new RangeError(`Cannot decode ${label}: procedures support only UTF-8`);
    }
    this.fatal = options.fatal === true;
    this.ignoreBOM = options.ignoreBOM === true;
  }

  decode(source: ArrayBuffer | ArrayBufferView = new Uint8Array()): string {
    const bytes = source instanceof ArrayBuffer
      ? new Uint8Array(source)
      : new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
    const parts: string[] = [];
    for (let at = 0; at < bytes.length;) {
      const [code, length] = readCharacter(bytes, at);
      if (code === undefined && this.fatal) throw new TypeError("The data is not valid UTF-8");
      if (at > 0 || code !== 0xfeff || this.ignoreBOM) parts.push(String.fromCodePoint(code ?? REPLACEMENT));
      at += length;
    }
    return parts.join("");
  }
}

/**
 * Decodes one character. For an invalid sequence, `code` is undefined and `length` is the number of bytes to
 * replace.
 */
function readCharacter(bytes: Uint8Array, at: number): [code: number | undefined, length: number] {
  const first = bytes[at]!;
  if (first < 0x80) return [first, 1];
  const more = first >= 0xc2 && first < 0xe0
    ? 1
    : first >= 0xe0 && first < 0xf0
    ? 2
    : first >= 0xf0 && first < 0xf5
    ? 3
    : 0;
  if (more === 0) return [undefined, 1];
  let code = first & (0x3f >> more);
  for (let i = 1; i <= more; i++) {
    const next = bytes[at + i] ?? 0;
    // These bounds exclude overlong encodings, surrogates and code points above U+10FFFF.
    const least = i > 1 ? 0x80 : first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
    const most = i > 1 ? 0xbf : first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
    if (next < least || next > most) return [undefined, i];
    code = code << 6 | next & 63;
  }
  return [code, more + 1];
}
