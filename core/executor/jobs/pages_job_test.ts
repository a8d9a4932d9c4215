/** Packs a database's pages into archive files and restores them, on a simulated disk. */
import { Buffer } from "node:buffer";
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { StoreFixture } from "../../../tests/support/store_fixture.ts";
import type { PackedPages } from "../../archive/ltx/packed_pages.ts";
import { LtxWriter } from "../../archive/ltx/writer.ts";
import type { PageNumber } from "../../base/ids.ts";
import { fromBytes } from "../../codec/frames.ts";
import { FileView } from "../../group/reads/file_view.ts";
import type { View } from "../../pages/database.ts";
import { fileShapeOf } from "../../pages/file_shape.ts";
import type { Difference } from "./pages_job.ts";

const PAGE_SIZE = 512;
const RESTORED = "tmp/restored.db";

/** One database's archive, built the way a leader builds it. */
class Archive {
  readonly bench: StoreFixture;
  /** The expected `.db` contents after each archive file. File numbers start at 1. */
  readonly files: Uint8Array[] = [];

  constructor(bench: StoreFixture) {
    this.bench = bench;
    bench.disk.makeDirectory("tmp");
  }

  /** Appends an archive file with the pages that changed since the previous one. */
  async add(view: View): Promise<void> {
    const before = this.files.at(-1) ?? new Uint8Array();
    const now = await this.#fileOf(view);
    const number = this.files.push(now);
    const pageCount = now.length / PAGE_SIZE;
    const changed = Array.from({ length: pageCount }, (_, i) => i + 1).filter((pageNumber) =>
      !Buffer.from(pageOf(before, pageNumber)).equals(pageOf(now, pageNumber))
    );
    const { index, database } = view;
    const writer = new LtxWriter({
      ...{ pageSize: PAGE_SIZE, pageCount, first: number, last: number, timeMs: number, index },
      ...{ clusterHash: 1, databaseId: database.id },
    });
    const chunks = [writer.head];
    for (let at = 0; at < changed.length; at += 5) {
      // The extra page number is beyond the end of the database.
      const pageNumbers = Uint32Array.from([...changed.slice(at, at + 5), pageCount + 1]);
      const job = { kind: "pack", shape: fileShapeOf(view), pageNumbers, crc: writer.crc } as const;
      const packed = await this.bench.runPagesJob(view, job);
      chunks.push(writer.add(fromBytes(packed) as PackedPages));
    }
    this.bench.disk.putFile(nameOf(number), new Uint8Array(Buffer.concat([...chunks, ...writer.end()])));
  }

  /** Returns the bytes that a backup of the view would contain. */
  async #fileOf(view: View): Promise<Uint8Array> {
    const readPages = (_: View, first: PageNumber, count: number) =>
      this.bench.runPagesJob(view, { kind: "read", first, count });
    const file = new FileView(view, { readPages });
    return await file.read(1, file.pageCount);
  }

  async restore(last: number): Promise<Uint8Array> {
    for (let number = 1; number <= last; number++) await this.bench.unpack(nameOf(number), RESTORED);
    return this.bench.disk.contentOf(RESTORED);
  }

  async firstDifference(view: View, first = 1, count = 1_000): Promise<number | null> {
    const job = { kind: "compare", shape: fileShapeOf(view), file: RESTORED, first, count } as const;
    return (fromBytes(await this.bench.runPagesJob(view, job)) as Difference).pageNumber;
  }
}

const nameOf = (number: number): string => `tmp/${number}.ltx`;
const pageOf = (file: Uint8Array, pageNumber: PageNumber): Uint8Array =>
  file.subarray((pageNumber - 1) * PAGE_SIZE, pageNumber * PAGE_SIZE);

async function openArchive(seed: number): Promise<Archive> {
  const archive = new Archive(await StoreFixture.open(new SimDisk({ seed }), PAGE_SIZE));
  void archive.bench.database;
  await archive.bench.commit();
  return archive;
}

function checkIntegrity(file: Uint8Array): void {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, file);
    using db = new DatabaseSync(path);
    deepStrictEqual({ ...db.prepare("PRAGMA integrity_check").get() }, { integrity_check: "ok" });
  } finally {
    Deno.removeSync(path);
  }
}

Deno.test("unpacking archive files in order reproduces the database at each file, for random writes", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = new SeededRandom(seed);
    const archive = await openArchive(seed);
    const { bench } = archive;
    await archive.add(bench.openView());
    await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)", "CREATE INDEX tv ON t (v)");
    for (let step = 0; step < 40; step++) {
      const id = random.integer(1, 40);
      await bench.write(random.pick([
        `INSERT OR REPLACE INTO t VALUES (${id}, zeroblob(${random.integer(0, 5_000)}))`,
        `INSERT OR REPLACE INTO t VALUES (${id}, '${"walraft ".repeat(id)}')`,
        `DELETE FROM t WHERE id >= ${id}`,
        "PRAGMA incremental_vacuum",
        "VACUUM",
      ]));
      await bench.commit();
      if (random.chance(0.3)) await archive.add(bench.openView());
      if (random.chance(0.2)) await bench.checkpoint();
    }
    const newest = bench.openView();
    await archive.add(newest);
    for (let last = 1; last <= archive.files.length; last++) {
      const restored = await archive.restore(last);
      deepStrictEqual(restored, archive.files[last - 1], `seed ${seed}, file ${last}`);
      checkIntegrity(restored);
    }
    strictEqual(await archive.firstDifference(newest), null);
  }
});

Deno.test("comparing pages returns the first difference, including when one side is shorter", async () => {
  const archive = await openArchive(1);
  const { bench } = archive;
  await bench.write("CREATE TABLE t (v)", "INSERT INTO t VALUES (zeroblob(5000))");
  await bench.commit();
  const view = bench.openView();
  await archive.add(view);
  const file = await archive.restore(1);
  const change = (bytes: Uint8Array): void => bench.disk.putFile(RESTORED, bytes);
  const pageCount = file.length / PAGE_SIZE;
  change(file.with(4 * PAGE_SIZE + 511, 1));
  strictEqual(await archive.firstDifference(view), 5);
  strictEqual(await archive.firstDifference(view, 6), null);
  strictEqual(await archive.firstDifference(view, 1, 4), null);
  change(file.subarray(0, -1));
  strictEqual(await archive.firstDifference(view), pageCount);
  change(Uint8Array.from([...file, 0]));
  strictEqual(await archive.firstDifference(view), pageCount + 1);
});

Deno.test("unpacking rejects a corrupt file and a file that does not continue the database", async () => {
  const archive = await openArchive(1);
  const { bench } = archive;
  await archive.add(bench.openView());
  for (const size of [5_000, 10_000]) {
    await bench.write(`CREATE TABLE t${size} AS SELECT zeroblob(${size})`);
    await bench.commit();
    await archive.add(bench.openView());
  }
  await archive.restore(1);
  await rejects(bench.unpack(nameOf(3), RESTORED), { code: "archive_failed", message: /does not continue/ });
  await archive.restore(3);
  const corrupt = bench.disk.contentOf(nameOf(2)).slice();
  corrupt[corrupt.length - 1]! ^= 1;
  bench.disk.putFile("tmp/damaged.ltx", corrupt);
  await rejects(bench.unpack("tmp/damaged.ltx", RESTORED), { code: "archive_failed", message: /checksum/ });
  bench.disk.putFile(RESTORED, new Uint8Array(700));
  await rejects(bench.unpack(nameOf(2), RESTORED), { code: "archive_failed", message: /page size differs/ });
});
