/** The commits that count without a valid checksum, and the writes that must not be mistaken for them. */
import { deepStrictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { FRAME_BYTES, PAGE_BYTES, WAL_HEADER } from "../../../tests/support/mounted_pager.ts";
import { WalCommits } from "./wal_commits.ts";
import { checksumBefore, sealFrame, WalLayout } from "./wal_format.ts";

/**
 * Each word is a write to the frame with its digit: `H` its header, `C` a header with a commit mark, `P` its page, and `a`
 * or `b` one half of the page. A header has a valid checksum for the frame's next page, unless a suffix makes it `wrong`,
 * `unsealed` or from an `old` generation. With `*`, the write must commit. `restart` begins a new generation.
 */
const CASES: Record<string, string> = {
  "an encrypted page after its header": "H0:wrong P0 C1:wrong a1 b1*",
  "an encrypted page before its header": "P0 H0:wrong P1 C1:wrong*",
  "checksums after the page": "H0 P0 P0 C1:unsealed P1*",
  "checksums after the header": "P0 H0 P0 P1 C1:unsealed H0 C1*",
  "encrypted, with checksums last": "P0 H0:wrong P0 P1 C1:unsealed H0:wrong C1:wrong*",
  "a header over an abandoned page": "H0:wrong P0 P0 C0:wrong P0*",
  "a header over half of an abandoned page": "H0:wrong P0 b0 C0:wrong a0 b0*",
  "an unsealed header over an abandoned page": "H0 P0 H1 P1 P1 C1:unsealed P1*",
  "a page under an abandoned header": "P0 H0:wrong P1 C1:unsealed P0 H0:wrong P1 C1:wrong*",
  "a page that is overwritten under another generation's header": "C0:old P0 P0",
  "a frame before the earlier ones": "C1:wrong P1",
  "a frame before an abandoned one is replaced": "H0 P0 H1 P1 C2:wrong P2",
  "a wrong checksum after an omitted one": "C0:unsealed P0* H1 P1 C2:wrong P2*",
  "a VFS that changes only some pages": "C0:wrong P0* restart H0 P0 C1:wrong P1*",
};

for (const [name, script] of Object.entries(CASES)) {
  Deno.test(`WalCommits: ${name}`, () => {
    const layout = new WalLayout(PAGE_BYTES);
    const bytes = Buffer.concat([WAL_HEADER], layout.startOf(4));
    const wal = { readAt: (into: Uint8Array, at: number) => bytes.copy(into, 0, at) };
    const words = script.split(" ");
    let commits = new WalCommits(layout, 0);
    const seen = words.map((word, index) => {
      if (word === "restart") return (commits = new WalCommits(layout, 0, commits), word);
      const [, part, digit, flaw] = /^(\w)(\d)(?::(\w+))?/.exec(word)!;
      const [frame, start] = [Number(digit), layout.startOf(Number(digit))];
      const isHeader = part === "H" || part === "C";
      const content = Buffer.alloc(FRAME_BYTES, index + 1);
      if (isHeader) {
        if (words[index + 1]?.startsWith(`P${digit}`) && words[0]![0] !== "P") content.fill(index + 2);
        else bytes.copy(content, 24, start + 24);
        content.writeUInt32BE(5, 0);
        content.writeUInt32BE(part === "C" ? 9 : 0, 4);
        sealFrame(content, WAL_HEADER, checksumBefore(wal, layout, frame));
        if (flaw === "wrong") content[20]! ^= 1;
        if (flaw === "unsealed") content.fill(0, 8, 24);
        if (flaw === "old") content[8]! ^= 1;
      }
      const [at, end] = isHeader ? [0, 24] : [part === "b" ? 500 : 24, part === "a" ? 500 : FRAME_BYTES];
      content.copy(bytes, start + at, at, end);
      const last = commits.noteWrite(wal, start + at, start + end, 1);
      if (last !== undefined) commits.accept(last);
      return word.replace("*", "") + (last === undefined ? "" : "*");
    });
    deepStrictEqual(seen, words);
  });
}
