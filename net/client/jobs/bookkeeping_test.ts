/** Tests that long writes and size quotas do not disturb workers and the cache, and the reverse. */
import assert from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { metric } from "../../../tests/support/node_cluster.ts";
import type { Job } from "./job.ts";

const withCluster = (test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(1, "CREATE TABLE t (a)", test);

function pass({ cluster }: ClientCluster, timeMs: number): Promise<void> {
  return new Promise((resolve) => void cluster.network.clock.after(timeMs, resolve));
}

/** Starts a worker whose jobs run until it is stopped. */
function hangingWorker({ db }: ClientCluster, runs: Job[]): () => Promise<void> {
  const stop = new AbortController();
  const stopped = new Promise((resolve) => stop.signal.addEventListener("abort", resolve));
  const ended = db.jobs("slow", { leaseMs: 3_000, signal: stop.signal }).each((
    job,
  ) => (runs.push(job), stopped));
  return () => (stop.abort(), ended);
}

Deno.test("a worker keeps its job while a transaction blocks the renewal, but a crashed worker does not", () =>
  withCluster(async (fixture) => {
    const { db } = fixture;
    await db.jobs.add([{ name: "slow" }, { name: "crashed" }]);
    const take = async (names: string): Promise<unknown[]> => {
      const input = JSON.stringify({ names, lease_ms: 3_000 });
      return JSON.parse(String((await db.execute("CALL jobs.take(?)", [input])).rows[0]!.result)).jobs;
    };
    const runs: Job[] = [];
    const stop = hangingWorker(fixture, runs);
    await take("crashed");
    await pass(fixture, 100);
    const tx = await db.begin();
    await tx.execute("INSERT INTO t VALUES (1)");
    // This call is ahead of the worker's last renewal in the queue.
    const rival = take("*");
    for (let step = 0; step < 7; step++) {
      await Promise.all([pass(fixture, 600), tx.execute("INSERT INTO t VALUES (1)")]);
    }
    await tx.commit();
    assert.deepEqual(await rival, []);
    await pass(fixture, 2_000);
    assert.deepEqual(
      [runs[0]!.signal.aborted, (await take("slow")).length, (await take("crashed")).length],
      [false, 0, 1],
    );
    await stop();
  }));

Deno.test("a worker keeps its job behind a series of transactions, and during the one that takes jobs", () =>
  withCluster(async (fixture) => {
    const { db } = fixture;
    await db.jobs.add("slow");
    const runs: Job[] = [];
    const stop = hangingWorker(fixture, runs);
    await pass(fixture, 100);
    const begun = [await db.begin(), db.begin()];
    for (const beginning of begun) {
      const tx = await beginning;
      for (let step = 0; step < 7; step++) {
        await Promise.all([pass(fixture, 600), tx.execute("INSERT INTO t VALUES (1)")]);
      }
      if (beginning === begun[1]) {
        const { rows } = await tx.execute("CALL jobs.take(?)", ['{"names":"*","lease_ms":3000}']);
        assert.deepEqual(JSON.parse(String(rows[0]!.result)).jobs, []);
      }
      await tx.commit();
    }
    await pass(fixture, 2_000);
    assert.equal(runs[0]!.signal.aborted, false);
    await stop();
  }));

Deno.test("releasing a hung job keeps the delay of its replacement", () =>
  withCluster(async (fixture) => {
    const { db } = fixture;
    const id = await db.jobs.add("slow", null, { unique: "k" });
    await db.execute("CALL jobs.take(?)", ['{"names":"slow"}']);
    await db.jobs.add("slow", null, { unique: "k", delayMs: 3_600_000 });
    await db.jobs.retry({ id, state: "running" });
    const { rows } = await db.execute("CALL jobs.take(?)", ['{"names":"slow"}']);
    assert.deepEqual(JSON.parse(String(rows[0]!.result)).jobs, []);
  }));

Deno.test("a metric shows a hung job, and an operator can release it", () =>
  withCluster(async (fixture) => {
    const { db, cluster } = fixture;
    const id = await db.jobs.add("slow");
    const runs: Job[] = [];
    const stop = hangingWorker(fixture, runs);
    await pass(fixture, 5_500);
    assert.equal(Math.round(metric(cluster.node(1), "job_oldest_running_seconds")), 5);
    assert.deepEqual([await db.jobs.retry(id), await db.jobs.retry({ id, state: "running" })], [0, 1]);
    await pass(fixture, 1_500);
    assert.equal(runs[0]!.signal.aborted, true);
    await assert.rejects(runs[0]!.done(), { code: "not_found" });
    assert.equal((await db.jobs.show(id))?.state, "waiting");
    await stop();
  }));

Deno.test("a queue that has filled the quota drains, with any concurrency", () =>
  withCluster(async ({ client, db }) => {
    await client.setQuota(db.name, { sizeBytes: 96 * 1024 });
    let left = 0;
    for (const size of [40, 5, 1]) {
      const jobs = Array.from({ length: size }, () => ({ name: "mail", data: "x".repeat(300) }));
      while (await db.jobs.add(jobs).then(() => true, () => false)) left += size;
    }
    const stop = new AbortController();
    const work = async (job: Job) => {
      if (job.id === 1) await job.fail("y".repeat(2_000), { final: true });
      if (--left === 0) stop.abort();
    };
    await db.jobs("mail", { signal: stop.signal }).each(work, { concurrency: 200 });
    assert.deepEqual((await db.jobs.list()).map(({ id, state }) => [id, state]), [[1, "failed"]]);
  }));

Deno.test("expired cache entries make room for a write and for a transaction", () =>
  withCluster(async (fixture) => {
    const { client, db } = fixture;
    await client.setQuota(db.name, { sizeBytes: 256 * 1024 });
    const insert = "INSERT INTO t VALUES (zeroblob(?))";
    const writes = [
      () => db.execute(insert, [15_000]),
      () => db.transaction((tx) => tx.execute(insert, [15_000])),
    ];
    for (const write of writes) {
      for (let page = 0;; page++) {
        if (
          await db.cache.set(`page:${page}`, "x".repeat(10_000), { ttlMs: 5_000 }).then(
            () => false,
            () => true,
          )
        ) break;
      }
      await assert.rejects(write(), { code: "database_full" });
      await pass(fixture, 5_000);
      await write();
    }
    assert.deepEqual((await db.query("SELECT count(*) AS n FROM t")).rows, [{ n: 2 }]);
  }));

Deno.test("a write returns a large response, and a repeat of its key reports that it committed", () =>
  withCluster(async ({ db }) => {
    const insert = () =>
      db.execute("INSERT INTO t VALUES (zeroblob(1100000)) RETURNING a", [], { idempotencyKey: "k" });
    assert.equal(((await insert()).rows[0]!.a as Uint8Array).length, 1_100_000);
    await assert.rejects(insert(), { code: "response_not_stored", retry: "never", mayHaveCommitted: true });
    assert.equal((await db.outcome("k")).state, "committed");
    assert.deepEqual((await db.query("SELECT count(*) AS n FROM t")).rows, [{ n: 1 }]);
  }));

Deno.test("half of a surrogate pair is stored as U+FFFD, inside and outside a transaction", () =>
  withCluster(async ({ db }) => {
    const [insert, text] = ["INSERT INTO t VALUES (?)", "😀😀".slice(0, 3)];
    await db.execute(insert, [text]);
    await db.transaction((tx) => tx.execute(insert, [text]));
    assert.deepEqual((await db.query("SELECT DISTINCT a FROM t")).rows, [{ a: "😀\ufffd" }]);
  }));
