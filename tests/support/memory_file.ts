import type { FileSource } from "../../net/client/tabular/tabular_types.ts";

/** A file in memory that comes in pieces of any size. */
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

/** One byte for each character: Windows-1252 where no character lies between U+0080 and U+009F. */
export const latin1 = (text: string): Uint8Array => Uint8Array.from(text, (each) => each.charCodeAt(0));
