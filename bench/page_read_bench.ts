/**
 * Measures the cost of verifying page checksums. It reads 4 KiB pages in random order from a log and from a
 * `.db` file in the OS page cache, with and without checksums, and also times checkpoints.
 *
 *     deno run -A bench/page_read_bench.ts [--smoke]
 */
import { crc32 } from "../core/codec/crc32.ts";
import { DenoDisk } from "../core/host/deno_disk.ts";
import { Log } from "../core/log/log.ts";
import { chainHash } from "../core/log/record.ts";
import { SegmentReader } from "../core/log/segment_reader.ts";
import { copyPages } from "../core/pages/checkpoint_file.ts";
import { orderCheckpoint, planCheckpoint } from "../core/pages/checkpoint_plan.ts";
import { Database } from "../core/pages/database.ts";
import { decodeEntryBody, encodePages, type PagesBody } from "../core/pages/entry_body.ts";
import { FeedCursor } from "../core/pages/feed.ts";
import { LogPageSource } from "../core/pages/log_page_source.ts";
import { EntryType } from "../core/raft/message.ts";
import { pageIndexOf } from "../tests/support/page_index_of.ts";
import { SeededRandom } from "../tests/support/seeded_random.ts";

const PAGE = 4_096;
const PAGES_PER_ENTRY = 64;

interface Sizes {
  readonly pages: number;
  readonly reads: number;
  readonly rounds: number;
}

class Bench {
  readonly #random = new SeededRandom(1);
  readonly #page = new Uint8Array(PAGE);
  readonly #order: readonly number[];
  readonly #rounds: number;

  constructor({ pages, reads, rounds }: Sizes) {
    this.#order = Array.from({ length: reads }, () => this.#random.integer(1, pages));
    this.#rounds = rounds;
  }

  /** Prints the fastest of several rounds. */
  measure(name: string, read: (pageNumber: number, into: Uint8Array) => unknown): void {
    let bestMs = Infinity;
    for (let round = 0; round < this.#rounds; round++) {
      const startedMs = performance.now();
      for (const pageNumber of this.#order) read(pageNumber, this.#page);
      bestMs = Math.min(bestMs, performance.now() - startedMs);
    }
    const nsPerPage = bestMs * 1e6 / this.#order.length;
    console.log(`${name.padEnd(44)} ${nsPerPage.toFixed(0).padStart(7)} ns per page`);
  }
}

async function fillLog(
  disk: DenoDisk,
  pages: number,
): Promise<{ database: Database; segments: SegmentReader }> {
  const base = { index: 1, term: 1, hash: 0 };
  const { log } = await Log.open(disk, { clusterId: "0".repeat(32), base });
  const database = new Database(1, "main", PAGE, true);
  const random = new SeededRandom(2);
  for (let first = 1; first <= pages; first += PAGES_PER_ENTRY) {
    const frames = Array.from({ length: Math.min(PAGES_PER_ENTRY, pages - first + 1) }, (_, i) => ({
      pageNumber: first + i,
      bytes: new Uint8Array(PAGE).fill(random.integer(0, 255)),
    }));
    const pageCount = first + frames.length - 1;
    const options = { databaseId: 1, pageSize: PAGE, pageCount, wallMs: 0, entryBytesMax: 1e6 };
    const [data] = encodePages(frames, options) as [Uint8Array];
    const index = log.lastIndex() + 1;
    const hash = chainHash(log.hashAt(index - 1) ?? 0, 1, index, EntryType.data, data);
    log.append([{ index, term: 1, type: EntryType.data, hash, data }], 0);
    database.append(index, decodeEntryBody(data) as PagesBody, log.positionOf(index));
    if (index % 64 === 0) await log.sync();
  }
  await log.sync();
  database.publish(log.lastIndex());
  const segments = new SegmentReader(disk, log.segments().list);
  await log.close();
  return { database, segments };
}

async function checkpoint(disk: DenoDisk, segments: SegmentReader, database: Database) {
  const startedMs = performance.now();
  const copy = planCheckpoint(orderCheckpoint(database, database.published));
  const plannedMs = performance.now();
  await copyPages(disk, segments, copy);
  const nsPerPage = (ms: number) => (ms * 1e6 / copy.pageNumbers.length).toFixed(0).padStart(7);
  console.log(`${"checkpoint, planned".padEnd(44)} ${nsPerPage(plannedMs - startedMs)} ns per page`);
  const copied = nsPerPage(performance.now() - plannedMs);
  console.log(`${"checkpoint, copied".padEnd(44)} ${copied} ns per page, syncs included`);
}

async function run(directory: string, sizes: Sizes): Promise<void> {
  const disk = new DenoDisk(directory);
  disk.makeDirectory("db");
  const bench = new Bench(sizes);
  const { database, segments } = await fillLog(disk, sizes.pages);
  const pages = pageIndexOf(database);
  const sample = new Uint8Array(PAGE).fill(7);
  bench.measure("checksum alone", () => crc32(sample));
  bench.measure("log, unchecked", (pageNumber, into) => {
    segments.readAt(pages.locate(pageNumber, Infinity)!, into);
  });
  const inLog = new LogPageSource(disk, segments, database.file);
  for (const update of new FeedCursor(database, "published").readAll()) inLog.update(update);
  bench.measure("log, checked", (pageNumber, into) => inLog.readPage(pageNumber, into));
  for (let i = 0; i < 2; i++) await checkpoint(disk, segments, database);
  const state = { index: database.published, pageCount: sizes.pages };
  database.checkpointed(state);
  for (const hasSums of [false, true]) {
    const source = new LogPageSource(disk, segments, { ...database.file, hasSums });
    source.update({
      databaseId: 1,
      file: { ...database.file, hasSums },
      versions: new Float64Array(0),
      keepFrom: 0,
    });
    const name = `.db file, ${hasSums ? "checked" : "unchecked"}`;
    bench.measure(name, (pageNumber, into) => source.readPage(pageNumber, into));
    source.close();
  }
  segments.close();
}

if (import.meta.main) {
  const smoke = Deno.args.includes("--smoke");
  const sizes = smoke
    ? { pages: 200, reads: 200, rounds: 1 }
    // With a 64 MiB database, all checksums fit in a reader's cache. With 512 MiB, only half of them fit.
    : [16_384, 131_072].map((pages) => ({ pages, reads: 100_000, rounds: 5 }));
  for (const each of [sizes].flat()) {
    console.log(`${each.pages} pages`);
    const directory = await Deno.makeTempDir();
    try {
      await run(directory, each);
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  }
}
