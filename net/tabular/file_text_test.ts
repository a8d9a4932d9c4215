import { equal, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { EncodingError } from "../common/file_encoding.ts";
import { fileText } from "./file_text.ts";

async function decoded(bytes: Uint8Array<ArrayBuffer>, pieceBytes: number): Promise<string> {
  const source = { name: "t.csv", bytes: bytes.length, open: () => new Blob([bytes]).stream() };
  const encoding = { start: bytes, encoding: undefined, isCompressed: false };
  return (await Array.fromAsync(fileText(source, encoding, undefined, pieceBytes))).join("");
}

Deno.test("fileText() removes only the first byte order mark, wherever its pieces end", async () => {
  const text = "ab\ufeffcd é😀 \ufffd ef\ufeff";
  for (let size = 1; size <= 12; size++) equal(await decoded(Buffer.from(`\ufeff${text}`), size), text);
});

Deno.test("fileText() rejects invalid UTF-8, wherever its pieces end", async () => {
  for (const text of ["abcdef\xe9gh", "abcde\xc3gh\xa9i", "abcdef\xf0\x9f"]) {
    for (let size = 1; size <= 12; size++) {
      await rejects(decoded(Buffer.from(text, "latin1"), size), EncodingError);
    }
  }
});

Deno.test("fileText() reads every member of a gzip file, and rejects a corrupt one", async () => {
  const read = async (bytes: Uint8Array, size: number): Promise<string> => {
    const chunks = Array.from(
      { length: Math.ceil(bytes.length / size) },
      (_, i) => Uint8Array.from(bytes.subarray(i * size, (i + 1) * size)),
    );
    const source = { name: "t.csv.gz", bytes: bytes.length, open: () => ReadableStream.from(chunks) };
    return (await Array.fromAsync(
      fileText(source, { start: new Uint8Array(0), encoding: undefined, isCompressed: true }),
    )).join("");
  };
  const parts = ["a\n", "", "b".repeat(65_536), "c", ""];
  const file = Buffer.concat(parts.map((part) => gzipSync(part)));
  for (const size of [1, 7, 22, 23, file.length]) {
    equal(await read(file, size), parts.join(""));
    await rejects(read(file.subarray(0, -25), size), /gzip data cannot be read/);
    await rejects(
      read(Buffer.concat([file, Buffer.from("3,uncompressed row")]), size),
      /gzip data cannot be read/,
    );
  }
});
