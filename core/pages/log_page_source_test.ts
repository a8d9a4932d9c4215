import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { crc32 } from "../codec/crc32.ts";
import { Log } from "../log/log.ts";
import { chainHash } from "../log/record.ts";
import { SegmentReader } from "../log/segment_reader.ts";
import { EntryType } from "../raft/message.ts";
import { Database } from "./database.ts";
import { decodeEntryBody, encodePages, framePositions, type PagesBody } from "./entry_body.ts";
import { type DatabaseFile, FeedCursor } from "./feed.ts";
import { LogPageSource } from "./log_page_source.ts";
import { type PageCorruption, PageCorruptionError } from "./page_corruption.ts";
import { encodeSumsHeader } from "./page_sums.ts";

const PAGE = 512;

interface Written {
  readonly index: number;
  readonly positions: Float64Array;
  readonly checksums: Uint32Array;
}

/** A database whose entries are stored in a real log. */
class Bench {
  /** The database starts from a three-page checkpoint. */
  readonly database = new Database(1, "main", PAGE, true, { index: 1, pageCount: 3 });
  readonly segments: SegmentReader;
  readonly damage: PageCorruption[] = [];
  cursor = new FeedCursor(this.database, "published");

  constructor(readonly disk: SimDisk, readonly log: Log) {
    this.segments = new SegmentReader(disk, []);
    this.database.publish(1);
  }

  static async open(): Promise<Bench> {
    const disk = new SimDisk({ seed: 1 });
    const base = { index: 1, term: 1, hash: 0 };
    const { log } = await Log.open(disk, { clusterId: "0".repeat(32), base, fillAheadBytes: 0 });
    return new Bench(disk, log);
  }

  /** Writes pages filled with `value`. */
  append(value: number, pageNumbers: readonly number[], pageCount: number): Written {
    const frames = pageNumbers.map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(PAGE).fill(value) }));
    const [data] = encodePages(frames, {
      databaseId: 1,
      pageSize: PAGE,
      pageCount,
      wallMs: 0,
      entryBytesMax: 1e6,
    });
    const index = this.log.lastIndex() + 1;
    const hash = chainHash(this.log.hashAt(index - 1)!, 1, index, EntryType.data, data!);
    this.log.append([{ index, term: 1, type: EntryType.data, hash, data: data! }], 0);
    this.segments.update(this.log.segments().list);
    const body = decodeEntryBody(data!) as PagesBody;
    const position = this.log.positionOf(index);
    this.database.append(index, body, position);
    this.database.publish(index);
    return { index, positions: framePositions(body, position), checksums: body.checksums };
  }

  source(file?: readonly number[], hasSums = false): LogPageSource {
    if (file !== undefined) {
      this.disk.putFile("db/main.db", Uint8Array.from(file.flatMap((value) => Array(PAGE).fill(value))));
    }
    if (file !== undefined && hasSums) {
      const sums = Uint32Array.from(file, (value) => crc32(new Uint8Array(PAGE).fill(value)));
      const header = encodeSumsHeader(PAGE);
      this.disk.putFile("db/main.sum", Uint8Array.of(...header, ...new Uint8Array(sums.buffer)));
    }
    const described = this.file(file?.length ?? 0, hasSums);
    const source = new LogPageSource(
      this.disk,
      this.segments,
      described,
      (corruption) => this.damage.push(corruption),
    );
    this.cursor = new FeedCursor(this.database, "published");
    this.follow(source, described);
    return source;
  }

  /** Describes the `.db` file with the checkpoint's page count, regardless of the file's real size. */
  file(pageCount: number, hasSums: boolean): DatabaseFile {
    return { ...this.database.file, path: pageCount === 0 ? undefined : "db/main.db", hasSums };
  }

  /** @param file overrides the file that the feed reports */
  follow(source: LogPageSource, file?: DatabaseFile): void {
    for (const update of this.cursor.readAll()) {
      source.update(file === undefined ? update : { ...update, file });
    }
  }

  /** Returns the file and offset of a log position. */
  placeOf(position: number): [path: string, offset: number] {
    const segment = this.log.segments().list.findLast(({ startPosition }) => startPosition <= position)!;
    return [segment.path, position - segment.startPosition];
  }
}

/** Returns each page's fill value, or undefined beyond the end of the database. */
function shown(source: LogPageSource, count: number): (number | undefined)[] {
  return Array.from({ length: count }, (_, i) => {
    const page = new Uint8Array(PAGE).fill(255);
    if (!source.readPage(i + 1, page)) return undefined;
    strictEqual(page.every((byte) => byte === page[0]), true);
    return page[0];
  });
}

Deno.test("LogPageSource takes the newest version at its index from the log, the rest from the file", async () => {
  const bench = await Bench.open();
  const view = bench.database.openView();
  bench.append(11, [1, 2], 3);
  const second = bench.append(12, [2], 3);
  const source = bench.source([1, 2, 3]);
  deepStrictEqual(shown(source, 4), [11, 12, 3, undefined]);
  source.at = second.index - 1;
  deepStrictEqual(shown(source, 3), [11, 11, 3]);
  source.close();
  view.close();
});

Deno.test("LogPageSource: unwritten pages and pages beyond an earlier shrink read as zeros (promise 4)", async () => {
  const bench = await Bench.open();
  bench.append(11, [1], 1);
  bench.append(12, [3], 4);
  deepStrictEqual(shown(bench.source([1, 2, 3]), 5), [11, 0, 12, 0, undefined]);
  deepStrictEqual(shown(bench.source(), 4), [11, 0, 12, 0]);
});

Deno.test("LogPageSource follows the feed across a checkpoint", async () => {
  const bench = await Bench.open();
  bench.append(11, [1], 1);
  const source = bench.source();
  bench.append(12, [1, 2], 2);
  bench.follow(source);
  deepStrictEqual(shown(source, 2), [12, 12]);
  bench.database.checkpointed({ index: bench.log.lastIndex(), pageCount: 2 });
  bench.disk.putFile("db/main.db", new Uint8Array(2 * PAGE).fill(12));
  bench.follow(source);
  deepStrictEqual(shown(source, 3), [12, 12, undefined]);
});

Deno.test("LogPageSource throws if a page's segment is missing", async () => {
  const bench = await Bench.open();
  bench.append(11, [1], 1);
  const source = bench.source();
  bench.segments.update([]);
  throws(() => shown(source, 1), /no segment holds this position/);
});

/** Reads every page, and returns "damaged" for corrupt ones. */
function found(source: LogPageSource, count: number): unknown[] {
  return Array.from({ length: count }, (_, i) => {
    try {
      const page = new Uint8Array(PAGE);
      source.readPage(i + 1, page);
      return page[PAGE - 1];
    } catch (error) {
      if (error instanceof PageCorruptionError) return "damaged";
      throw error;
    }
  });
}

Deno.test("LogPageSource detects a flipped bit in the log and still reads other pages", async () => {
  const bench = await Bench.open();
  const { positions, checksums } = bench.append(11, [1, 2], 3);
  const source = bench.source([1, 2, 3], true);
  bench.disk.flipBit(...bench.placeOf(positions[1]! + 300), 5);
  deepStrictEqual(found(source, 3), [11, "damaged", 3]);
  deepStrictEqual(bench.damage, [
    { place: "log", position: positions[1]!, pageNumber: 2, at: Infinity, expected: checksums![1]! },
  ]);
  bench.disk.flipBit(...bench.placeOf(positions[1]! + 300), 5);
  deepStrictEqual(found(source, 3), [11, 11, 3], "repaired");
});

Deno.test("LogPageSource detects a flipped bit in the .db or .sum file until it is repaired", async () => {
  for (const [path, offset] of [["db/main.db", 2 * PAGE - 1], ["db/main.sum", 16 + 4 + 2]] as const) {
    const bench = await Bench.open();
    const source = bench.source([1, 2, 3], true);
    deepStrictEqual(found(source, 1), [1]);
    bench.disk.flipBit(path, offset, 0);
    // Drop the block of checksums that was cached before the corruption.
    bench.follow(source, bench.file(3, true));
    source.at = 7;
    deepStrictEqual(found(source, 3), [1, "damaged", 3], path);
    strictEqual(bench.damage.length, 1);
    const { expected, ...corruption } = bench.damage[0]!;
    deepStrictEqual(corruption, { place: "file", path: "db/main.db", pageNumber: 2, at: 7 });
    strictEqual(expected === crc32(new Uint8Array(PAGE).fill(2)), path === "db/main.db");
    bench.disk.flipBit(path, offset, 0);
    deepStrictEqual(found(source, 3), [1, 2, 3], "repaired, with the same source");
    source.close();
  }
});

Deno.test("LogPageSource reports a missing checksum or a truncated .db file as corruption", async () => {
  const bench = await Bench.open();
  bench.source([1, 2, 3], true).close();
  const { disk } = bench;
  const sums = disk.contentOf("db/main.sum");
  disk.putFile("db/main.sum", sums.subarray(0, sums.length - 1));
  const source = bench.source([1, 2, 3], false);
  bench.follow(source, bench.file(3, true));
  deepStrictEqual(found(source, 3), [1, 2, "damaged"]);
  strictEqual(bench.damage[0]?.expected, undefined);
  disk.putFile("db/main.sum", sums);
  disk.putFile("db/main.db", disk.contentOf("db/main.db").subarray(0, 2 * PAGE + 1));
  bench.follow(source, bench.file(3, true));
  deepStrictEqual(found(source, 3), [1, 2, "damaged"]);
  disk.remove("db/main.sum");
  bench.follow(source, bench.file(3, true));
  deepStrictEqual(found(source, 3), ["damaged", "damaged", "damaged"]);
  bench.follow(source, { ...bench.file(3, false), pageCount: 2 });
  deepStrictEqual(found(source, 3), [1, 2, 0], "a version 1 record has no checksums");
});

Deno.test("LogPageSource reads ahead in a scan, but verifies each page and ignores faults in later ones", async () => {
  const bench = await Bench.open();
  const values = Array.from({ length: 200 }, (_, at) => at);
  const source = bench.source(values, true);
  bench.append(0, [1], values.length);
  bench.follow(source, { ...bench.file(values.length, true), pageCount: values.length });
  deepStrictEqual(found(source, 200), values);
  const page = new Uint8Array(PAGE);
  bench.disk.flipBit("db/main.db", 59 * PAGE, 0);
  deepStrictEqual(found(source, 59), values.slice(0, 59));
  bench.disk.flipBit("db/main.db", 59 * PAGE, 0);
  deepStrictEqual(
    [source.readPage(60, page), page[0], bench.damage],
    [true, 59, []],
    "repaired after buffering",
  );
  bench.disk.flipBit("db/main.db", 60 * PAGE, 0);
  deepStrictEqual([source.readPage(61, page), page[0]], [true, 60], "served from the buffer");
  deepStrictEqual(found(source, 62).slice(59), [59, "damaged", 61]);
  bench.disk.failReads("db/main.db", 50 * PAGE, 51 * PAGE);
  deepStrictEqual(found(source, 50), values.slice(0, 50));
});
