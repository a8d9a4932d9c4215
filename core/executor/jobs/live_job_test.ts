import { deepStrictEqual, ok } from "node:assert/strict";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { StoreFixture } from "../../../tests/support/store_fixture.ts";
import { LIMITS } from "../../base/limits.ts";
import type { ReadLane } from "../scheduling/costs.ts";
import type { LiveOutcome } from "./live_job.ts";

const counting = (count: number): string =>
  `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

async function run(
  fixture: StoreFixture,
  lane: ReadLane,
  ...texts: string[]
): Promise<readonly LiveOutcome[]> {
  const options = { parameters: [], format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
  return await fixture.runLiveJob(fixture.openView(), {
    lane,
    queries: texts.map((sql) => ({ sql, ...options })),
  });
}

Deno.test("a slow query stops a shared live job, and completes when it runs alone", async () => {
  const fixture = await StoreFixture.open(new SimDisk({ seed: 1 }));
  await fixture.write("CREATE TABLE t (v)");
  await fixture.commit();
  // The clock advances whenever it is read, so time depends only on the work that SQLite does.
  let nowMs = 0;
  fixture.clock.nowMs = () => nowMs += 0.1;
  const slow = `${counting(200_000)} SELECT count(*) FROM n`;
  const shared = await run(fixture, "short", "SELECT 1", slow, "SELECT 2");
  deepStrictEqual(shared.map((outcome) => "alone" in outcome), [false, true]);
  const [alone] = await run(fixture, "long", slow);
  ok("hash" in alone! && alone.cpuMs > shared[1]!.cpuMs);
});

Deno.test("a live query depends on every page if it reads the header or too many pages", async () => {
  const fixture = await StoreFixture.open(new SimDisk({ seed: 1 }), 512);
  await fixture.write(
    "CREATE TABLE t (v)",
    `${counting(LIMITS.livePagesMax)} INSERT INTO t SELECT zeroblob(400) FROM n`,
  );
  await fixture.commit();
  const texts = ["SELECT 1 FROM t WHERE rowid = 1", "SELECT sum(length(v)) FROM t", "PRAGMA page_count"];
  // The second job would find the pages in SQLite's cache, if that were not emptied.
  for (let job = 0; job < 2; job++) {
    const outcomes = await run(fixture, "short", ...texts);
    deepStrictEqual(outcomes.map((each) => "hash" in each && each.reads?.pages.length), [
      4,
      undefined,
      undefined,
    ]);
  }
});

Deno.test("a scan is recorded by page until it has shrunk", async () => {
  const fixture = await StoreFixture.open(new SimDisk({ seed: 1 }));
  let scanPages: number | undefined;
  const hasMarksAfter = async (...writes: string[]): Promise<boolean> => {
    await fixture.write(...writes);
    await fixture.commit();
    const options = { parameters: [], format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
    const queries = [{ ...options, sql: "SELECT count(*) FROM s", scanPages }];
    const [outcome] = await fixture.runLiveJob(fixture.openView(), {
      lane: "long",
      markKey: new Uint8Array(16),
      queries,
    });
    ok(outcome !== undefined && "hash" in outcome);
    scanPages = outcome.scanPages;
    return outcome.reads!.marks.length > 0;
  };
  ok(!await hasMarksAfter("CREATE TABLE s (v)", ...Array(50).fill("INSERT INTO s VALUES (zeroblob(500))")));
  ok(!await hasMarksAfter("DELETE FROM s WHERE rowid > 30"));
  ok(!await hasMarksAfter("DELETE FROM s WHERE rowid > 5"));
  ok(await hasMarksAfter("DELETE FROM s WHERE rowid > 4"));
});
