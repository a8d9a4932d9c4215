/**
 * Tests the path of pages on a simulated disk: from a statement to the log, to views, to the `.db` file and
 * back.
 */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { toRows } from "../../base/settings.ts";
import type { View } from "../../pages/database.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { StoreFixture } from "../../../tests/support/store_fixture.ts";
import type { MessageFromExecutor } from "../messages.ts";
import { unpackResponses } from "../packed_results.ts";
import { enginesOf } from "../../sql/wasm/load_engine.ts";
import { ExecutorCore } from "./executor_core.ts";
import { sized } from "../../../tests/support/rotation.ts";

const ALL = "SELECT id, v FROM t ORDER BY id";

async function openBench(seed = 1): Promise<StoreFixture> {
  return await StoreFixture.open(new SimDisk({ seed }));
}

Deno.test("a view shows the state published when it was opened, regardless of later writes (promises 2, 3)", async () => {
  const bench = await openBench();
  await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES (1, 'a')");
  await bench.commit();
  const view = bench.openView();
  await bench.write("UPDATE t SET v = 'b'");
  deepStrictEqual((await bench.read(view, ALL)).rows, [[1, "a"]], "the write is not committed yet");
  await bench.commit();
  deepStrictEqual(
    (await bench.read(view, ALL)).rows,
    [[1, "a"]],
    "the write was committed after the view opened",
  );
  const newer = bench.openView();
  deepStrictEqual((await bench.read(newer, ALL)).rows, [[1, "b"]]);
  deepStrictEqual((await bench.read(view, ALL)).rows, [[1, "a"]], "the older view is unchanged");
});

Deno.test("a checkpoint stops at the oldest view and does not affect reads (promise 3)", async () => {
  const bench = await openBench();
  await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES (1, 'a')");
  await bench.commit();
  const old = bench.openView();
  await bench.write("UPDATE t SET v = 'b'");
  await bench.commit();
  await bench.checkpoint();
  strictEqual(bench.database.checkpoint.index, old.index);
  const now = bench.openView();
  deepStrictEqual((await bench.read(old, ALL)).rows, [[1, "a"]]);
  deepStrictEqual((await bench.read(now, ALL)).rows, [[1, "b"]]);
  old.close();
  await bench.write("INSERT INTO t VALUES (2, 'c')");
  await bench.commit();
  await bench.checkpoint();
  strictEqual(bench.database.checkpoint.index, now.index);
  deepStrictEqual((await bench.read(bench.openView(), ALL)).rows, [[1, "b"], [2, "c"]]);
});

Deno.test("a truncated log tail is invisible to the next session and to every view (promise 2)", async () => {
  const bench = await openBench();
  await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES (1, 'kept')");
  await bench.commit();
  await bench.write("INSERT INTO t VALUES (2, 'lost')");
  await bench.loseTail();
  await bench.write("INSERT INTO t VALUES (3, 'after')");
  await bench.commit();
  deepStrictEqual((await bench.read(bench.openView(), ALL)).rows, [[1, "kept"], [3, "after"]]);
});

Deno.test("a request that crashes the instance is identified, its batch is discarded, and the next session works (promise 7)", async () => {
  const bench = await openBench();
  await bench.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
  await bench.commit();
  // Each view deepens the expression in a way that a check of the SQL text cannot detect.
  const views = Array.from(
    { length: 60 },
    (_, i) =>
      `CREATE VIEW v${i} AS SELECT ${Array(900).fill("x").join("+")} AS x FROM ${
        i === 0 ? "(SELECT 1 AS x)" : `v${i - 1}`
      }`,
  );
  await bench.write(...views);
  await bench.commit();
  const tip = bench.log.lastIndex();
  const results = await bench.write(
    "INSERT INTO t VALUES (1, 'innocent')",
    "INSERT INTO t SELECT 2, x FROM v59",
  );
  if (results.diedAt === undefined) {
    // SQLite rejected the statement, so the instance survived and only that request failed.
    strictEqual(unpackResponses(results.responses)[1]!.ok, false);
  } else {
    deepStrictEqual([results.diedAt, results.bodies.length], [1, 0]);
    strictEqual(bench.log.lastIndex(), tip);
    await bench.write("INSERT INTO t VALUES (1, 'innocent')");
  }
  await bench.commit();
  deepStrictEqual((await bench.read(bench.openView(), ALL)).rows, [[1, "innocent"]]);
  const check = await bench.read(bench.openView(), "PRAGMA integrity_check");
  deepStrictEqual(check.rows, [["ok"]]);
});

interface Expected {
  readonly view: View;
  readonly rows: unknown;
}

/**
 * A random sequence of operations. Native SQLite runs the same statements to give the expected contents of
 * every view.
 */
class History {
  readonly #random: SeededRandom;
  #bench: StoreFixture;
  readonly #native = new DatabaseSync(":memory:");
  #views: Expected[] = [];
  /** Uncommitted statements. Native SQLite runs them at commit. */
  #pending: string[] = [];

  constructor(random: SeededRandom, bench: StoreFixture) {
    this.#random = random;
    this.#bench = bench;
  }

  async run(steps: number): Promise<void> {
    await this.#write("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); CREATE INDEX tv ON t (v)".split(";"));
    await this.#commit();
    for (let i = 0; i < steps; i++) await this.#step();
    await this.#commit();
    await this.#checkViews();
    const check = await this.#bench.read(this.#bench.openView(), "PRAGMA integrity_check");
    deepStrictEqual(check.rows, [["ok"]]);
  }

  async #step(): Promise<void> {
    const draw = this.#random.next();
    if (draw < 0.5) await this.#write(this.#statements());
    else if (draw < 0.68) await this.#commit();
    else if (draw < 0.76) await this.#openView();
    else if (draw < 0.82) this.#views.shift()?.view.close();
    else if (draw < 0.9) await this.#bench.checkpoint();
    else if (draw < 0.94) this.#bench.dropSession();
    else if (draw < 0.97) await this.#loseTail();
    else await this.#restart();
    if (this.#random.next() < 0.3) await this.#checkViews();
  }

  #statements(): string[] {
    const id = 1 + Math.floor(this.#random.next() * 200);
    const size = Math.floor(this.#random.next() * 3_000);
    return [
      `INSERT INTO t VALUES (${id}, '${"x".repeat(size)}') ON CONFLICT DO UPDATE SET v = v || '${id}'`,
      `DELETE FROM t WHERE id % 7 = ${id % 7}`,
      `INSERT INTO t SELECT id + 1000, v FROM t WHERE id < 1000 ON CONFLICT DO NOTHING`,
      `INSERT INTO t VALUES (1, 'taken'), (1, 'twice')`,
      "VACUUM",
    ].filter(() => this.#random.next() < 0.35);
  }

  async #write(statements: readonly string[]): Promise<void> {
    if (statements.length === 0) return;
    await this.#bench.write(...statements);
    this.#pending.push(...statements);
  }

  async #commit(): Promise<void> {
    await this.#bench.commit();
    for (const sql of this.#pending) {
      try {
        this.#native.exec(sql);
      } catch {
        // The statement also failed in the session, so it changed nothing.
      }
    }
    this.#pending = [];
  }

  async #openView(): Promise<void> {
    await this.#commit();
    this.#views.push({ view: this.#bench.openView(), rows: this.#rows() });
  }

  async #loseTail(): Promise<void> {
    this.#pending = [];
    await this.#bench.loseTail();
  }

  /** Simulates a power failure while the store is idle. Open views are lost. */
  async #restart(): Promise<void> {
    await this.#commit();
    const { disk } = this.#bench;
    disk.crash();
    this.#bench = await StoreFixture.open(disk);
    this.#views = [];
  }

  async #checkViews(): Promise<void> {
    for (const { view, rows } of this.#views) deepStrictEqual((await this.#bench.read(view, ALL)).rows, rows);
    if (this.#pending.length > 0) return;
    const now = this.#bench.openView();
    deepStrictEqual((await this.#bench.read(now, ALL)).rows, this.#rows());
    now.close();
  }

  #rows(): unknown {
    return this.#native.prepare(ALL).all().map((row) => [row.id, row.v]);
  }
}

Deno.test("random sequences of writes, views, checkpoints, truncations and restarts match native SQLite (promises 2, 3, 4)", async () => {
  for (let seed = 1; seed <= sized(5, 25); seed++) {
    const bench = await openBench(seed);
    try {
      await new History(new SeededRandom(seed), bench).run(60);
    } catch (error) {
      ok(false, `seed ${seed}: ${error instanceof Error ? error.stack : error}`);
    }
  }
});

Deno.test("a database without pages can be queried, and a missing table gives a clear error", async () => {
  const bench = await openBench();
  void bench.database;
  await bench.commit();
  const view = bench.openView();
  deepStrictEqual((await bench.read(view, "SELECT 1 AS one")).rows, [[1]]);
  await rejects(bench.read(view, ALL), { code: "sql_error", message: /no such table: t/ });
});

/**
 * Returns an executor whose clock advances by `stepMs` each time it is read, along with the feed updates for an
 * empty database.
 */
function slowExecutor(stepMs = 10) {
  const responses: MessageFromExecutor[] = [];
  const clock = new ManualClock();
  const core = new ExecutorCore({
    engineFor: enginesOf(),
    disk: new SimDisk({ seed: 1 }),
    clock: {
      nowMs: () => {
        clock.advance(stepMs);
        return clock.nowMs();
      },
      wallMs: () => Math.floor(clock.wallMs()),
      after: (delayMs, callback) => clock.after(delayMs, callback),
    },
    random: new SeededRandom(1),
    cpu: { processMs: () => 0 },
    jobToStop: () => 0,
    post: (message) => responses.push(message),
  });
  const file = { path: undefined, pageSize: 512, index: 0, pageCount: 0, hasSums: false };
  const updates = [{ databaseId: 1, file, versions: new Float64Array(0), keepFrom: 0 }];
  return { responses, clock, core, updates };
}

const job = (jobId: number, runMsMax: number) => ({
  jobId,
  databaseId: 1,
  viewIndex: 0,
  sql: "SELECT 1",
  parameters: [],
  format: "json" as const,
  rowShape: "arrays" as const,
  runMsMax,
});

Deno.test("results are not held during a query with a shorter time limit (promise 7)", async () => {
  const { responses, core, updates } = slowExecutor(0);
  const jobs = [job(1, 30_000), job(2, 29_990), job(3, 300), job(4, 30_000)];
  await core.handle({ kind: "read", jobs, updates });
  deepStrictEqual(responses.flatMap((each) => each.kind === "read_results" ? [each.jobIds] : []), [
    [1, 2],
    [3, 4],
  ]);
});

Deno.test("a query that times out while waiting behind others is rejected without running (promise 5)", async () => {
  const { responses, core, updates } = slowExecutor();
  await core.handle({
    kind: "read",
    jobs: [job(1, 1_000), job(2, 9.5), job(3, 1_000)],
    updates,
  });
  const outcomes = responses.flatMap((response) =>
    response.kind === "read_results" ? unpackResponses(response.responses) : []
  )
    .map((outcome) => outcome.ok ? "ok" : outcome.error.code);
  deepStrictEqual(outcomes, ["ok", "timeout", "ok"]);
});

Deno.test("batch results include the elapsed time", async () => {
  const { responses, clock, core, updates } = slowExecutor();
  const request = {
    kind: "execute",
    statements: [{ sql: "CREATE TABLE t (id)", parameters: [] }],
    format: "json",
    rowShape: "arrays",
    runMsMax: 1_000_000,
  } as const;
  const before = clock.nowMs();
  const batch = { databaseId: 1, batchNumber: 1, isNew: true, updates };
  await core.handle({ kind: "write", jobId: 1, requests: [request], ...batch });
  const [results] = responses;
  ok(results?.kind === "write_results" && results.bodies.length === 1, JSON.stringify(results));
  strictEqual(results.runMs, clock.nowMs() - before - 10, "the time spans the first and last clock reads");
});

/** Runs a batch on a clock that only reading advances. Returns its outcomes, its duration and the stored rows. */
async function runTimed(...writes: (readonly [rowCount: number, runMsMax: number])[]) {
  const { responses, clock, core, updates } = slowExecutor(0.25);
  let batchNumber = 0;
  const run = async (...requests: (readonly [sql: string, runMsMax: number])[]) => {
    const isNew = ++batchNumber === 1;
    await core.handle({
      ...{ kind: "write", jobId: 1, databaseId: 1, batchNumber, isNew, updates: isNew ? updates : [] },
      requests: requests.map(([sql, runMsMax]) => (
        {
          kind: "execute",
          statements: [{ sql, parameters: [] }],
          format: "json",
          rowShape: "arrays",
          runMsMax,
        }
      )),
    });
    const results = responses.pop();
    ok(results?.kind === "write_results", JSON.stringify(results));
    return { outcomes: unpackResponses(results.responses), unfinished: results.unfinished };
  };
  await run(["CREATE TABLE t (n)", 1_000]);
  const insert = (count: number) =>
    `INSERT INTO t WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT ${count}) SELECT count(*) FROM c`;
  const startMs = clock.nowMs();
  const { outcomes, unfinished } = await run(...writes.map(([count, ms]) => [insert(count), ms] as const));
  const ms = clock.nowMs() - startMs;
  const [deleted] = (await run(["DELETE FROM t RETURNING n", 1_000])).outcomes;
  ok(deleted?.ok);
  const stored = toRows<[number]>(deleted.value.bytes).flat();
  return { outcomes: outcomes.map((each) => each.ok ? "ok" : each.error.code), unfinished, ms, stored };
}

const ENDLESS = 1e12;

Deno.test("a write does not start after its deadline, although its batch began before it (promise 5)", async () => {
  const { outcomes, stored } = await runTimed([ENDLESS, 40], [1, 30], [2, 1_000]);
  deepStrictEqual([outcomes, stored], [["statement_timeout", "timeout", "ok"], [2]]);
});

Deno.test("a slow batch returns the writes that have not started", async () => {
  const { outcomes, unfinished, stored } = await runTimed([ENDLESS, 150], [1, 1_000], [2, 1_000]);
  deepStrictEqual([outcomes, unfinished, stored], [["statement_timeout"], [1, 2], []]);
});

Deno.test("a long write gives way, so that an earlier one of its batch commits before its deadline", async () => {
  const { outcomes, unfinished, ms, stored } = await runTimed([1, 60], [ENDLESS, 500], [2, 500]);
  deepStrictEqual([outcomes, unfinished, stored], [["ok"], [1, 2], [1]]);
  ok(ms < 60, `${ms} ms`);
});
