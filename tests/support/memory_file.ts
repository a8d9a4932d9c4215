import type { FileSource } from "../../net/tabular/tabular_types.ts";

/** Returns an in-memory file that is read in chunks of `chunkBytes`. */
export function memoryFile(
  content: string | Uint8Array,
  name = "people.csv",
  chunkBytes = 1_000,
): FileSource {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return {
    name,
    bytes: bytes.length,
    open: () =>
      ReadableStream.from((async function* () {
        for (let at = 0; at < bytes.length; at += chunkBytes) {
          yield new Uint8Array(bytes.slice(at, at + chunkBytes));
        }
      })()),
  };
}

export const utf16 = (text: string, isLittle = true): Uint8Array => {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let at = 0; at < text.length; at++) view.setUint16(2 * at, text.charCodeAt(at), isLittle);
  return new Uint8Array(view.buffer);
};

/** Encodes one byte per character. This matches Windows-1252 unless a character is between U+0080 and U+009F. */
export const latin1 = (text: string): Uint8Array => Uint8Array.from(text, (each) => each.charCodeAt(0));
