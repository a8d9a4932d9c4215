import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { SimDisk, type SimOperation } from "../../tests/support/sim_disk.ts";
import { crc32 } from "../codec/crc32.ts";
import { type CheckpointCopy, copyPages } from "./checkpoint_file.ts";
import {
  type CheckpointMeta,
  encodeCheckpointMeta,
  metaFile,
  readCheckpointMeta,
} from "./checkpoint_meta.ts";
import { PageCorruptionError } from "./page_corruption.ts";
import { encodeSumsHeader, PageSumReader, sumFile } from "./page_sums.ts";

const PAGE = 512;
/** A fake log in which the page at position N is filled with the byte N. */
const LOG = { readAt: (position: number, into: Uint8Array) => void into.fill(position) };
const INDEX = 9;

const sumOf = (value: number) => crc32(new Uint8Array(PAGE).fill(value));

/**
 * Returns a disk with a checkpoint at index 5 whose pages are filled with these values, or an empty disk if
 * there are none.
 */
function openDisk(pages: readonly number[] = [], hasSums = true): SimDisk {
  const disk = new SimDisk({ seed: 1 });
  disk.makeDirectory("db");
  if (pages.length === 0) return disk;
  disk.putFile("db/main.db", Uint8Array.from(pages.flatMap((value) => Array(PAGE).fill(value))));
  disk.putFile(metaFile("main"), encodeCheckpointMeta(recordOf(pages.length, hasSums)));
  if (!hasSums) return disk;
  const header = encodeSumsHeader(PAGE);
  disk.putFile(
    sumFile("main"),
    new Uint8Array([...header, ...new Uint8Array(Uint32Array.from(pages, sumOf).buffer)]),
  );
  return disk;
}

function recordOf(pageCount: number, hasSums: boolean): CheckpointMeta {
  return { databaseId: 1, pageSize: PAGE, pageCount, index: 5, hasSums };
}

/** Returns the first byte of each page. */
function shown(disk: SimDisk): number[] {
  const bytes = disk.contentOf("db/main.db");
  return Array.from({ length: bytes.length / PAGE }, (_, i) => bytes[i * PAGE]!);
}

/** Checks that the `.sum` file has exactly one correct checksum per page. */
function checkSums(disk: SimDisk, message?: string): void {
  const values = shown(disk);
  const sums = new PageSumReader(disk, "main");
  deepStrictEqual(values.map((_, i) => sums.get(i + 1)), values.map(sumOf), message);
  strictEqual(sums.get(values.length + 1), undefined);
  sums.close();
}

interface Wanted {
  readonly pages: readonly number[];
  readonly pageCount: number;
  readonly keep: number;
  /** The file's checkpoint record, if any. */
  readonly record?: CheckpointMeta;
}

function copyOf({ pages, pageCount, keep, record }: Wanted): CheckpointCopy {
  return {
    databaseId: 1,
    index: INDEX,
    file: "db/main.db",
    pageSize: PAGE,
    pageCount,
    keepPageCount: keep,
    versionOf: (page) =>
      pages.includes(page) ? { position: 100 + page, checksum: sumOf(100 + page) } : undefined,
    record,
  };
}

Deno.test("copyPages() updates the copied pages and their checksums, and keeps the others", async () => {
  const disk = openDisk([1, 2, 3]);
  await copyPages(disk, LOG, copyOf({ pages: [2, 5], pageCount: 5, keep: 5, record: recordOf(3, true) }));
  deepStrictEqual(shown(disk), [1, 102, 3, 0, 105]);
  checkSums(disk);
});

Deno.test("copyPages() zeroes pages beyond the smallest size since the last checkpoint (promise 4)", async () => {
  const disk = openDisk([1, 2, 3, 4]);
  await copyPages(disk, LOG, copyOf({ pages: [2], pageCount: 4, keep: 1, record: recordOf(4, true) }));
  deepStrictEqual(shown(disk), [1, 102, 0, 0]);
  checkSums(disk);
});

Deno.test("copyPages() discards the contents of a file that has no record", async () => {
  const disk = openDisk([7, 7, 7, 7, 7]);
  await copyPages(disk, LOG, copyOf({ pages: [1, 3], pageCount: 3, keep: 0 }));
  deepStrictEqual(shown(disk), [101, 0, 103]);
  checkSums(disk);
});

Deno.test("copyPages() computes checksums for a file with a version 1 record", async () => {
  const disk = openDisk([1, 2, 3, 4], false);
  // A stale file from an earlier database with the same name.
  disk.putFile(sumFile("main"), new Uint8Array(4_000).fill(9));
  await copyPages(disk, LOG, copyOf({ pages: [2], pageCount: 5, keep: 3, record: recordOf(4, false) }));
  deepStrictEqual(shown(disk), [1, 102, 3, 0, 0]);
  checkSums(disk);
});

Deno.test("copyPages() makes the files and their directory entries durable (promise 3)", async () => {
  const disk = openDisk();
  await copyPages(disk, LOG, copyOf({ pages: [1, 2], pageCount: 2, keep: 0 }));
  disk.crash();
  deepStrictEqual(shown(disk), [101, 102]);
  checkSums(disk);
});

Deno.test("copyPages() durably records its target index before it changes a page", async () => {
  const disk = openDisk([1, 2, 3]);
  disk.onOperation = ({ kind, path }) => {
    if (path !== "db/main.db" || kind === "sync" || kind === "sync_done") return;
    const crashed = disk.clone(2);
    strictEqual(readCheckpointMeta(crashed, "main").copiedThrough, INDEX);
    strictEqual(readCheckpointMeta(crashed, "main").index, 5);
  };
  await copyPages(disk, LOG, copyOf({ pages: [2], pageCount: 3, keep: 3, record: recordOf(3, true) }));
});

Deno.test("copyPages() copies adjacent pages together, and leaves little unsynced data", async () => {
  const [disk, pageCount] = [openDisk(), 18_000];
  const log = new Uint8Array(pageCount * PAGE);
  for (let i = 0; i < pageCount; i++) log.fill(i % 251, i * PAGE, (i + 1) * PAGE);
  const openFile = disk.openFile.bind(disk);
  let [reads, unsynced] = [0, 0];
  disk.openFile = (path, mode) => {
    const file = openFile(path, mode);
    const sync = file.sync.bind(file);
    return Object.assign(file, { sync: () => (unsynced = 0, sync()) });
  };
  const readAt = (position: number, into: Uint8Array) => {
    ok(++reads < 100 && (unsynced += into.length) < 9e6, `${reads} reads, ${unsynced} unsynced bytes`);
    into.set(log.subarray(position, position + into.length));
  };
  const versionOf = (page: number) => ({ position: (page - 1) * PAGE, checksum: sumOf((page - 1) % 251) });
  await copyPages(disk, { readAt }, { ...copyOf({ pages: [], pageCount, keep: 0 }), versionOf });
  strictEqual(crc32(disk.contentOf("db/main.db")), crc32(log));
  checkSums(disk);
});

Deno.test("copyPages() rejects a corrupt page, and succeeds after it is repaired", async () => {
  const disk = openDisk([1, 2, 3]);
  const copy = copyOf({ pages: [1, 2, 4], pageCount: 4, keep: 4, record: recordOf(3, true) });
  const flipped = {
    readAt: (position: number, into: Uint8Array) => {
      LOG.readAt(position, into);
      if (position === 102) into[100]! ^= 1;
    },
  };
  await rejects(copyPages(disk, flipped, copy), (error) => {
    if (!(error instanceof PageCorruptionError)) return false;
    const expected = sumOf(102);
    deepStrictEqual(error.corruption, { place: "log", position: 102, pageNumber: 2, at: INDEX, expected });
    return true;
  });
  strictEqual(readCheckpointMeta(disk, "main").index, 5);
  strictEqual(shown(disk)[1], 2, "the corrupt page was not copied");
  await copyPages(disk, LOG, copy);
  deepStrictEqual(shown(disk), [101, 102, 3, 104]);
  checkSums(disk);
});

for (const hasSums of [true, false]) {
  Deno.test(`copyPages() gives the same bytes when retried after a power failure at any point (promise 3), checksums before: ${hasSums}`, async () => {
    const job = copyOf({ pages: [1, 5, 6], pageCount: 8, keep: 3, record: recordOf(4, hasSums) });
    const whole = openDisk([1, 2, 3, 4], hasSums).clone(1);
    const operations: SimOperation[] = [];
    whole.onOperation = (operation) => operations.push(operation);
    await copyPages(whole, LOG, job);
    for (const { number } of operations) {
      for (let seed = 1; seed <= 5; seed++) {
        const disk = openDisk([1, 2, 3, 4], hasSums).clone(seed);
        disk.crashAtOperation(number);
        await rejects(copyPages(disk, LOG, job));
        disk.crash();
        disk.crashAtOperation(undefined);
        checkKept(disk, hasSums);
        await copyPages(disk, LOG, job);
        deepStrictEqual(disk.contentOf("db/main.db"), whole.contentOf("db/main.db"), `crash at ${number}`);
        checkSums(disk, `crash at ${number}, seed ${seed}`);
      }
    }
    strictEqual(operations.length > 8, true);
  });
}

/** Checks that pages 2 and 3, which exist only in the file, are intact. */
function checkKept(disk: SimDisk, hasSums: boolean): void {
  deepStrictEqual(shown(disk).slice(1, 3), [2, 3]);
  if (!hasSums) return;
  const sums = new PageSumReader(disk, "main");
  deepStrictEqual([2, 3].map((pageNumber) => sums.get(pageNumber)), [sumOf(2), sumOf(3)]);
  sums.close();
}

Deno.test("copyPages() makes the checksum file's name durable before it creates the database file", async () => {
  const disk = openDisk();
  const syncedWith: boolean[][] = [];
  const syncDirectory = disk.syncDirectory.bind(disk);
  disk.syncDirectory = (path) => {
    syncedWith.push([disk.exists(`${sumFile("main")}.tmp`), disk.exists("db/main.db")]);
    return syncDirectory(path);
  };
  await copyPages(disk, LOG, copyOf({ pages: [1], pageCount: 1, keep: 0 }));
  deepStrictEqual(syncedWith[0], [true, false]);
});
