import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { queryJson } from "../../tests/support/sql_database.ts";
import { StoreFixture } from "../../tests/support/store_fixture.ts";
import type { PageNumber } from "../base/ids.ts";
import { SegmentReader } from "../log/segment_reader.ts";
import { ReaderSession } from "../sql/reader_session.ts";
import { loadEngineModule } from "../sql/wasm/load_engine.ts";
import { FeedCursor } from "./feed.ts";
import { LogPageSource } from "./log_page_source.ts";
import { RECENT_VERSIONS_MAX, RecentChanges } from "./recent_changes.ts";

function entry(index: number, pageCount: number, pages: readonly PageNumber[]): Float64Array {
  return Float64Array.from(pages.flatMap((page) => [index, pageCount, page, 0, 0]));
}

Deno.test("RecentChanges lists the pages that changed between two indexes, in either order", () => {
  const recent = new RecentChanges();
  for (const index of [2, 4, 6]) recent.add(entry(index, 9, [index, index + 1]));
  deepStrictEqual(recent.between(2, 6)?.sort(), [4, 5, 6, 7]);
  deepStrictEqual(recent.between(5, 1)?.sort(), [2, 3, 4, 5]);
  deepStrictEqual(recent.between(4, 5), []);
});

Deno.test("RecentChanges has no list across a shrink or a checkpoint", () => {
  const recent = new RecentChanges();
  recent.add(entry(2, 9, [9]));
  recent.add(entry(3, 5, [1]));
  recent.add(entry(4, 9, [8]));
  deepStrictEqual([recent.between(2, 4), recent.between(3, 4)], [undefined, [8]]);
  // The feed skipped entries 5 and 6, which grew the database.
  recent.checkpointed(6, 20);
  recent.add(entry(7, 20, [2]));
  deepStrictEqual([recent.between(4, 7), recent.between(6, 7)], [undefined, [2]]);
  recent.checkpointed(8, 30);
  recent.add(entry(9, 25, [1]));
  strictEqual(recent.between(8, 9), undefined);
});

Deno.test("RecentChanges forgets old entries, and never returns an incomplete list", () => {
  const recent = new RecentChanges();
  const last = 2 * RECENT_VERSIONS_MAX;
  for (let index = 1; index <= last; index++) recent.add(entry(index, 9, [1, 2, 3]));
  const lists = Array.from({ length: last }, (_, index) => recent.between(index, last));
  lists.forEach((list, index) => ok(list === undefined || list.length === 3 * (last - index)));
  const longest = lists.find((list) => list !== undefined)!.length;
  ok(longest >= RECENT_VERSIONS_MAX - 3 && longest < 2 * RECENT_VERSIONS_MAX, String(longest));
});

Deno.test("RecentChanges releases the versions that a checkpoint makes useless", () => {
  const recent = new RecentChanges();
  for (let index = 1; index <= 100; index++) recent.add(entry(index, 9, [1, 2, 3]));
  recent.checkpointed(99, 9);
  deepStrictEqual([recent.versionCount, recent.between(99, 100)?.sort()], [3, [1, 2, 3]]);
});

class CountingSource extends LogPageSource {
  reads = 0;

  override readPage(pageNumber: PageNumber, into: Uint8Array): boolean {
    this.reads++;
    return super.readPage(pageNumber, into);
  }
}

Deno.test("after a commit, a reader rereads only page 1 and the pages that changed", async () => {
  const fixture = await StoreFixture.open(new SimDisk({ seed: 1 }));
  await fixture.write(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, n, padding)",
    "WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 400) " +
      "INSERT INTO t SELECT i, 2, zeroblob(1000) FROM s",
  );
  const first = await fixture.commit();
  const { database, disk, clock } = fixture;
  const view = database.openView();
  const segments = new SegmentReader(disk, []);
  const source = new CountingSource(disk, segments, database.file);
  const cursor = new FeedCursor(database, "published");
  const ports = { clock, random: new SeededRandom(1), cancel: { isCancelled: () => false } };
  const reader = await ReaderSession.open({ ...ports, module: loadEngineModule("sqlite-wasm"), source });
  const scan = (index: number): { sum: unknown; reads: number } => {
    segments.update(fixture.log.segments().list);
    for (const update of cursor.readAll()) source.update(update);
    source.reads = 0;
    return { sum: queryJson(reader, "SELECT sum(n) FROM t", [], index).rows![0]![0], reads: source.reads };
  };
  const increment = async (id: number): Promise<number> => {
    await fixture.write(`UPDATE t SET n = n + 1 WHERE id = ${id}`);
    return await fixture.commit();
  };
  const all = database.pageCount;
  ok(all > 100);
  deepStrictEqual(scan(first), { sum: 800, reads: all });
  deepStrictEqual(scan(await increment(1)), { sum: 801, reads: 2 });
  await increment(200);
  const last = await increment(400);
  deepStrictEqual(scan(last), { sum: 803, reads: 3 });
  deepStrictEqual(scan(first), { sum: 800, reads: 4 }, "backward");
  deepStrictEqual(scan(last), { sum: 803, reads: 4 }, "forward again");
  view.close();
  await fixture.checkpoint();
  deepStrictEqual(scan(await increment(1)), { sum: 804, reads: 2 }, "after a checkpoint at the cached view");
  await increment(200);
  await fixture.checkpoint();
  deepStrictEqual(scan(await increment(1)), { sum: 806, reads: all }, "after a checkpoint beyond it");
  reader.close();
  await fixture.close();
});
