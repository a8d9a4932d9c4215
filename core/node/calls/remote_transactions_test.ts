import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import type { QueryRequest, Transaction } from "../../service/sql.ts";

const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 30_000 } as const;
const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) FROM t";
const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";

const begin = (cluster: NodeCluster, id: number): Promise<Transaction> =>
  cluster.node(id).beginTransaction("main", { access: "deferred", timeoutMs: 5_000 });

const run = (transaction: Transaction, sql: string, signal?: AbortSignal) =>
  transaction.run(
    { sql, parameters: [] },
    { ...OPTIONS, needsWriter: !/^(?:SELECT|WITH)/.test(sql), signal },
  );

async function withFollower(body: (cluster: NodeCluster) => Promise<void>): Promise<void> {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  await body(cluster);
  await cluster.close();
}

Deno.test("RemoteTransaction needs no round trip for BEGIN, or for COMMIT after only reads", () =>
  withFollower(async (cluster) => {
    const { clock } = cluster.network;
    const delayMs = 200;
    for (const [from, to] of [[1, 2], [2, 1]] as const) cluster.network.link(from, to).delayMs = delayMs;
    const cases: [journeys: number, texts: string[]][] = [
      [0, []],
      [1, [COUNT]],
      [2, [COUNT, COUNT]],
      [2, [INSERT]],
      [3, [COUNT, "UPDATE t SET a = 2"]],
    ];
    for (const [journeys, texts] of cases) {
      const [atLeader, atFollower] = [0, 0];
      const spentMs = [atLeader, atFollower];
      const indexes: number[] = [];
      for (const id of [1, 2]) {
        const sinceMs = clock.nowMs();
        const transaction = await cluster.finish(begin(cluster, id));
        for (const sql of texts) await cluster.finish(run(transaction, sql));
        indexes.push((await cluster.finish(transaction.commit(5_000))).index);
        strictEqual(transaction.isOpen, false);
        spentMs[id - 1] = clock.nowMs() - sinceMs;
      }
      const count = Math.round((spentMs[1]! - spentMs[0]!) / (2 * delayMs));
      strictEqual(count, journeys, `${texts}`);
      if (!texts.some((sql) => !sql.startsWith("SELECT"))) strictEqual(indexes[1], indexes[0]);
    }
    deepStrictEqual(await cluster.rows(1, "SELECT a FROM t"), [[2], [2]]);
  }));

Deno.test("RemoteTransaction can be cancelled while it waits for the write lock", () =>
  withFollower(async (cluster) => {
    const options = { access: "write", timeoutMs: 5_000 } as const;
    const holder = await cluster.finish(cluster.node(1).beginTransaction("main", options));
    const caller = new AbortController();
    const waiting = cluster.node(2).beginTransaction("main", { ...options, signal: caller.signal });
    const gaveUp = rejects(waiting, { code: "cancelled" });
    await cluster.advance(50);
    caller.abort();
    await cluster.finish(gaveUp);
    await cluster.finish(holder.rollback());
  }));

Deno.test("RemoteTransaction can be cancelled or rolled back during its first statement", () =>
  withFollower(async (cluster) => {
    const stopped = await begin(cluster, 2);
    const caller = new AbortController();
    const running = rejects(Promise.resolve(run(stopped, ENDLESS, caller.signal)), { code: "cancelled" });
    caller.abort();
    await cluster.finish(running);
    ok(stopped.isOpen);
    await cluster.finish(run(stopped, INSERT));
    await cluster.finish(stopped.commit(5_000));

    const left = await begin(cluster, 2);
    const sinceMs = cluster.network.clock.nowMs();
    const leaving = Promise.resolve(run(left, `INSERT INTO t ${ENDLESS}`)).catch(() => {});
    await cluster.finish(left.rollback());
    await cluster.finish(leaving);
    await cluster.finish(cluster.write(1, INSERT));
    ok(cluster.network.clock.nowMs() - sinceMs < 1_000, "the write lock was released");
    await rejects(Promise.resolve(run(left, COUNT)), /nothing was committed; begin again/);
    deepStrictEqual(await cluster.rows(1, COUNT), [[2]]);
  }));

Deno.test("HeldTransactions gives one token at most half of the leader's capacity", () =>
  withFollower(async (cluster) => {
    const { transactions } = cluster.node(1).member;
    const beginWith = (tokenId: string) =>
      transactions.handle(
        { step: "begin", database: "main", options: { isDeferred: true, tokenId } },
        5_000,
        2,
      );
    for (let i = 0; i < LIMITS.remoteTransactionsMax / 2; i++) await beginWith("greedy");
    await rejects(beginWith("greedy"), { code: "queue_full" });
    ok((await beginWith("other")).isOpen);
    transactions.onGone(2);
  }));

Deno.test("keepsLock holds the write lock across commits, on the leader and through a follower", () =>
  withFollower(async (cluster) => {
    const options = { access: "write", timeoutMs: 5_000 } as const;
    for (const id of [1, 2]) {
      const held = await cluster.finish(
        cluster.node(id).beginTransaction("main", { ...options, keepsLock: true }),
      );
      const waiting = cluster.write(3, "DELETE FROM t");
      for (const count of [1, 2]) {
        await cluster.finish(run(held, INSERT));
        await cluster.finish(held.commit(5_000));
        await cluster.finish(held.commit(5_000));
        deepStrictEqual(await cluster.finish(cluster.rows(3, COUNT)), [[count]]);
        const probe = cluster.node(3).beginTransaction("main", { ...options, noWait: true });
        await rejects(cluster.finish(probe), { code: "timeout", message: /without waiting/ });
      }
      await cluster.finish(held.rollback());
      await cluster.finish(waiting);
      deepStrictEqual(await cluster.finish(cluster.rows(3, COUNT)), [[0]]);
    }
  }));

Deno.test("a kept write lock that stays idle while another writer waits is released", () =>
  withFollower(async (cluster) => {
    const options = { access: "write", timeoutMs: 5_000, keepsLock: true } as const;
    const held = await cluster.finish(cluster.node(2).beginTransaction("main", options));
    await cluster.finish(held.commit(5_000));
    const waiting = cluster.node(1).beginTransaction("main", { ...options, timeoutMs: 30_000 });
    await cluster.finish((await cluster.finish(waiting)).rollback());
    await rejects(cluster.finish(run(held, INSERT)), { message: /it was idle/ });
  }));

Deno.test("RemoteTransaction fails a rollback if the leader ended the transaction with a provisional result", () =>
  withFollower(async (cluster) => {
    const { handlers } = cluster.node(1).member;
    const { transaction: handle } = handlers;
    // The confirmation fails before the leader sends the statement's result.
    handlers.transaction = async (call, ...rest) => {
      const response = await handle(call, ...rest);
      if (call.step !== "run") return response;
      await handle({ step: "rollback", id: call.id }, ...rest);
      return { ...response, isOpen: false, isProvisional: true };
    };
    const options = { access: "write", isPipelined: true, timeoutMs: 5_000 } as const;
    const transaction = await cluster.finish(cluster.node(2).beginTransaction("main", options));
    await cluster.finish(run(transaction, INSERT));
    await rejects(cluster.finish(transaction.rollback(5_000)), /could not be confirmed/);
  }));

/** Returns one value that is too large for a call between nodes. */
const HUGE = `SELECT printf('%.*c', ${LIMITS.peerFrameBytesMax - 1_000}, 'x')`;
const SPOOLING = { stallMs: 30_000, totalMs: LIMITS.spoolMsMax };

const query = (cluster: NodeCluster, id: number, sql: string, options: Partial<QueryRequest> = {}) =>
  cluster.node(id).query({
    database: "main",
    sql,
    parameters: [],
    level: "linearizable",
    ...OPTIONS,
    ...options,
  });

const withSpare = (body: (cluster: NodeCluster) => Promise<void>): Promise<void> =>
  withFollower(async (cluster) => {
    await cluster.add(4, { role: "spare" });
    await cluster.until(() => cluster.node(4).member.group.known.isSpare);
    await body(cluster);
  });

Deno.test("a read that is too large to forward fails with result_too_large, and its transaction continues", () =>
  withSpare(async (cluster) => {
    const transaction = await begin(cluster, 2);
    await rejects(cluster.finish(run(transaction, HUGE)), { code: "result_too_large" });
    await cluster.finish(run(transaction, INSERT));
    await cluster.finish(transaction.commit(5_000));

    const { handlers } = cluster.node(1).member;
    const { query: handle } = handlers;
    let count = 0;
    handlers.query = (...given) => ++count === 1 ? handle(...given) : Promise.reject(new Error("Retried"));
    await rejects(cluster.finish(query(cluster, 4, HUGE)), { code: "result_too_large" });

    const options = { format: "mysql", spooling: SPOOLING };
    const { fields } = await cluster.finish(query(cluster, 4, `${HUGE} AS a`, options));
    await rejects(cluster.finish(cluster.node(4).readSpooled(fields.spooled!, 0)), {
      code: "result_too_large",
    });
  }));

Deno.test("a spare's client can cancel a spooled query at the leader", () =>
  withSpare(async (cluster) => {
    const { readerGate, node } = cluster.member(1);
    const caller = new AbortController();
    const options = { format: "mysql", spooling: SPOOLING, signal: caller.signal };
    readerGate.hold();
    const stopped = rejects(Promise.resolve(query(cluster, 4, COUNT, options)), { code: "cancelled" });
    await cluster.until(() => node.member.group.options.pool.activeReads("main").length > 0);
    caller.abort();
    await cluster.advance(100);
    readerGate.release();
    await cluster.finish(stopped);
    await cluster.until(() => !node.member.transactions.hasOpen);
    await rejects(cluster.finish(query(cluster, 4, COUNT, options)), { code: "cancelled" });
  }));
