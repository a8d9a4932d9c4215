import { equal, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { latin1, utf16 } from "../../tests/support/memory_file.ts";
import { decodeFile, FileDecoder } from "./file_encoding.ts";

function decode(bytes: Uint8Array, encoding?: string, chunkBytes: number = bytes.length): string {
  const decoder = new FileDecoder(bytes, { encoding });
  let text = "";
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    text += decoder.decode(bytes.subarray(at, at + chunkBytes));
  }
  return text + decoder.end();
}

Deno.test("the encoding is what the byte order mark declares, or the option, or UTF-8", () => {
  const marked = "\ufeffDvořák";
  for (const bytes of [Buffer.from("Dvořák"), Buffer.from(marked), utf16(marked), utf16(marked, false)]) {
    equal(decodeFile(bytes), "Dvořák");
  }
  equal(decode(latin1("Dvo\xf8\xe1k"), "windows-1250"), "Dvořák");
  equal(decode(utf16("Dvořák", false), "utf-16be"), "Dvořák");
});

Deno.test("an option must agree with the byte order mark", () => {
  equal(decode(Buffer.from("\ufeffé"), "UTF8"), "é");
  for (const isLittle of [true, false]) equal(decode(utf16("\ufeffé", isLittle), "UTF-16"), "é");
  throws(
    () => decode(Buffer.from("\ufeffé"), "latin1"),
    /declares UTF-8, which contradicts --encoding latin1/,
  );
  throws(() => decode(Buffer.from("\ufeffé"), "utf-16"), /declares UTF-8, which contradicts/);
  throws(() => decode(utf16("\ufeffé", false), "utf-16le"), /declares UTF-16BE, which contradicts/);
});

Deno.test("UTF-16 without a byte order mark is rejected, even if its bytes are valid UTF-8", () => {
  for (const text of ["name\n", "\nSELECT 1", "Имя\nИван", "Dvořák"]) {
    for (const bytes of [utf16(text), utf16(text, false)]) {
      for (const encoding of [undefined, "utf-8", "windows-1252"]) {
        throws(() => decode(bytes, encoding), /NUL .*UTF-16 without a byte order mark; .*--encoding/);
      }
    }
  }
  throws(() => decode(Uint8Array.fromHex("fffe000053000000")), /probably UTF-32; save it as UTF-8$/);
  equal(decode(Buffer.from("name\na\0b\n")), "name\na\0b\n");
});

Deno.test("an invalid byte is reported with its line, wherever the chunks end", () => {
  const bytes = Buffer.concat([Buffer.from("José\né\né\n"), latin1("Ren\xe9e\nlast\n")]);
  for (let size = 1; size <= bytes.length; size++) {
    throws(() => decode(bytes, undefined, size), /not UTF-8 text \(line 4\); .*--encoding/);
  }
  throws(() => decode(Buffer.from("a\né").subarray(0, -1)), /not UTF-8 text \(line 2\)/);
});

Deno.test("an error suggests --encoding only where that option can help", () => {
  throws(() => decodeFile(latin1("\xe9")), /; save it as UTF-8$/);
  throws(() => decode(latin1("\xef\xbb\xbf\xe9")), /mixes encodings; save it as UTF-8$/);
});
