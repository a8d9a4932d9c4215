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

async function prepare(cluster: RollbackCluster, name: string): Promise<Target> {
  await cluster.execute("CREATE TABLE t AS SELECT 7 AS a", `${name}-other`);
  const { index: past } = await cluster.execute("CREATE TABLE t AS SELECT 1 AS a", name);
  const { chunks } = await cluster.finish(cluster.node(cluster.leaderId).backup(name, TIMEOUT_MS));
  const file = await cluster.finish(Array.fromAsync(chunks, (chunk) => chunk.slice()));
  await cluster.insert(2, name);
  return { name, past, file };
}

async function addRow(cluster: RollbackCluster, name: string): Promise<void> {
  await cluster.execute("CREATE TABLE IF NOT EXISTS t (a)", name);
  await cluster.insert(9, name);
}

async function rowsOf(cluster: RollbackCluster, database: string): Promise<unknown[]> {
  return (await cluster.rows(cluster.leaderId, "SELECT a FROM t ORDER BY rowid", { database })).flat();
}

/**
 * Suspends `run` permanently after `count` calls to the leader.
 * @returns false if `run` finished before it could be suspended
 */
async function interrupt(
  cluster: RollbackCluster,
  count: number,
  run: () => Promise<unknown>,
): Promise<boolean> {
  const { calls } = cluster.node(1).member;
  const atLeader = calls.atLeader.bind(calls);
  const { promise: stopped, resolve } = Promise.withResolvers<boolean>();
  calls.atLeader = async (...call) => {
    const result = await atLeader(...call);
    if (--count > 0) return result;
    resolve(true);
    return await new Promise(() => {});
  };
  const wasStopped = await cluster.finish(Promise.race([stopped, run().then(() => false)]));
  calls.atLeader = atLeader;
  return wasStopped;
}

Deno.test("promise 5: concurrent attempts and later retries of a catalog change get one result on every node", async () => {
  const cluster = await RollbackCluster.start(3);
  for (const [name, [run, rows]] of Object.entries(CHANGES)) {
    const target = await prepare(cluster, name);
    const everywhere = () =>
      cluster.finish(Promise.all([1, 2, 3].map((id) => run(cluster.node(id), target, "k"))));
    const results = await everywhere();
    await addRow(cluster, name);
    await cluster.finish(cluster.node(1).transferLeadership(undefined, TIMEOUT_MS));
    for (const result of [...results, ...await everywhere()]) deepStrictEqual(result, results[0], name);
    deepStrictEqual(await rowsOf(cluster, name), [...rows, 9], name);
    deepStrictEqual(cluster.node(cluster.leaderId).member.group.options.store.staged(), []);
  }
  await cluster.close();
});

for (const [kind, [run, rows]] of Object.entries(CHANGES)) {
  Deno.test(`promise 5: a keyed ${kind} takes effect once if the leader crashes after any step`, async () => {
    const cluster = await RollbackCluster.start(1, { retainMs: 3_600_000 });
    const seen = new Set<boolean>();
    for (let count = 1;; count++) {
      const target = await prepare(cluster, `db${count}`);
      const { name } = target;
      const idOf = () => cluster.node(1).member.group.options.store.find(name)?.id;
      const id = idOf();
      if (!await interrupt(cluster, count, () => run(cluster.node(1), target, "k"))) break;
      const tookEffect = idOf() !== id;
      seen.add(tookEffect);
      cluster.crash(1);
      await cluster.boot(1);
      await addRow(cluster, name);
      const result = await cluster.finish(run(cluster.node(1), target, "k"));
      await addRow(cluster, name);
      deepStrictEqual(await cluster.finish(run(cluster.node(1), target, "k")), result);
      deepStrictEqual(
        await rowsOf(cluster, name),
        tookEffect ? [...rows, 9, 9] : [...rows, 9],
        `step ${count}`,
      );
    }
    strictEqual(seen.size, 2);
    await cluster.close();
  });
}

Deno.test("a retry does not run again when a later replacement hides the outcome of the first attempt", async () => {
  const cluster = await RollbackCluster.start(1);
  const target = await prepare(cluster, "shop");
  const upload = (key: string) => CHANGES.upload![0](cluster.node(1), target, key);
  // The five calls are one to begin, one for the pages, two for the plan and one for the activation.
  ok(await interrupt(cluster, 5, () => upload("first")));
  await cluster.finish(upload("second"));
  await addRow(cluster, "shop");
  await rejects(cluster.finish(upload("first")), { code: "commit_unknown", message: /use a new key/ });
  deepStrictEqual(await rowsOf(cluster, "shop"), [1, 9]);
  await cluster.close();
});

Deno.test("a delayed drop does not remove the database that has taken the name", async () => {
  const cluster = await RollbackCluster.start(2);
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
  await addRow(cluster, "main");
  released.resolve();
  deepStrictEqual(await cluster.finish(delayed), result);
  deepStrictEqual(await rowsOf(cluster, "main"), [9]);
  await cluster.close();
});

Deno.test("a key belongs to one request, unless that request failed", async () => {
  const cluster = await RollbackCluster.start(1);
  const node = cluster.node(1);
  const { file } = await prepare(cluster, "shop");
  const upload = (chunks: readonly Uint8Array[], since?: number) =>
    cluster.finish(node.restore("shop", ReadableStream.from(chunks), TIMEOUT_MS, since, "k"));
  await rejects(upload(file, 0), { code: "database_exists" });
  await upload(file);
  await rejects(upload(file.map((chunk) => chunk.with(-1, 99))), { code: "idempotency_mismatch" });
  await rejects(cluster.finish(node.dropDatabase("shop", TIMEOUT_MS, "k")), { code: "idempotency_mismatch" });
  await cluster.close();
});

Deno.test("a keyed drop works when the disk has no space for its key", async () => {
  const cluster = await RollbackCluster.start(1);
  const node = cluster.node(1);
  node.write = () => Promise.reject(new NodeError("disk_full", "The disk is full"));
  await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "k"));
  strictEqual(node.changeIndex("main"), 0);
  await cluster.close();
});

Deno.test("keys stored in format 1 remain readable", async () => {
  const cluster = await RollbackCluster.start(1);
  const script = await Deno.readTextFile(new URL("../../tests/formats/request_keys/1.sql", import.meta.url));
  for (const sql of script.trim().split("\n")) await cluster.execute(sql, "_walraft");
  const node = cluster.node(1);
  deepStrictEqual(await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "finished")), { index: 77 });
  await cluster.finish(node.dropDatabase("main", TIMEOUT_MS, "interrupted"));
  deepStrictEqual(await rowsOf(cluster, "main"), [1, 2]);
  await cluster.close();
});
