import { equal, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { fileText, WrongEncoding } from "./file_text.ts";

async function decoded(bytes: Uint8Array<ArrayBuffer>, pieceBytes: number): Promise<string> {
  const source = { name: "t.csv", bytes: bytes.length, open: () => new Blob([bytes]).stream() };
  const encoding = { encoding: "utf-8", isCompressed: false };
  return (await Array.fromAsync(fileText(source, encoding, undefined, pieceBytes))).join("");
}

Deno.test("fileText() removes only the first byte order mark, wherever its pieces end", async () => {
  const text = "ab\ufeffcd é😀 \ufffd ef\ufeff";
  for (let size = 1; size <= 12; size++) equal(await decoded(Buffer.from(`\ufeff${text}`), size), text);
});

Deno.test("fileText() rejects invalid UTF-8, wherever its pieces end", async () => {
  for (const text of ["abcdef\xe9gh", "abcde\xc3gh\xa9i", "abcdef\xf0\x9f"]) {
    for (let size = 1; size <= 12; size++) {
      await rejects(decoded(Buffer.from(text, "latin1"), size), WrongEncoding);
    }
  }
});
