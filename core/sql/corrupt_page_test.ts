/** Tests how queries, writes and checkpoints handle a corrupt page (promise 6). */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { pageIndexOf } from "../../tests/support/page_index_of.ts";
import { SimDisk, type SimOperation } from "../../tests/support/sim_disk.ts";
import { StoreFixture } from "../../tests/support/store_fixture.ts";
import { crc32 } from "../codec/crc32.ts";
import { readCheckpointMeta } from "../pages/checkpoint_meta.ts";
import type { CorruptPageReport, MessageFromExecutor } from "../executor/messages.ts";
import { unpackResponses } from "../executor/packed_results.ts";
import { SqlPool } from "../executor/pool/pool.ts";
import { Quarantine } from "../executor/scheduling/quarantine.ts";
import { SlowStatements } from "../executor/monitoring/slow_statements.ts";

const PAGE = 4_096;
const COUNT = "SELECT count(*), sum(length(v)) FROM t";
const SCAN = "SELECT id FROM t WHERE v = x'00'";
const CORRUPT = { code: "data_damaged", retry: "safe" };

/** Creates a table of about 100 pages. */
async function fill(disk: SimDisk): Promise<StoreFixture> {
  const bench = await StoreFixture.open(disk, PAGE);
  await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
  await bench.write(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) " +
      "INSERT INTO t SELECT i, zeroblob(3000) FROM n",
  );
  await bench.commit();
  return bench;
}

/** Like `fill`, but checkpoints the table into the `.db` file and reopens the store so that nothing is cached. */
async function fillFile(): Promise<StoreFixture> {
  const bench = await fill(new SimDisk({ seed: 1 }));
  await bench.checkpoint();
  await bench.close();
  return await StoreFixture.open(bench.disk, PAGE);
}

/** Returns the Raft log file and offset that store a given byte of a page's newest version. */
function placeInLog(bench: StoreFixture, pageNumber: number, offset: number): [string, number] {
  const position = pageIndexOf(bench.database).locate(pageNumber, Infinity);
  ok(position !== undefined);
  const segment = bench.log.segments().list.findLast(({ startPosition }) => startPosition <= position)!;
  return [segment.path, position - segment.startPosition + offset];
}

Deno.test("a query that reads a corrupt .db page fails with data_damaged and reports it; other queries succeed", async () => {
  const bench = await fillFile();
  const view = bench.openView();
  const intact = bench.disk.contentOf("db/main.db").slice(49 * PAGE, 50 * PAGE);
  bench.disk.flipBit("db/main.db", 49 * PAGE + 100, 3);
  await rejects(bench.read(view, SCAN), CORRUPT);
  deepStrictEqual(bench.takeCorruption(), [
    { place: "file", path: "db/main.db", pageNumber: 50, at: view.index, expected: crc32(intact) },
  ]);
  deepStrictEqual((await bench.read(view, "SELECT max(id) FROM t")).rows, [[100]]);
  await rejects(bench.read(view, SCAN), CORRUPT);
  strictEqual(bench.takeCorruption().length, 1);
  bench.disk.flipBit("db/main.db", 49 * PAGE + 100, 3);
  deepStrictEqual((await bench.read(view, SCAN)).rows, [], "repaired");
  deepStrictEqual(bench.takeCorruption(), []);
});

Deno.test("a query that reads a corrupt Raft log page fails with data_damaged and reports it", async () => {
  const filled = await fill(new SimDisk({ seed: 1 }));
  const bench = await StoreFixture.open(filled.disk, PAGE);
  const view = bench.openView();
  bench.disk.flipBit(...placeInLog(bench, 50, 4_095), 0);
  await rejects(bench.read(view, SCAN), CORRUPT);
  const [corruption] = bench.takeCorruption();
  deepStrictEqual([corruption?.place, corruption?.pageNumber, corruption?.at], ["log", 50, view.index]);
});

for (const pageNumber of [1, 50]) {
  Deno.test(`a write that reads corrupt page ${pageNumber} reports it and replicates none of its batch (promise 5)`, async () => {
    const bench = await fillFile();
    bench.disk.flipBit("db/main.db", (pageNumber - 1) * PAGE + 200, 1);
    const tip = bench.log.lastIndex();
    const { responses, bodies, diedAt } = await bench.write(
      "INSERT INTO t VALUES (1000, 'before')",
      "UPDATE t SET v = 'new' WHERE length(v) = 3000",
      "INSERT INTO t VALUES (1001, 'after')",
    );
    strictEqual(diedAt, pageNumber === 1 ? -1 : 1);
    strictEqual(bodies.length, 0);
    strictEqual(bench.log.lastIndex(), tip);
    const culprit = unpackResponses(responses)[1]!;
    strictEqual(culprit.ok ? undefined : culprit.error.code, "data_damaged");
    const [corruption] = bench.takeCorruption();
    deepStrictEqual(
      [corruption?.place, corruption?.pageNumber, corruption?.at],
      ["file", pageNumber, Infinity],
    );

    bench.disk.flipBit("db/main.db", (pageNumber - 1) * PAGE + 200, 1);
    const again = await bench.write("INSERT INTO t VALUES (1000, 'after the repair')");
    deepStrictEqual([again.diedAt, unpackResponses(again.responses)[0]!.ok], [undefined, true]);
    await bench.commit();
    deepStrictEqual((await bench.read(bench.openView(), COUNT)).rows, [[101, 300_016]]);
  });
}

Deno.test("a checkpoint that reads a corrupt Raft log page does not advance, and succeeds after the repair", async () => {
  const bench = await fillFile();
  const before = readCheckpointMeta(bench.disk, "main");
  await bench.write("UPDATE t SET v = zeroblob(3001) WHERE id > 50");
  await bench.commit();
  const place = placeInLog(bench, 80, 17);
  bench.disk.flipBit(...place, 7);
  await rejects(bench.checkpoint(), CORRUPT);
  const [corruption] = bench.takeCorruption();
  const index = bench.store.publishedIndex;
  deepStrictEqual([corruption?.place, corruption?.pageNumber, corruption?.at], ["log", 80, index]);
  deepStrictEqual(readCheckpointMeta(bench.disk, "main"), { ...before, copiedThrough: index });
  // The checkpoint stopped halfway through the `.db` file. Queries read the overwritten pages from the Raft
  // log.
  deepStrictEqual((await bench.read(bench.openView(), "SELECT count(*) FROM t WHERE id <= 50")).rows, [[50]]);
  bench.disk.flipBit(...place, 7);
  await bench.checkpoint();
  strictEqual(bench.database.checkpoint.index, index);
  deepStrictEqual((await bench.read(bench.openView(), COUNT)).rows, [[100, 300_050]]);
});

Deno.test("a checkpoint that fails on a full disk is not fatal", async () => {
  const bench = await fill(new SimDisk({ seed: 1 }));
  bench.disk.capacityBytes = bench.disk.usedBytes + 50 * PAGE;
  await rejects(bench.checkpoint(), { code: "disk_full" });
  deepStrictEqual((await bench.read(bench.openView(), COUNT)).rows, [[100, 300_000]]);
  bench.disk.capacityBytes = Infinity;
  await bench.checkpoint();
  const reopened = await StoreFixture.open(bench.disk, PAGE);
  deepStrictEqual((await reopened.read(reopened.openView(), COUNT)).rows, [[100, 300_000]]);
});

/** Statements that shrink, grow and update the table created by `fillFile`. */
const CHANGES = [
  "DELETE FROM t WHERE id BETWEEN 20 AND 60",
  "VACUUM",
  "INSERT INTO t SELECT id + 1000, zeroblob(2000) FROM t WHERE id < 40",
  "UPDATE t SET v = zeroblob(2999) WHERE id % 7 = 0",
];

Deno.test("a power failure at any step of a checkpoint leaves all pages readable and checksummed (promise 3)", async () => {
  const bench = await fillFile();
  for (const sql of CHANGES) await bench.write(sql);
  await bench.commit();
  const expected = await bench.read(bench.openView(), COUNT);
  const operations: SimOperation[] = [];
  await bench.close();
  const whole = bench.disk.clone(1);
  const counted = await StoreFixture.open(whole, PAGE);
  whole.onOperation = (operation) => operations.push(operation);
  await counted.checkpoint();
  const first = operations[0]!.number;
  // Choose one in ten of the page writes, and all operations that are not page writes.
  const chosen = operations.filter(({ kind, path }, i) =>
    kind !== "write" || path !== "db/main.db" || i % 10 === 0
  );
  ok(chosen.length > 20, `${chosen.length} operations`);
  for (const { number } of chosen) {
    const disk = bench.disk.clone(number);
    const crashing = await StoreFixture.open(disk, PAGE);
    disk.crashAtOperation(disk.operationCount + 1 + number - first);
    await rejects(crashing.checkpoint());
    disk.crash();
    const reopened = await StoreFixture.open(disk, PAGE);
    for (const repeat of ["after the crash", "after the retry"]) {
      const view = reopened.openView();
      deepStrictEqual(await reopened.read(view, COUNT), expected, `${repeat}, operation ${number}`);
      deepStrictEqual((await reopened.read(view, "PRAGMA integrity_check")).rows, [["ok"]]);
      view.close();
      await reopened.checkpoint();
      strictEqual(reopened.database.checkpoint.hasSums, true);
    }
    deepStrictEqual(reopened.takeCorruption(), []);
  }
});

Deno.test("SqlPool forwards corrupt page reports", () => {
  const reports: CorruptPageReport[] = [];
  const executors: ((message: MessageFromExecutor) => void)[] = [];
  const pool = new SqlPool({
    executorCount: 2,
    endOfTurn: (callback) => callback(),
    clock: new ManualClock(),
    events: { event: () => {} },
    slow: new SlowStatements({ clock: new ManualClock(), events: { event: () => {} } }),
    quarantine: new Quarantine({ clock: new ManualClock(), events: { event: () => {} }, report: () => {} }),
    start: ({ onMessage }) => {
      executors.push(onMessage);
      return { post: () => {}, stopJob: () => {}, lowerPriority: () => {}, terminate: () => {} };
    },
    segments: () => ({ version: 1, list: [] }),
    onFatal: (message) => ok(false, message),
    onCorruptPage: (report) => reports.push(report),
  });
  const corruption = { place: "file", path: "db/main.db", pageNumber: 3, at: 9, expected: 1 } as const;
  const report = { kind: "page_damaged", databaseId: 2, corruption } as const;
  pool.supervisor.warm();
  for (const respond of executors) respond(report);
  deepStrictEqual(reports, [report]);
  pool.stop();
});
