import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { pageValues } from "../../../tests/support/entry_store.ts";
import { headerOf, ltxFile, STAMP } from "../../../tests/support/scripted_archive.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import type { LtxHeader } from "../ltx/header.ts";
import { unpackFile, unpackSteps } from "./unpack_file.ts";

/** Applies a file to a database of four pages with the value 9. */
function apply(file: string, change: Partial<LtxHeader>, values: Record<number, number>): string {
  const disk = new SimDisk({ seed: 1 });
  const header = headerOf(file, change);
  disk.putFile("db", new Uint8Array(4 * 512).fill(9));
  disk.putFile("ltx", ltxFile(header, values));
  deepStrictEqual(unpackFile(disk, "ltx", "db"), header);
  return pageValues(disk.contentOf("db"), header.pageSize).join("");
}

Deno.test("unpackFile() replaces the file's pages, and gives the database the file's size", () => {
  strictEqual(apply("2", { pageCount: 6 }, { 2: 2, 4: 4, 5: 5, 6: 6 }), "929456");
  strictEqual(apply("2", { pageCount: 2 }, { 1: 1 }), "19");
  strictEqual(apply("9:1-2", { pageCount: 1, pageSize: 4_096 }, { 1: 1 }), "1");
  strictEqual(apply("2", { pageCount: 1, pageSize: 4_096, stamp: STAMP }, { 1: 1 }), "1");
});

Deno.test("unpackFile() rejects a file that does not continue the database", () => {
  for (
    const [change, message] of [
      [{ pageCount: 6 }, /1 of 2 new pages/],
      [{ pageCount: 5, stamp: STAMP }, /2 of 5 new pages/],
      [{ pageCount: 5, pageSize: 4_096 }, /page size differs/],
      [{ pageCount: 2 ** 31 + 1 }, /size limit/],
    ] as const
  ) throws(() => apply("2", change, { 4: 4, 5: 5 }), { code: "archive_failed", message });
});

Deno.test("unpackSteps() pauses every 128 pages, and writes runs that exceed its buffer", () => {
  const disk = new SimDisk({ seed: 1 });
  const values = Array.from({ length: 600 }, (_, at) => at % 251);
  disk.putFile(
    "ltx",
    ltxFile(
      headerOf("9:1-1", { pageCount: 600 }),
      Object.fromEntries(values.map((value, at) => [at + 1, value])),
    ),
  );
  deepStrictEqual(
    [[...unpackSteps(disk, "ltx", "db")].length, pageValues(disk.contentOf("db"))],
    [4, values],
  );
});
