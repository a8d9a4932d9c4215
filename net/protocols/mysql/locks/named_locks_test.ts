import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { replacing } from "../../../../core/base/replacing.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import type { NodeService } from "../../../../core/service/node_service.ts";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { ENTRY_MS, LockQueues } from "./lock_queues.ts";
import { NamedLocks } from "./named_locks.ts";

const { signal } = new AbortController();
const STEP_MS = 50;
let seed = 0;

function locksOf(cluster: NodeCluster, id: number, lost: number[] = []): NamedLocks {
  const [node, clock] = [cluster.node(id), cluster.network.clock];
  return new NamedLocks({ node, clock, random: new SeededRandom(++seed), onLost: (id) => lost.push(id) });
}

Deno.test("a named lock excludes other nodes, survives a failover, and passes on in order", async () => {
  const cluster = await NodeCluster.start(3);
  const { leaderId } = cluster;
  const lost: number[] = [];
  const [a, b] = [1, 2, 3].filter((id) => id !== leaderId).map((id) => locksOf(cluster, id, lost)) as [
    NamedLocks,
    NamedLocks,
  ];
  strictEqual(await cluster.finish(a.take("main/x", 1, 0, signal)), 1);
  strictEqual(await cluster.finish(b.take("main/x", 2, 0, signal)), 0);
  strictEqual(await cluster.finish(b.take("main/x", 2, 0.1, signal)), 0);
  strictEqual(await cluster.finish(b.take("other/x", 2, 0, signal)), 1);
  const order: number[] = [];
  for (const [locks, id] of [[b, 3], [a, 4]] as const) {
    void locks.take("main/x", id, -1, signal).then(() => order.push(id));
    await cluster.advance(200);
  }
  cluster.crash(leaderId);
  await cluster.advance(35_000, STEP_MS);
  deepStrictEqual([order, lost, await cluster.finish(b.ownerOf("main/x"))], [[], [], 1]);
  strictEqual(await cluster.finish(a.release("main/x", 1)), 1);
  await cluster.until(() => order.length === 1);
  await cluster.finish(b.releaseAll(3));
  await cluster.until(() => order.length === 2);
  deepStrictEqual(order, [3, 4]);
  await cluster.finish(Promise.all([a.releaseAll(4), b.releaseAll(2)]));
  deepStrictEqual(
    await cluster.rows(cluster.leaderId, "SELECT * FROM named_locks_1", { database: SETTINGS_DATABASE }),
    [],
  );
  await cluster.close();
});

Deno.test("the holder on an isolated node is disconnected before another node grants its lock", async () => {
  const cluster = await NodeCluster.start(3);
  const [isolated, other] = [cluster.leaderId, cluster.leaderId % 3 + 1];
  const events: number[] = [];
  const [a, b] = [locksOf(cluster, isolated, events), locksOf(cluster, other)];
  strictEqual(await cluster.finish(a.take("main/x", 1, 0, signal)), 1);
  cluster.network.partition([isolated], [other, other % 3 + 1]);
  void b.take("main/x", 2, 60, signal).then((result) => events.push(2 * result));
  await cluster.advance(25_000, STEP_MS);
  deepStrictEqual(events, [1]);
  await cluster.advance(10_000, STEP_MS);
  deepStrictEqual(events, [1, 2]);
  await cluster.close();
});

Deno.test("a holder is disconnected in time although its renewal hangs", async () => {
  const cluster = await NodeCluster.start(1);
  const [real, clock, lost] = [cluster.node(1), cluster.network.clock, [] as number[]];
  let hangs = false;
  const node = {
    nodeId: real.nodeId,
    createDatabase: real.createDatabase.bind(real),
    query: real.query.bind(real),
    write: (request) => hangs ? new Promise(() => {}) : real.write(request),
  } as NodeService;
  const locks = new NamedLocks({ node, clock, random: new SeededRandom(1), onLost: (id) => lost.push(id) });
  strictEqual(await cluster.finish(locks.take("main/x", 1, 0, signal)), 1);
  hangs = true;
  await cluster.advance(16_000, STEP_MS);
  deepStrictEqual(lost, [1]);
  await cluster.close();
});

Deno.test("polling for a waiter does not extend the validity of a lock whose renewal then fails", async () => {
  const cluster = await NodeCluster.start(1);
  const [real, clock, lost] = [cluster.node(1), cluster.network.clock, [] as number[]];
  let fails = false;
  const write: NodeService["write"] = (request) =>
    fails ? Promise.reject(new NodeError("no_quorum", "no quorum")) : real.write(request);
  const node = replacing<NodeService>(real, { write });
  const locks = new NamedLocks({ node, clock, random: new SeededRandom(1), onLost: (id) => lost.push(id) });
  strictEqual(await cluster.finish(locks.take("main/x", 1, 0, signal)), 1);
  const waiter = locks.take("main/x", 2, -1, signal).catch(() => {});
  await cluster.advance(STEP_MS);
  fails = true;
  await cluster.advance(ENTRY_MS / 2 + 1_000, STEP_MS);
  deepStrictEqual(lost, [1]);
  fails = false;
  await cluster.finish(waiter.then(() => locks.releaseAll(2)));
  await cluster.close();
});

Deno.test("a holder is disconnected if its entry vanishes, as in a restore of the settings", async () => {
  const cluster = await NodeCluster.start(1);
  const lost: number[] = [];
  strictEqual(await cluster.finish(locksOf(cluster, 1, lost).take("main/x", 1, 0, signal)), 1);
  await cluster.execute("DROP TABLE named_locks_1", SETTINGS_DATABASE);
  await cluster.advance(4_000, STEP_MS);
  deepStrictEqual(lost, [1]);
  await cluster.close();
});

Deno.test("v11/named_locks.sql: a stored lock is respected, unless it is from before the node's restart", async () => {
  const cluster = await NodeCluster.start(1);
  const golden = Deno.readTextFileSync(
    new URL("../../../../tests/formats/v11/named_locks.sql", import.meta.url),
  );
  for (const sql of golden.trim().split("\n")) await cluster.execute(sql, SETTINGS_DATABASE);
  const locks = locksOf(cluster, 1);
  strictEqual(await cluster.finish(locks.ownerOf("main/held")), 2097153);
  strictEqual(await cluster.finish(locks.take("main/held", 1, 0.05, signal)), 0);
  strictEqual(await cluster.finish(locks.take("main/restarted", 1, 0, signal)), 1);
  await cluster.close();
});

Deno.test("acquisitions are counted and limited, and a wait can be canceled", async () => {
  const cluster = await NodeCluster.start(1);
  const locks = locksOf(cluster, 1);
  const take = (name: string): Promise<number> => locks.take(name, 1, 5, signal);
  for (const name of ["x", "x"]) await cluster.finish(take(name));
  const { index } = await cluster.finish(cluster.node(1).describeDatabase(SETTINGS_DATABASE));
  strictEqual(await cluster.finish(locks.take("x", 2, 0, signal)), 0);
  strictEqual(cluster.node(1).changeIndex(SETTINGS_DATABASE), index);
  await rejects(cluster.finish(locks.take("x", 2, 1, AbortSignal.abort())), { number: 1317 });
  for (const [id, result] of [[2, 0], [1, 1], [1, 1], [1, null]] as const) {
    strictEqual(await cluster.finish(locks.release("x", id)), result);
  }
  await cluster.finish(Promise.all(Array.from({ length: 1_000 }, (_, at) => take(`lock ${at}`))));
  await rejects(cluster.finish(take("more")), { number: 1206 });
  void locks.releaseAll(1);
  await cluster.finish(locks.stop());
  deepStrictEqual(await cluster.rows(1, "SELECT * FROM named_locks_1", { database: SETTINGS_DATABASE }), []);
  await cluster.close();
});

Deno.test("a lock's writes are retried while that can help, and a failure never grants or keeps a lock", async () => {
  const cluster = await NodeCluster.start(1, { electionTimeoutMs: 10_000 });
  const { clock } = cluster.network;
  const faults: Partial<NodeService> = {};
  const lost: number[] = [];
  const node = replacing<NodeService>(cluster.node(1), faults);
  const locks = new NamedLocks({ node, clock, random: new SeededRandom(1), onLost: (id) => lost.push(id) });
  const failOnce = (code: NodeError["code"]): void => {
    faults.write = () => {
      delete faults.write;
      return Promise.reject(new NodeError(code, "Failed"));
    };
  };
  failOnce("forbidden");
  await rejects(cluster.finish(locks.take("x", 1, 0, signal)), { code: "forbidden" });
  await cluster.advance(100);
  failOnce("commit_unknown");
  strictEqual(await cluster.finish(locks.take("x", 1, 0, signal)), 1);
  failOnce("no_leader");
  await cluster.finish(locks.release("x", 1));
  await cluster.advance(300);
  strictEqual(await cluster.finish(locks.ownerOf("x")), null);

  await cluster.finish(locks.take("x", 1, 0, signal));
  faults.write = () => Promise.reject(new NodeError("no_leader", "Failed"));
  const waiter = rejects(locks.take("y", 2, -1, signal), { code: "no_leader" });
  await cluster.advance(14_000, 1_000);
  ok(locks.areValid(1));
  clock.advance(2_000);
  ok(!locks.areValid(1));
  await cluster.finish(waiter);
  deepStrictEqual(lost, [1]);
  faults.query = () => Promise.reject(new NodeError("no_leader", "Failed"));
  await rejects(cluster.finish(locks.ownerOf("x")), { code: "no_leader" });
  await cluster.close();
});

Deno.test("a write that commits late removes no newer entry", async () => {
  const cluster = await NodeCluster.start(1);
  const queues = new LockQueues(cluster.node(1), "process", "named_locks_1");
  await cluster.finish(queues.store([{ ticket: 2, name: "x", connectionId: 7, count: 0 }], 2));
  await cluster.finish(queues.store([], 1));
  strictEqual(await cluster.finish(queues.ownerOf("x")), 7);
  await cluster.close();
});

Deno.test("a lock is not granted by a write that took so long that its entry may have expired", async () => {
  const cluster = await NodeCluster.start(1, { electionTimeoutMs: 10_000 });
  const { clock } = cluster.network;
  let writeCount = 0;
  const node = replacing<NodeService>(cluster.node(1), {
    write: async (request) => {
      const response = await cluster.node(1).write(request);
      if (++writeCount === 1) clock.advance(16_000);
      return response;
    },
  });
  const locks = new NamedLocks({ node, clock, random: new SeededRandom(1), onLost: () => {} });
  strictEqual(await cluster.finish(locks.take("x", 1, -1, signal).then(() => writeCount)), 2);
  ok(locks.areValid(1) && locks.areValid(2));
  await cluster.close();
});
