import assert from "node:assert/strict";
import { decodeScript } from "./decode_script.ts";

async function decode(bytes: Uint8Array, chunkBytes: number): Promise<string> {
  const chunks = async function* () {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  };
  return (await Array.fromAsync(decodeScript(chunks()))).join("");
}

const utf16 = (text: string, isLittle: boolean): Uint8Array => {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let at = 0; at < text.length; at++) view.setUint16(2 * at, text.charCodeAt(at), isLittle);
  return new Uint8Array(view.buffer);
};
const latin1 = (text: string): Uint8Array => Uint8Array.from(text, (each) => each.charCodeAt(0));

const TEXT = "SELECT 'é€😀';\r\n-- ü\n";

Deno.test("decodeScript() reads UTF-8 and UTF-16, with or without a byte order mark, in chunks of any size", async () => {
  const utf8 = (text: string) => new TextEncoder().encode(text);
  for (const mark of ["", "\uFEFF"]) {
    for (const bytes of [utf8(mark + TEXT), utf16(mark + TEXT, true), utf16(mark + TEXT, false)]) {
      for (const chunkBytes of [1, 2, 3, 7, 1_000]) {
        assert.equal(await decode(bytes, chunkBytes), TEXT);
      }
    }
  }
  for (const short of ["", ";", "--", "é", "x;\n"]) assert.equal(await decode(utf8(short), 1), short);
});

Deno.test("decodeScript() rejects other encodings and explains how to convert them", async () => {
  const cases: [Uint8Array, RegExp][] = [
    [
      latin1("CREATE TABLE t(a);\n\nINSERT INTO t VALUES ('caf\xe9');"),
      /not UTF-8 text \(line 3\); .*Windows-1252.*iconv/,
    ],
    [latin1("\xe9"), /Windows-1252/],
    [new TextEncoder().encode("SELECT 'é").subarray(0, -1), /not UTF-8 text \(line 1\)/],
    [utf16("\uFEFFSELECT 1", true).subarray(0, -1), /not UTF-16 \(little-endian\) text/],
    [utf16("SELECT '\uD800x'", false), /not UTF-16 \(big-endian\) text/],
    [
      latin1("-- MySQL dump 10.13\nINSERT INTO t VALUES (_binary '\xff\xd8');"),
      /MySQL or MariaDB dump.*--listen mysql=/,
    ],
    [Uint8Array.fromHex("fffe000053000000"), /UTF-32.*iconv/],
    [Uint8Array.fromHex("1f8b080000000000"), /compressed.*zcat/],
  ];
  for (const [bytes, message] of cases) {
    for (const chunkBytes of [40, 1_000]) await assert.rejects(decode(bytes, chunkBytes), message);
  }
});
