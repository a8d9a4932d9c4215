import { equal } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { MemoryDirectory } from "../../../../tests/support/memory_directory.ts";
import { isRolledBack } from "./rollback_check.ts";

const PAGE_SIZE = 512;

const pages = (...fillings: number[]) => Buffer.concat(fillings.map((byte) => Buffer.alloc(PAGE_SIZE, byte)));
const words = (...values: number[]) =>
  Buffer.from(values.map((value) => value.toString(16).padStart(8, "0")).join(""), "hex");

/** Returns the journal of a database whose two pages were filled with 1 and 2. It has saved page 2, and a later one. */
function journal({ pageSize = PAGE_SIZE, sectorSize = 512 } = {}): Buffer {
  const header = Buffer.concat([words(0xd9d505f9, 0x20a163d7, 2, 0, 2, sectorSize, pageSize)], 512);
  // The checksum adds every 200th byte.
  return Buffer.concat([
    header,
    ...[3, 2].flatMap((number) => [words(number), pages(number), words(2 * number)]),
  ]);
}

async function isRolledBackWith(
  database: Buffer | undefined,
  saved = journal(),
  path = "db-journal",
): Promise<boolean> {
  const disk = new MemoryDirectory(new ManualClock());
  const files = new GuardedFiles(disk);
  if (database !== undefined) await files.put("db", database);
  await files.put("db-journal", saved);
  return isRolledBack(disk, path);
}

Deno.test("isRolledBack() is true only if the database has its journal's size and pages", async () => {
  equal(await isRolledBackWith(pages(1, 2)), true);
  for (const changed of [pages(1, 9), pages(1, 2, 3), pages(1), undefined]) {
    equal(await isRolledBackWith(changed), false);
  }
});

Deno.test("isRolledBack() is false for a file that is not a valid journal", async () => {
  for (const sizes of [{ pageSize: 0 }, { pageSize: 2 ** 17 }, { sectorSize: 0 }]) {
    equal(await isRolledBackWith(pages(), journal(sizes)), false);
    equal(await isRolledBackWith(pages(1, 2), journal(sizes)), false);
  }
  equal(await isRolledBackWith(journal(), journal(), "db"), false);
});
