import assert from "node:assert/strict";
import { latin1, utf16 } from "../../../../tests/support/memory_file.ts";
import { decodeScript } from "./decode_script.ts";

async function decode(bytes: Uint8Array, chunkBytes: number, encoding?: string): Promise<string> {
  const chunks = async function* () {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  };
  return (await Array.fromAsync(decodeScript(chunks(), { encoding }))).join("");
}

const TEXT = "SELECT 'é€😀';\r\n-- ü\n";

Deno.test("decodeScript() reads UTF-8 and UTF-16 in chunks of any size", async () => {
  const utf8 = (text: string) => new TextEncoder().encode(text);
  for (const chunkBytes of [1, 2, 3, 7, 1_000]) {
    const marked = `\uFEFF${TEXT}`;
    for (const bytes of [utf8(TEXT), utf8(marked), utf16(marked, true), utf16(marked, false)]) {
      assert.equal(await decode(bytes, chunkBytes), TEXT);
    }
    assert.equal(await decode(utf16(TEXT, false), chunkBytes, "utf-16be"), TEXT);
  }
  for (const short of ["", ";", "--", "é", "x;\n"]) assert.equal(await decode(utf8(short), 1), short);
});

Deno.test("decodeScript() rejects other encodings and explains how to convert them", async () => {
  const cases: [Uint8Array, RegExp][] = [
    [
      latin1("CREATE TABLE t(a);\n\nINSERT INTO t VALUES ('caf\xe9');"),
      /not UTF-8 text \(line 3\); .*--encoding/,
    ],
    [latin1("\xe9"), /windows-1252/],
    [new TextEncoder().encode("SELECT 'é").subarray(0, -1), /not UTF-8 text \(line 1\)/],
    [utf16("\uFEFFSELECT 1", true).subarray(0, -1), /not UTF-16LE text/],
    [utf16("\uFEFFSELECT '\uD800x'", false), /not UTF-16BE text/],
    [
      latin1("-- MySQL dump 10.13\nINSERT INTO t VALUES (_binary '\xff\xd8');"),
      /MySQL or MariaDB dump.*--listen mysql=/,
    ],
    [Uint8Array.fromHex("fffe000053000000"), /UTF-32; save it as UTF-8/],
    [latin1("SQLite format 3\0\x10\0"), /a SQLite database/],
    [Uint8Array.fromHex("1f8b080000000000"), /compressed.*zcat/],
  ];
  for (const [bytes, message] of cases) {
    for (const chunkBytes of [40, 1_000]) await assert.rejects(decode(bytes, chunkBytes), message);
  }
});
