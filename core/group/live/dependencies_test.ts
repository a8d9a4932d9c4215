import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { StoreFixture } from "../../../tests/support/store_fixture.ts";
import { byteBudget } from "../../base/resources/buffer_limits.ts";
import { LIMITS } from "../../base/limits.ts";
import type { LiveRun } from "../../executor/jobs/live_job.ts";
import { ChangedPages } from "./changed_pages.ts";
import { Dependencies, type Dependent, LiveMemory } from "./dependencies.ts";
import { runTurn } from "./steps.ts";

interface Result extends Dependent {
  readonly sql: string;
  isCurrent?: boolean;
  /** The last run, with its complete read set. */
  run?: Dependent;
}

async function open(random: SeededRandom, liveQueriesBytesMax: number) {
  const fixture = await StoreFixture.open(new SimDisk({ seed: 1 }), 512);
  await fixture.write(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, g, v)",
    "CREATE INDEX t_g ON t (g)",
    `WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 2 FROM n LIMIT 300)
     INSERT INTO t SELECT i, i % 49, 'first value' FROM n`,
  );
  await fixture.commit();
  const cells = { log: fixture.log, markKey: random.bytes(16) };
  const newChanges = () => new ChangedPages(fixture.store, "main", cells);
  const changes = newChanges();
  const memory = new LiveMemory(byteBudget({ ...LIMITS, liveQueriesBytesMax }, "liveQueriesBytesMax"));
  const run = async (sql: string): Promise<Dependent> => {
    changes.collect();
    const view = fixture.openView();
    const queries = [{ sql, parameters: [], format: "json", rowShape: "arrays", timeoutMs: 10_000 }] as const;
    const [outcome] = await fixture.runLiveJob(view, { lane: "long", markKey: cells.markKey, queries });
    view.close();
    return { index: fixture.store.publishedIndex, reads: (outcome as LiveRun).reads };
  };
  const write = async (sql: string): Promise<void> => {
    await fixture.write(sql);
    await fixture.commit();
    changes.collect();
  };
  return { fixture, newChanges, memory, run, write, dependencies: new Dependencies<Result>(changes, memory) };
}

function randomQuery(random: SeededRandom): string {
  const id = random.integer(0, 600);
  if (random.chance(0.1)) return random.pick(["SELECT max(v) FROM t", "PRAGMA user_version"]);
  return `SELECT v FROM t WHERE ${random.pick([`id = ${id}`, `id > ${id} LIMIT 9`, `g = ${id % 49}`])}`;
}

function randomWrite(random: SeededRandom, step: number): string {
  const id = random.integer(0, 600);
  return step % 40 === 39 ? `CREATE TABLE t${step} (v)` : random.pick([
    `REPLACE INTO t VALUES (${id}, ${step % 49}, printf('%.*c', ${random.pick([5, 200, 900])}, 'x'))`,
    `UPDATE t SET v = ${step} WHERE id BETWEEN ${id} AND ${id + 9}`,
    `DELETE FROM t WHERE id BETWEEN ${id} AND ${id + 5}`,
  ]);
}

for (const [seed, bytesMax] of [1e9, 12_000, 1_500].entries()) {
  Deno.test(`a scan finds the same results as checking each one, with ${bytesMax} bytes`, async () => {
    const random = new SeededRandom(seed);
    const { fixture, newChanges, memory, run, write, dependencies } = await open(random, bytesMax);
    const history = newChanges();
    const isAffected = ({ run }: Result) => history.affects(run!.reads, run!.index);
    const results: Result[] = Array.from(
      { length: 40 },
      () => ({ sql: randomQuery(random), index: 0, reads: undefined }),
    );
    // A later write can restore a mark that a scan has already found missing.
    const everAffected = new Set<Dependent>();
    const running = new Set<Result>();
    const finishSome = (chance = 0.1): void => {
      for (const result of [...running].filter(() => random.chance(chance))) {
        dependencies.record(result, result.run!.index, result.run!.reads);
        result.isCurrent = running.delete(result);
        ok(memory.fits(0));
      }
    };
    const scan = () =>
      dependencies.scan(Math.min(...[...running].map(({ run }) => run!.index)), (result) => {
        const isExact = memory.indexed.has(result);
        ok(!isExact || !result.isCurrent || everAffected.has(result.run!), `needless rerun of ${result.sql}`);
        result.isCurrent = false;
      });
    const change = async (step: number): Promise<void> => {
      await write(randomWrite(random, step));
      history.collect();
      for (const result of results) if (result.run && isAffected(result)) everAffected.add(result.run);
    };
    history.collect();
    for (let step = 0; step < 160; step += 2) {
      await change(step);
      for (const result of results.filter((each) => !each.isCurrent && !running.has(each))) {
        result.run = await run(result.sql);
        running.add(result);
      }
      if (random.chance(0.3)) finishSome(1);
      // Runs end and a write arrives between the steps of this scan.
      const steps = scan();
      for (let count = random.integer(0, 8); count > 0 && !steps.next().done; count--) finishSome();
      await change(step + 1);
      while (!steps.next().done) finishSome();
      Array.from(scan());
      deepStrictEqual(results.filter((each) => each.isCurrent && isAffected(each)), [], `step ${step}`);
      history.forgetThrough(0);
    }
    for (const result of results) dependencies.delete(result);
    deepStrictEqual([memory.budget.bytes, memory.indexed.size, memory.marked.size], [0, 0, 0]);
    await fixture.close();
  });
}

Deno.test("a scan that affects 10,000 results takes several turns", async () => {
  const { fixture, run, write, dependencies } = await open(new SeededRandom(1), 1e9);
  const sql = "SELECT v FROM t WHERE id = 2";
  const { index, reads } = await run(sql);
  Array.from(dependencies.scan(Infinity, () => {}));
  for (let i = 0; i < 10_000; i++) dependencies.record({ sql, index, reads: undefined }, index, reads);
  await write("UPDATE t SET v = 'other value' WHERE id = 2");
  const affected = new Set<Result>();
  const steps = dependencies.scan(Infinity, (result) => affected.add(result));
  ok(!runTurn(steps) && affected.size < 5_000);
  Array.from(steps);
  strictEqual(affected.size, 10_000);
  await fixture.close();
});
