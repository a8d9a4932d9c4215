import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { RollbackCluster } from "../../tests/support/rollback_cluster.ts";
import { NodeError } from "../base/errors.ts";
import type { Node } from "./node.ts";

const TIMEOUT_MS = 10_000;

interface Target {
  readonly name: string;
  /** An index at which the database contained only row 1. */
  readonly past: number;
  readonly file: readonly Uint8Array[];
}

type Run = (node: Node, target: Target, idempotencyKey: string) => Promise<{ index: number }>;

/** Each request, with the rows that remain after it runs on a database with rows 1 and 2. */
const CHANGES: Readonly<Record<string, readonly [Run, number[]]>> = {
  drop: [(node, { name }, key) => node.dropDatabase(name, TIMEOUT_MS, key), []],
  upload: [
    (node, { name, file }, key) => node.restore(name, ReadableStream.from(file), TIMEOUT_MS, undefined, key),
    [1],
  ],
  restore: [
    (node, { name, past }, idempotencyKey) =>
      node.restoreAsOf(name, { asOf: { index: past }, replace: true, idempotencyKey, timeoutMs: TIMEOUT_MS }),
    [1],
  ],
  rollback: [
    (node, { name, past }, idempotencyKey) =>
      node.rollback(name, {
        target: { index: past },
        keepAs: `${name}-old`,
        idempotencyKey,
        timeoutMs: TIMEOUT_MS,
      }),
    [1],
  ],
  swap: [
    (node, { name }, idempotencyKey) => {
      const keepAs = `${name}-other`;
      return node.rollback(name, {
        target: { database: keepAs },
        keepAs,
        idempotencyKey,
        timeoutMs: TIMEOUT_MS,
      });
    },
    [7],
  ],
};

async function prepare(bench: RollbackCluster, name: string): Promise<Target> {
  const { cluster } = bench;
  await bench.write("CREATE TABLE t AS SELECT 7 AS a", `${name}-other`);
  const past = await bench.write("CREATE TABLE t AS SELECT 1 AS a", name);
  const { chunks } = await cluster.finish(cluster.node(bench.leader).backup(name, TIMEOUT_MS));
  const file = await cluster.finish(Array.fromAsync(chunks, (chunk) => chunk.slice()));
  await bench.insert(2, name);
  return { name, past, file };
}

async function addRow(bench: RollbackCluster, name: string): Promise<void> {
  await bench.write("CREATE TABLE IF NOT EXISTS t (a)", name);
  await bench.insert(9, name);
}

async function rowsOf({ cluster, leader }: RollbackCluster, database: string): Promise<unknown[]> {
  return (await cluster.rows(leader, "SELECT a FROM t ORDER BY rowid", { database })).flat();
}

/** Suspends `run` permanently after `count` calls to the leader. @returns false if it finished first */
async function interrupt(
  bench: RollbackCluster,
  count: number,
  run: () => Promise<unknown>,
): Promise<boolean> {
  const { calls } = bench.cluster.node(1).member;
  const atLeader = calls.atLeader.bind(calls);
  const { promise: stopped, resolve } = Promise.withResolvers<boolean>();
  calls.atLeader = async (...call) => {
    const result = await atLeader(...call);
    if (--count > 0) return result;
    resolve(true);
    return await new Promise(() => {});
  };
  const wasStopped = await bench.cluster.finish(Promise.race([stopped, run().then(() => false)]));
  calls.atLeader = atLeader;
  return wasStopped;
}

Deno.test("promise 5: concurrent attempts and later retries of a catalog change get one result on every node", async () => {
  const bench = await RollbackCluster.start(3);
  const { cluster } = bench;
  for (const [name, [run, rows]] of Object.entries(CHANGES)) {
    const target = await prepare(bench, name);
    const everywhere = () =>
      cluster.finish(Promise.all([1, 2, 3].map((id) => run(cluster.node(id), target, "k"))));
    const results = await everywhere();
    await addRow(bench, name);
    await cluster.finish(cluster.node(1).transferLeadership(undefined, TIMEOUT_MS));
    for (const result of [...results, ...await everywhere()]) deepStrictEqual(result, results[0], name);
    deepStrictEqual(await rowsOf(bench, name), [...rows, 9], name);
    deepStrictEqual(cluster.node(bench.leader).member.group.options.store.staged(), []);
  }
  await cluster.close();
});

for (const [kind, [run, rows]] of Object.entries(CHANGES)) {
  Deno.test(`promise 5: a keyed ${kind} takes effect once if the leader crashes after any step`, async () => {
    const bench = await RollbackCluster.start(1, { retainMs: 3_600_000 });
    const { cluster } = bench;
    const seen = new Set<boolean>();
    for (let count = 1;; count++) {
      const target = await prepare(bench, `db${count}`);
      const { name } = target;
      const idOf = () => cluster.node(1).member.group.options.store.find(name)?.id;
      const id = idOf();
      if (!await interrupt(bench, count, () => run(cluster.node(1), target, "k"))) break;
      const tookEffect = idOf() !== id;
      seen.add(tookEffect);
      bench.crash(1);
      await cluster.boot(1);
      await addRow(bench, name);
      const result = await cluster.finish(run(cluster.node(1), target, "k"));
      await addRow(bench, name);
      deepStrictEqual(await cluster.finish(run(cluster.node(1), target, "k")), result);
      deepStrictEqual(
        await rowsOf(bench, name),
        tookEffect ? [...rows, 9, 9] : [...rows, 9],
        `step ${count}`,
      );
    }
    strictEqual(seen.size, 2);
    await cluster.close();
  });
}

Deno.test("a retry does not run again when a later replacement hides the outcome of the first attempt", async () => {
  const bench = await RollbackCluster.start(1);
  const { cluster } = bench;
  const target = await prepare(bench, "shop");
  const upload = (key: string) => CHANGES.upload![0](cluster.node(1), target, key);
  // The five calls are one to begin, one for the pages, two for the plan and one for the activation.
  ok(await interrupt(bench, 5, () => upload("first")));
  await cluster.finish(upload("second"));
  await addRow(bench, "shop");
  await rejects(cluster.finish(upload("first")), { code: "commit_unknown", message: /use a new key/ });
  deepStrictEqual(await rowsOf(bench, "shop"), [1, 9]);
  await cluster.close();
});

Deno.test("a delayed drop does not remove the database that has taken the name", async () => {
  const bench = await RollbackCluster.start(2);
  const { cluster } = bench;
  const { calls } = cluster.node(2).member;
  const atLeader = calls.atLeader.bind(calls);
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  calls.atLeader = async (method, ...rest) => {
    if (method === "drop_database") {
      arrived.resolve();
      await released.promise;
    }
    return await atLeader(method, ...rest);
  };
  const delayed = cluster.node(2).dropDatabase("main", TIMEOUT_MS, "k");
  await cluster.finish(arrived.promise);
  const result = await cluster.finish(cluster.node(1).dropDatabase("main", TIMEOUT_MS, "k"));
  await addRow(bench, "main");
  released.resolve();
  deepStrictEqual(await cluster.finish(delayed), result);
  deepStrictEqual(await rowsOf(bench, "main"), [9]);
  await cluster.close();
});

Deno.test("a key belongs to one request, unless that request failed", async () => {
  const bench = await RollbackCluster.start(1);
  const { cluster } = bench;
  const node = cluster.node(1);
  const { file } = await prepare(bench, "shop");
  const upload = (chunks: readonly Uint8Array[], since?: number) =>
    cluster.finish(node.restore("shop", ReadableStream.from(chunks), TIMEOUT_MS, since, "k"));
  await rejects(upload(file, 0), { code: "database_exists" });
  await upload(file);
  await rejects(upload(file.map((chunk) => chunk.with(-1, 99))), { code: "idempotency_mismatch" });
  await rejects(cluster.finish(node.dropDatabase("shop", TIMEOUT_MS, "k")), { code: "idempotency_mismatch" });
  await cluster.close();
});

Deno.test("a keyed drop works when the disk has no space for its key", async () => {
  const { cluster } = await RollbackCluster.start(1);
  const node = cluster.node(1);
  node.write = () => Promise.reject(new NodeError("disk_full", "The disk is full"));
  await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "k"));
  strictEqual(node.changeIndex("main"), 0);
  await cluster.close();
});

Deno.test("keys stored in format 1 remain readable", async () => {
  const bench = await RollbackCluster.start(1);
  const { cluster } = bench;
  const script = await Deno.readTextFile(new URL("../../tests/formats/request_keys/1.sql", import.meta.url));
  for (const sql of script.trim().split("\n")) await bench.write(sql, "_walraft");
  const node = cluster.node(1);
  deepStrictEqual(await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "finished")), { index: 77 });
  await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "interrupted"));
  deepStrictEqual(await rowsOf(bench, "main"), [1, 2]);
  await cluster.close();
});
