import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { FakeNodeService } from "../../tests/support/fake_node_service.ts";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { assertDefined } from "../base/assert.ts";
import { NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { MessagePipe } from "../base/ports.ts";
import { encodeFrame, FrameReader } from "../codec/frames.ts";
import type { Node } from "../node/node.ts";
import { nodeOver, serveNode } from "./node_channel.ts";
import type { NodeService } from "./node_service.ts";

const RESPONSE = { timeoutMs: 5_000, format: "json", rowShape: "arrays" } as const;
const ONCE = { after: () => () => {} };

/** One end of an in-process pipe. Messages are serialized and delivered asynchronously. */
class PipeEnd implements MessagePipe {
  waitingBytes = 0;
  other: PipeEnd | undefined;
  reader = new FrameReader<unknown>(() => {});
  #onEnd = () => {};

  listen(onMessage: (message: unknown) => void, onEnd: () => void): void {
    this.reader = new FrameReader(onMessage);
    this.#onEnd = onEnd;
  }

  send(message: object): void {
    const parts = encodeFrame(message).map((part) => part.slice());
    queueMicrotask(() => {
      for (const part of parts) this.other?.reader.push(part);
    });
  }

  /** Simulates the exit of either process. */
  close(): void {
    const { other } = this;
    if (other === undefined) return;
    this.other = undefined;
    this.#onEnd();
    other.close();
  }
}

function pipe(): readonly [PipeEnd, PipeEnd] {
  const ends = [new PipeEnd(), new PipeEnd()] as const;
  [ends[0].other, ends[1].other] = [ends[1], ends[0]];
  return ends;
}

async function usedFromElsewhere(
  node: NodeService,
): Promise<{ remote: NodeService; end: PipeEnd; served: PipeEnd }> {
  const [served, end] = pipe();
  const remote = nodeOver(end);
  serveNode(node, served, ONCE);
  return { remote: await remote, end, served };
}

function viewCount({ member }: Node): number {
  return assertDefined(member.group.options.store.find("main"), "database").viewCount;
}

function textOf({ fields }: { fields: { bytes: Uint8Array } }): string {
  return new TextDecoder().decode(fields.bytes);
}

function statement(sql: string, ...parameters: (number | bigint | Uint8Array)[]) {
  return { ...RESPONSE, database: "main", kind: "execute", statements: [{ sql, parameters }] } as const;
}

function query(sql: string, level: "linearizable" | "stale" = "linearizable") {
  return { ...RESPONSE, database: "main", sql, parameters: [], level } as const;
}

Deno.test("reads, writes and transactions work through a node channel", async () => {
  const cluster = await NodeCluster.start(1);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  const finish = <T>(response: T | Promise<T>) => cluster.finish(response);
  deepStrictEqual([remote.nodeId, remote.isReady(), remote.runsHere("write"), remote.traits()], [
    1,
    true,
    true,
    cluster.node(1).traits(),
  ]);
  await finish(remote.write(statement("CREATE TABLE t (a)")));
  await finish(remote.write(statement("INSERT INTO t VALUES (?), (?)", 2n ** 60n, -0)));
  match(textOf(await finish(remote.query(query("SELECT a, typeof(a) FROM t")))), /1152921504606846976.*real/);
  await rejects(finish(remote.write(statement("INSERT INTO missing VALUES (1)"))), (error: NodeError) => {
    deepStrictEqual([error.code, error.details.sqlite_code], ["sql_error", 1]);
    return true;
  });

  const transaction = await finish(remote.beginTransaction("main", { access: "write", timeoutMs: 1_000 }));
  const run = { ...RESPONSE, needsWriter: true };
  await finish(transaction.run({ sql: "DELETE FROM t", parameters: [] }, run));
  match(textOf(await finish(remote.query(query("SELECT count(*) FROM t")))), /\[\[2\]\]/);
  ok(transaction.isOpen);
  ok((await finish(transaction.commit(1_000))).index > 0);
  equal(transaction.isOpen, false);
  match(textOf(await finish(remote.query(query("SELECT count(*) FROM t")))), /\[\[0\]\]/);
  await cluster.close();
});

Deno.test("a transaction that the node ended fails with the same error on every call", async () => {
  const cluster = await NodeCluster.start(1);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  await cluster.finish(remote.write(statement("CREATE TABLE t (a)")));
  const transaction = await cluster.finish(
    remote.beginTransaction("main", { access: "write", timeoutMs: 1_000 }),
  );
  const other = cluster.node(1).write({ ...statement("INSERT INTO t VALUES (1)"), timeoutMs: 30_000 });
  await cluster.advance(LIMITS.transactionIdleMsMax + 1_000);
  await cluster.finish(other);
  const messages: string[] = [];
  for (let time = 0; time < 2; time++) {
    const late = transaction.run({ sql: "SELECT 1", parameters: [] }, RESPONSE);
    await rejects(cluster.finish(late), (error: NodeError) => messages.push(error.message) > 0);
  }
  equal(messages[0], messages[1]);
  equal(transaction.isOpen, false);
  await transaction.rollback();
  await cluster.close();
});

Deno.test("a rollback that cannot confirm provisional results fails in the other process too", async () => {
  const cluster = await NodeCluster.start(2);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  await cluster.finish(remote.write(statement("CREATE TABLE t (a)")));
  const transaction = await cluster.finish(
    remote.beginTransaction("main", { access: "write", timeoutMs: 1_000, isPipelined: true }),
  );
  cluster.network.link(1, 2).drop = () => true;
  await cluster.finish(transaction.run({ sql: "INSERT INTO t VALUES (1)", parameters: [] }, RESPONSE));
  await rejects(cluster.finish(transaction.rollback(100)), /could not be confirmed/);
  await cluster.finish(transaction.rollback(100));
  await cluster.close();
});

Deno.test("backups and uploads cross the pipe in chunks, and end when the reader stops", async () => {
  const cluster = await NodeCluster.start(1);
  const { remote, served } = await usedFromElsewhere(cluster.node(1));
  const fill = "WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 3000) " +
    "INSERT INTO t SELECT randomblob(1000) FROM n";
  for (const sql of ["CREATE TABLE t (a)", fill]) await cluster.finish(remote.write(statement(sql)));
  const { bytes, chunks } = await cluster.finish(remote.backup("main", 1_000));
  let sentCount = 0;
  const send = served.send.bind(served);
  served.send = (message) => {
    sentCount++;
    send(message);
  };
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) {
    parts.push(chunk);
    // No chunk is sent before it is requested.
    equal(sentCount, parts.length);
  }
  ok(parts.length > 4);
  equal(parts.reduce((sum, { length }) => sum + length, 0), bytes);

  const { pages, pageSize } = await cluster.finish(
    remote.restore(
      "copy",
      (async function* () {
        yield* parts;
      })(),
      5_000,
    ),
  );
  equal(pages * pageSize, bytes);
  match(
    textOf(await cluster.finish(remote.query({ ...query("SELECT count(*) FROM t"), database: "copy" }))),
    /\[\[3000\]\]/,
  );

  const before = viewCount(cluster.node(1));
  const given = await cluster.finish(remote.backup("main", 1_000));
  await given.chunks.next();
  await given.chunks.return?.();
  equal(viewCount(cluster.node(1)), before);
  const failing = remote.restore(
    "broken",
    (async function* () {
      yield new Uint8Array(10);
      throw new NodeError("bad_request", "The client is gone");
    })(),
    5_000,
  );
  await rejects(cluster.finish(failing), { code: "bad_request" });
  await cluster.close();
});

Deno.test("an upload that the node rejects without reading is released", async () => {
  const node = new FakeNodeService();
  const { remote } = await usedFromElsewhere(node);
  node.failure = new NodeError("forbidden", "Not you");
  const ended = Promise.withResolvers<void>();
  const end = () => {
    ended.resolve();
    return Promise.resolve({ done: true, value: undefined } as const);
  };
  const unread = { [Symbol.asyncIterator]: () => ({ next: end, return: end }) };
  await rejects(remote.restore("main", unread, 1_000), { code: "forbidden" });
  await ended.promise;
});

Deno.test("a call from another process can be cancelled", async () => {
  const cluster = await NodeCluster.start(1);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  await cluster.finish(remote.write(statement("CREATE TABLE t (a)")));
  const holder = await cluster.finish(
    cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 1_000 }),
  );
  const stop = new AbortController();
  const waiting = remote.beginTransaction("main", { access: "write", timeoutMs: 5_000, signal: stop.signal });
  await cluster.advance(50);
  stop.abort();
  await rejects(cluster.finish(waiting), { code: "cancelled" });
  // A call whose signal is already aborted is cancelled, too.
  const late = remote.beginTransaction("main", { access: "write", timeoutMs: 5_000, signal: stop.signal });
  await rejects(cluster.finish(late), { code: "cancelled" });
  await holder.rollback();
  await cluster.close();
});

Deno.test("another process can handle forwarded messages", async () => {
  const cluster = await NodeCluster.start(2);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  await remote.handleForwarded("echo", (body) => Promise.resolve(body.map((byte) => byte + 1)));
  await cluster.advance(10);
  const message = { protocol: "echo", body: Uint8Array.of(1, 2) };
  deepStrictEqual([...await cluster.finish(cluster.node(2).forward(1, message, 1_000))], [2, 3]);
  await cluster.close();
});

Deno.test("another process can read and write pages, and a commit reports both logging and commitment", async () => {
  const cluster = await NodeCluster.start(1);
  const { remote } = await usedFromElsewhere(cluster.node(1));
  await cluster.finish(remote.write(statement("CREATE TABLE t (a)")));
  const view = await cluster.finish(remote.openPages("main", undefined, 1_000));
  const first = await cluster.finish(view.read(1, 1));
  equal(first.length, view.pageSize);
  view.close();
  const options = { holder: "a test", holdMs: 1_000, timeoutMs: 1_000 };
  const writer = await cluster.finish(remote.openPageWriter("main", options));
  const commit = await cluster.finish(
    writer.commit(writer.index, [{ pageNumber: 1, bytes: first }], 1_000),
  );
  await cluster.finish(commit.committed);
  deepStrictEqual(commit.term, writer.term);
  writer.close();
  await cluster.finish(remote.write(statement("INSERT INTO t VALUES (1)")));
  await cluster.close();
});

Deno.test("when the pipe closes, the node releases the client's objects and the client's calls fail", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const { remote, end } = await usedFromElsewhere(node);
  await cluster.finish(remote.write(statement("CREATE TABLE t (a)")));
  await cluster.finish(remote.beginTransaction("main", { access: "write", timeoutMs: 1_000 }));
  await cluster.finish(remote.openPages("main", undefined, 1_000));
  const views = viewCount(node);
  const write = remote.write(statement("INSERT INTO t VALUES (1)"));
  const begun = remote.beginTransaction("main", { access: "write", timeoutMs: 5_000 });
  const read = remote.query(query("SELECT 1"));
  const outcomes = Promise.allSettled([write, begun, read]);
  await Promise.resolve();
  end.close();
  const codes = (await outcomes).map((one) => one.status === "rejected" && (one.reason as NodeError).code);
  deepStrictEqual(codes, ["commit_unknown", "stopping", "stopping"]);
  await rejects(async () => await remote.query(query("SELECT 1")), { code: "stopping" });
  // The write lock is free, and the transaction that was waiting for it has not taken it.
  await cluster.finish(node.write(statement("INSERT INTO t VALUES (2)")));
  equal(viewCount(node), views - 1);
  await cluster.close();
});

Deno.test("a channel rejects calls if too many are in progress or the other process is not reading", async () => {
  const node = new FakeNodeService();
  node.onQuery = () => new Promise(() => {});
  const { remote, served } = await usedFromElsewhere(node);
  const ask = async () => await remote.query(query("SELECT 1"));
  const asked = Array.from({ length: LIMITS.channelCallsMax }, ask);
  await rejects(ask(), { code: "queue_full" });

  const other = await usedFromElsewhere(new FakeNodeService());
  other.served.waitingBytes = LIMITS.channelBytesMax + 1;
  await rejects(other.remote.listDatabases(), { code: "queue_full" });
  other.served.waitingBytes = 0;
  equal((await other.remote.listDatabases()).length, 1);
  for (let count = 1; count < LIMITS.channelObjectsMax; count++) await other.remote.backup("main", 1_000);
  await rejects(other.remote.backup("main", 1_000), { code: "queue_full" });
  const ended = Promise.allSettled(asked);
  served.close();
  await ended;
});
