import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { divideMemory, MEMORY_BYTES_MIN, type MemoryShares } from "../../base/resources/memory_budget.ts";
import type { WriteRequest, WriteResponse } from "../../service/sql.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { type QueuedWrite, QueuedWrites } from "./queued_writes.ts";

const RESPONSE: WriteResponse = {
  fields: { format: "json", count: 0, bytes: new Uint8Array(0) },
  index: 1,
  replayed: false,
};

function request(key: string, sql = "DELETE FROM t WHERE id = 1"): WriteRequest {
  const statements = [{ sql, parameters: [] }];
  const how = { kind: "execute", timeoutMs: 1_000, format: "json", rowShape: "arrays" } as const;
  return { database: "main", statements, idempotencyKey: key, ...how };
}

/** Returns a writer that queues every write and completes it only when the test requests it. */
function slowWriter(memory?: MemoryShares) {
  const ends: PromiseWithResolvers<WriteResponse>[] = [];
  const write = (_request: unknown, _deadline: number, _isPassedOn: boolean, onQueued = () => {}) => {
    const end = Promise.withResolvers<WriteResponse>();
    ends.push(end);
    onQueued();
    return end.promise;
  };
  const writes = { write, hasKey: () => false, confirmTip: () => Promise.resolve(1) };
  const raft = { term: 1, termBefore: 0 };
  return { ends, raft, queued: new QueuedWrites({ clock: new ManualClock(), raft, writes, memory }) };
}

Deno.test("QueuedWrites rejects writes while the queue is full, and accepts them again once it drains", async () => {
  const { ends, queued } = slowWriter();
  const large = "x".repeat(LIMITS.statementBytesMax);
  const countMax = Math.floor(LIMITS.queuedWritesBytesMax / large.length);
  for (let i = 0; i < countMax - 1; i++) {
    await queued.add({ ...request(`k${i}`, large), database: `db${i}` }, 1);
  }
  await rejects(async () => {
    for (let i = 0; i < 2; i++) await queued.add(request(`late${i}`, large), 1);
  }, { code: "queue_full" });
  ends[0]?.resolve(RESPONSE);
  await ends[0]?.promise;
  await Promise.resolve();
  await queued.add(request("next", large), 1);
});

Deno.test("QueuedWrites reports a write's error until a write with the same key succeeds", async () => {
  const { ends, queued } = slowWriter();
  const settled = () => new Promise((resolve) => setTimeout(resolve, 0));
  await queued.add(request("k"), 1);
  deepStrictEqual(await queued.stateOf("main", "k", 1), { isWaiting: true });
  ends[0]?.reject(new NodeError("sql_error", "no such table: t"));
  await settled();
  const { isWaiting, error } = await queued.stateOf("main", "k", 1);
  deepStrictEqual([isWaiting, error?.code], [false, "sql_error"]);
  await queued.add(request("k"), 1);
  ends[1]?.resolve(RESPONSE);
  await settled();
  strictEqual((await queued.stateOf("main", "k", 1)).error, undefined);
});

Deno.test("QueuedWrites hands unlogged writes to the next leader", async () => {
  const { ends, queued } = slowWriter();
  const passed: unknown[] = [];
  queued.calls = {
    atLeader: (method, sent) => {
      passed.push([method, (sent as QueuedWrite).idempotencyKey, (sent as QueuedWrite).fromTerm]);
      return Promise.resolve(RESPONSE as never);
    },
  };
  await queued.add(request("k"), 1);
  ends[0]?.reject(new NodeError("not_leader", "This node stopped leading"));
  await new Promise((resolve) => setTimeout(resolve, 0));
  await queued.moved();
  deepStrictEqual(passed, [["write_queued", "k", 1]]);
  deepStrictEqual(await queued.stateOf("main", "k", 1), { isWaiting: false, error: undefined });
});

Deno.test("QueuedWrites accepts handovers only from the previous leader, and never for writes reported as not done", async () => {
  const { raft, queued } = slowWriter();
  const handOver = (key: string, fromTerm: number) => queued.add({ ...request(key), fromTerm }, 1);
  const rejected = { message: /may already have been reported as not done/ };
  Object.assign(raft, { term: 4, termBefore: 2 });
  await queued.stateOf("main", "asked", 1);
  await rejects(handOver("asked", 2), rejected);
  await rejects(handOver("other", 1), rejected);
  await handOver("other", 2);
  // The client itself may still resend the write.
  await queued.add(request("asked"), 1);
  for (let i = 0; i < LIMITS.queuedFailuresMax; i++) await queued.stateOf("main", `k${i}`, 1);
  await rejects(handOver("third", 2), rejected);
  Object.assign(raft, { term: 5, termBefore: 4 });
  await handOver("third", 4);
});

const INSERT = "INSERT INTO t VALUES (1)";

async function outcome(cluster: NodeCluster, id: NodeId, idempotencyKey: string): Promise<string> {
  const how = { database: "main", timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;
  return (await cluster.finish(cluster.node(id).writeOutcome({ ...how, idempotencyKey }))).state;
}

Deno.test("a queued write that is reported as not done stays so when the former leader hands it over (promise 5)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)"));
  cluster.member(1).writerGate.hold();
  const queue = (idempotencyKey: string) =>
    cluster.finish(cluster.write(1, INSERT, { idempotencyKey, isQueued: true, timeoutMs: 60_000 }));
  await queue("asked");
  await queue("not asked");
  // The former leader learns of the new leader late.
  for (const id of [2, 3]) cluster.network.link(id, 1).delayMs = 200;
  cluster.node(1).transferLeadership(2, 10_000).catch(() => {});
  await cluster.until(() => cluster.node(2).leads());
  strictEqual(await outcome(cluster, 2, "asked"), "not_done");
  cluster.member(1).writerGate.release();
  await cluster.advance(2_000);
  for (const id of [1, 2, 3]) strictEqual(await outcome(cluster, id, "asked"), "not_done");
  strictEqual(await outcome(cluster, 1, "not asked"), "committed");
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[1]]);
  await cluster.close();
});

Deno.test("a write that may still be committed is never reported as failed or not done (promise 5)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)"));
  const holding = await cluster.finish(
    cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 10_000 }),
  );
  const waiting = cluster.write(2, INSERT, { idempotencyKey: "not queued" });
  await cluster.advance(50);
  strictEqual(await outcome(cluster, 3, "not queued"), "waiting");
  await cluster.finish(holding.commit(10_000));
  await cluster.finish(waiting);

  // Heartbeats still confirm reads, but no entry is replicated until the write times out.
  const links = [2, 3].map((id) => cluster.network.link(1, id));
  for (const link of links) link.drop = (message) => "entries" in message && message.entries.length > 0;
  await cluster.finish(cluster.write(1, INSERT, { idempotencyKey: "late", isQueued: true, timeoutMs: 100 }));
  await cluster.advance(200);
  cluster.network.clock.after(100, () => links.forEach((link) => link.drop = () => false));
  strictEqual(await outcome(cluster, 1, "late"), "committed");
  await cluster.close();
});

Deno.test("a stopping leader hands over its queue", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t(x)"));
  const { writerGate } = cluster.member(1);
  writerGate.hold();
  const keys = ["a", "b", "c"];
  for (const idempotencyKey of keys) {
    await cluster.finish(cluster.write(2, INSERT, { idempotencyKey, isQueued: true }));
  }
  await cluster.finish(cluster.node(1).stop());
  writerGate.release();
  await cluster.advance(1_000);
  for (const key of keys) strictEqual(await outcome(cluster, 3, key), "committed");
  await cluster.close();
});

Deno.test("QueuedWrites leaves capacity for others when one token fills the queues of many databases", async () => {
  const { queued } = slowWriter();
  const large = "x".repeat(LIMITS.statementBytesMax);
  const add = (i: number, tokenId: string) =>
    queued.add({ ...request("k", large), database: `db${i}`, tokenId }, 1);
  const half = LIMITS.queuedWritesBytesMax / large.length / 2;
  await rejects(async () => {
    for (let i = 0; i <= half; i++) await add(i, "greedy");
  }, { code: "queue_full" });
  await add(0, "other");
});

Deno.test("QueuedWrites limits the bytes of remembered errors, at the expense of the database that has the most", async () => {
  const { ends, queued } = slowWriter();
  const fail = async (database: string, key: string, message: string) => {
    await queued.add({ ...request(key), database }, 1);
    ends.at(-1)!.reject(new NodeError("sql_error", message));
  };
  await fail("quiet", "k", "short");
  const count = LIMITS.queuedFailuresBytesMax / LIMITS.messageLengthMax;
  for (let i = 0; i <= count; i++) await fail("loud", `k${i}`, "x".repeat(20_000));
  const isKept = async (database: string, key: string) =>
    (await queued.stateOf(database, key, 1)).error !== undefined;
  deepStrictEqual(
    [await isKept("quiet", "k"), await isKept("loud", "k0"), await isKept("loud", `k${count - 1}`)],
    [true, false, true],
  );
});

Deno.test("under --memory, QueuedWrites holds fewer bytes, and its error names the option", async () => {
  const { queued } = slowWriter(divideMemory(MEMORY_BYTES_MIN, 2));
  const large = "x".repeat(LIMITS.statementBytesMax);
  await queued.add(request("first", large), 1);
  await rejects(async () => await queued.add(request("second", large), 1), /raise --memory/);
});
