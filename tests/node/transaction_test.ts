import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { NodeError } from "../../core/base/errors.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { Transaction } from "../../core/service/sql.ts";

const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)";
const NAMES = "SELECT name FROM t ORDER BY id";
const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;

type Fields = { rows?: unknown[][]; changes?: number; last_insert_rowid?: number };

async function withCluster(
  size: number,
  body: (cluster: NodeCluster) => Promise<void>,
  tuning: NodeTuning = {},
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  await cluster.finish(cluster.write(1, TABLE));
  await body(cluster);
  await cluster.close();
}

function begin(cluster: NodeCluster, id = 1, database = "main", timeoutMs = 10_000): Promise<Transaction> {
  return cluster.finish(cluster.node(id).beginTransaction(database, { access: "write", timeoutMs }));
}

async function run(cluster: NodeCluster, transaction: Transaction, sql: string): Promise<Fields> {
  const { bytes } = await cluster.finish(transaction.run({ sql, parameters: [] }, OPTIONS));
  return JSON.parse(`{${new TextDecoder().decode(bytes)}}`);
}

function insert(name: string): string {
  return `INSERT INTO t (name) VALUES ('${name}')`;
}

/** Whether the promise is still pending after this much simulated time. */
async function isWaiting(cluster: NodeCluster, promise: Promise<unknown>, ms: number): Promise<boolean> {
  let isSettled = false;
  promise.then(() => (isSettled = true), () => (isSettled = true));
  await cluster.advance(ms);
  return !isSettled;
}

async function assertNames(cluster: NodeCluster, names: readonly string[]): Promise<void> {
  for (const { id } of cluster.members) {
    deepStrictEqual(await cluster.rows(id, NAMES), names.map((name) => [name]));
  }
}

/** Asserts that the write lock is free by running a write. */
async function assertLockFree(cluster: NodeCluster, id = 1): Promise<void> {
  await cluster.finish(cluster.write(id, "DELETE FROM t WHERE name = 'nobody'", { timeoutMs: 2_000 }));
}

Deno.test("a transaction sees its own changes, which are invisible to others until it commits", async () => {
  await withCluster(3, async (cluster) => {
    const transaction = await begin(cluster);
    deepStrictEqual(await run(cluster, transaction, insert("a")), { changes: 1, last_insert_rowid: 1 });
    deepStrictEqual((await run(cluster, transaction, insert("b"))).last_insert_rowid, 2);
    deepStrictEqual((await run(cluster, transaction, NAMES)).rows, [["a"], ["b"]]);
    await assertNames(cluster, []);
    const { index } = await cluster.finish(transaction.commit(5_000));
    strictEqual(transaction.isOpen, false);
    ok(
      index <= metric(cluster.node(1), "commit_index"),
      "the transaction is committed when commit() resolves",
    );
    await assertNames(cluster, ["a", "b"]);
    await rejects(
      Promise.resolve(transaction.run({ sql: NAMES, parameters: [] }, OPTIONS)),
      /it was committed/,
    );
    await transaction.rollback();
    await assertNames(cluster, ["a", "b"]);
  });
});

Deno.test("writes and transactions wait for an open transaction and then run in order", async () => {
  await withCluster(3, async (cluster) => {
    const first = await begin(cluster);
    await run(cluster, first, insert("1"));
    const write = cluster.write(2, insert("2"));
    await cluster.advance(20);
    const second = cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 });
    const last = cluster.write(1, insert("4"));
    ok(await isWaiting(cluster, Promise.any([write, second, last]), 1_000));
    await run(cluster, first, insert("1b"));
    await cluster.finish(first.commit(5_000));
    await cluster.finish(write);
    const transaction = await cluster.finish(second);
    ok(await isWaiting(cluster, last, 500));
    await run(cluster, transaction, insert("3"));
    await cluster.finish(transaction.commit(5_000));
    await cluster.finish(last);
    await assertNames(cluster, ["1", "1b", "2", "3", "4"]);
  });
});

Deno.test("an open transaction does not block other databases", async () => {
  await withCluster(1, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("a"));
    await cluster.finish(cluster.write(1, TABLE, { database: "other", timeoutMs: 500 }));
    const other = await begin(cluster, 1, "other");
    await run(cluster, other, insert("b"));
    await cluster.finish(transaction.commit(5_000));
    await cluster.finish(other.rollback());
    await assertNames(cluster, ["a"]);
    deepStrictEqual(await cluster.rows(1, NAMES, { database: "other" }), []);
  });
});

Deno.test("Transaction.rollback() undoes all changes, including schema changes, and releases the write lock", async () => {
  await withCluster(3, async (cluster) => {
    const before = metric(cluster.node(1), "log_tip_index");
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("a"));
    await run(cluster, transaction, "ALTER TABLE t RENAME COLUMN name TO title");
    await run(cluster, transaction, "INSERT INTO t (title) VALUES ('b')");
    await cluster.finish(transaction.rollback());
    strictEqual(transaction.isOpen, false);
    strictEqual(metric(cluster.node(1), "log_tip_index"), before, "nothing was logged");
    await cluster.finish(cluster.write(1, insert("after")));
    await assertNames(cluster, ["after"]);
    await rejects(transaction.commit(1_000), { code: "sql_error" });
  });
});

Deno.test("an SQL error leaves the transaction open, and savepoints work", async () => {
  await withCluster(1, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, "INSERT INTO t VALUES (1, 'a')");
    await rejects(run(cluster, transaction, "INSERT INTO t VALUES (2, 'x'), (1, 'y')"), {
      code: "constraint_failed",
    });
    await rejects(run(cluster, transaction, "COMMIT"), { code: "statement_refused" });
    await rejects(run(cluster, transaction, "VACUUM"), { code: "statement_refused" });
    strictEqual(transaction.isOpen, true);
    await run(cluster, transaction, "SAVEPOINT one");
    await run(cluster, transaction, insert("lost"));
    await run(cluster, transaction, "ROLLBACK TO one");
    await run(cluster, transaction, insert("b"));
    await run(cluster, transaction, "RELEASE one");
    await cluster.finish(transaction.commit(5_000));
    await assertNames(cluster, ["a", "b"]);
    await rejects(cluster.finish(cluster.write(1, "SAVEPOINT one")), { code: "statement_refused" });
    await assertLockFree(cluster);
  });
});

Deno.test("deferred foreign keys fail at commit, and the transaction stays open", async () => {
  await withCluster(3, async (cluster) => {
    const reference = "p INTEGER REFERENCES t(id) DEFERRABLE INITIALLY DEFERRED";
    await cluster.finish(cluster.write(1, `CREATE TABLE child (${reference})`));
    const transaction = await begin(cluster);
    await run(cluster, transaction, "INSERT INTO child VALUES (7)");
    await rejects(cluster.finish(transaction.commit(5_000)), { code: "constraint_failed" });
    strictEqual(transaction.isOpen, true);
    await run(cluster, transaction, "INSERT INTO t VALUES (7, 'parent')");
    await cluster.finish(transaction.commit(5_000));
    await assertNames(cluster, ["parent"]);
  });
});

Deno.test("a statement timeout rolls the transaction back, as in SQLite", async () => {
  await withCluster(1, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("a"));
    const endless = "WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) " +
      "INSERT INTO t (name) SELECT n FROM c";
    const failed = transaction.run({ sql: endless, parameters: [] }, { ...OPTIONS, timeoutMs: 0 });
    await rejects(cluster.finish(failed), { code: "statement_timeout" });
    strictEqual(transaction.isOpen, false);
    await rejects(transaction.commit(1_000), { code: "sql_error" });
    await assertNames(cluster, []);
    await assertLockFree(cluster);
  });
});

Deno.test("a transaction that only reads commits without a log entry", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, insert("a")));
    const before = metric(cluster.node(1), "log_tip_index");
    const transaction = await begin(cluster);
    deepStrictEqual((await run(cluster, transaction, NAMES)).rows, [["a"]]);
    strictEqual((await cluster.finish(transaction.commit(5_000))).index, before);
    strictEqual(metric(cluster.node(1), "log_tip_index"), before);
    const empty = await begin(cluster);
    await cluster.finish(empty.commit(5_000));
    await assertLockFree(cluster);
  });
});

Deno.test("a transaction that is idle or open too long is rolled back with an error that names the limit", async () => {
  await withCluster(3, async (cluster) => {
    const idle = await begin(cluster);
    await run(cluster, idle, insert("idle"));
    const waiting = cluster.write(2, insert("waited"), { timeoutMs: 30_000 });
    ok(await isWaiting(cluster, waiting, LIMITS.transactionIdleMsMax - 100));
    strictEqual(idle.isOpen, true);
    await cluster.finish(waiting);
    strictEqual(idle.isOpen, false);
    const closed = (error: NodeError) => error.code === "timeout" && error.details.limit?.name;
    await rejects(run(cluster, idle, NAMES), (error: NodeError) => closed(error) === "transactionIdleMsMax");
    await rejects(idle.commit(1_000), (error: NodeError) => closed(error) === "transactionIdleMsMax");
    await idle.rollback();

    const busy = await begin(cluster);
    const behind = cluster.write(2, insert("behind"), { timeoutMs: 2 * LIMITS.transactionMsMax });
    const startMs = cluster.network.clock.nowMs();
    while (busy.isOpen) {
      await run(cluster, busy, insert("busy")).catch(() => {});
      await cluster.advance(1_000);
    }
    const openMs = cluster.network.clock.nowMs() - startMs;
    ok(openMs >= LIMITS.transactionMsMax && openMs < LIMITS.transactionMsMax + 2_000, String(openMs));
    await rejects(run(cluster, busy, NAMES), (error: NodeError) => closed(error) === "transactionMsMax");
    await cluster.finish(behind);
    await assertNames(cluster, ["waited", "behind"]);
  });
});

Deno.test("beginning a transaction fails after a queue timeout or for an invalid database name", async () => {
  await withCluster(3, async (cluster) => {
    for (const id of [1, 2]) await rejects(begin(cluster, id, "no/name"), { code: "bad_request" });
    const transaction = await begin(cluster);
    await rejects(begin(cluster, 1, "main", 300), { code: "timeout" });
    await rejects(
      cluster.finish(cluster.write(1, insert("x"), { timeoutMs: 300 })),
      { code: "timeout" },
    );
    await cluster.finish(transaction.rollback());
    const [first, second] = [0, 1].map(() => transaction.run({ sql: NAMES, parameters: [] }, OPTIONS));
    await Promise.all([rejects(Promise.resolve(first)), rejects(Promise.resolve(second))]);
  });
});

Deno.test("a transaction runs one statement at a time", async () => {
  await withCluster(1, async (cluster) => {
    const transaction = await begin(cluster);
    const first = run(cluster, transaction, insert("a"));
    await rejects(Promise.resolve(transaction.run({ sql: NAMES, parameters: [] }, OPTIONS)), {
      code: "bad_request",
    });
    await first;
    await cluster.finish(transaction.commit(5_000));
    await assertNames(cluster, ["a"]);
  });
});

Deno.test("a leader change aborts an open transaction completely (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("gone"));
    await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
    await cluster.until(() => metric(cluster.node(1), "is_leader") === 0);
    strictEqual(transaction.isOpen, false);
    await rejects(Promise.resolve(transaction.run({ sql: NAMES, parameters: [] }, OPTIONS)), {
      code: "not_leader",
    });
    await rejects(transaction.commit(1_000), { code: "not_leader" });
    await transaction.rollback();
    const next = await begin(cluster, 2);
    await run(cluster, next, insert("new"));
    await cluster.finish(next.commit(5_000));
    await assertNames(cluster, ["new"]);
    await cluster.finish(cluster.node(2).transferLeadership(1, 5_000));
    await assertLockFree(cluster, 1);
    await assertNames(cluster, ["new"]);
  });
});

Deno.test("a leader that is replaced right after COMMIT reports the true outcome (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    const lost = await begin(cluster);
    await run(cluster, lost, insert("lost"));
    cluster.network.partition([1], [2, 3]);
    const commit = lost.commit(60_000);
    commit.catch(() => {});
    await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
    await cluster.finish(cluster.write(cluster.leader!.id, insert("kept")));
    cluster.network.partition([1], [2, 3], false);
    await rejects(cluster.finish(commit), { code: "not_leader" });
    await assertNames(cluster, ["kept"]);
  });
});

Deno.test("a commit whose outcome is unknown at its deadline fails with commit_unknown (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("maybe"));
    cluster.network.partition([1], [2, 3]);
    await rejects(cluster.finish(transaction.commit(300)), { code: "commit_unknown" });
    strictEqual(transaction.isOpen, false);
    cluster.network.partition([1], [2, 3], false);
  });
});

Deno.test("a transaction on a partitioned leader returns no data", async () => {
  await withCluster(3, async (cluster) => {
    const transaction = await begin(cluster);
    cluster.network.partition([1], [2, 3]);
    const read = transaction.run({ sql: NAMES, parameters: [] }, { ...OPTIONS, timeoutMs: 200 });
    await rejects(cluster.finish(read), (error: NodeError) => !error.mayHaveCommitted);
    strictEqual(
      transaction.isOpen,
      false,
      "the transaction is rolled back when leadership cannot be confirmed",
    );
    cluster.network.partition([1], [2, 3], false);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    await assertLockFree(cluster, cluster.leader!.id);
  });
});

Deno.test("a session crash ends the transaction, and the next write gets a new session (promise 7)", async () => {
  await withCluster(3, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("gone"));
    // The depth check does not detect nesting through views, so this expression overflows the SQLite
    // instance's stack.
    for (let level = 0; level < 20; level++) {
      const from = level === 0 ? "(SELECT 1 AS a)" : `v${level - 1}`;
      await run(
        cluster,
        transaction,
        `CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${from}`,
      );
    }
    const failed = await run(cluster, transaction, "SELECT a FROM v19").then(() => "ok", ({ code }) => code);
    strictEqual(failed, "sql_error");
    strictEqual(transaction.isOpen, false);
    await rejects(transaction.commit(1_000), { code: "sql_error" });
    await cluster.finish(cluster.write(1, insert("after")));
    await assertNames(cluster, ["after"]);
  });
});

Deno.test("a large transaction spans several entries and commits atomically", async () => {
  await withCluster(3, async (cluster) => {
    const before = metric(cluster.node(1), "log_tip_index");
    const transaction = await begin(cluster);
    for (let i = 0; i < 6; i++) {
      await run(cluster, transaction, `INSERT INTO t (name) VALUES (hex(zeroblob(1000000)) || ${i})`);
    }
    await cluster.finish(transaction.commit(10_000));
    ok(metric(cluster.node(1), "log_tip_index") - before >= 3, "several entries");
    const sizes = "SELECT COUNT(*), SUM(LENGTH(name)) FROM t";
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, sizes), [[6, 6 * 2_000_001]]);
    await cluster.finish(cluster.write(1, "DELETE FROM t"));
    await assertNames(cluster, []);
  });
});

Deno.test("an aborted large transaction leaves no pages and does not break its executor", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, insert("a")));
    for (const end of ["rollback", "transfer"]) {
      const transaction = await begin(cluster);
      // The data exceeds SQLite's page cache, so frames spill to the WAL before the transaction ends.
      for (let i = 0; i < 6; i++) {
        await run(cluster, transaction, "INSERT INTO t (name) VALUES (hex(zeroblob(1000000)))");
      }
      if (end === "rollback") await cluster.finish(transaction.rollback());
      else await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
      await cluster.finish(cluster.write(cluster.leader!.id, insert(end)));
    }
    await assertNames(cluster, ["a", "rollback", "transfer"]);
    await cluster.finish(cluster.node(2).transferLeadership(1, 5_000));
    await cluster.finish(cluster.write(1, insert("back")));
    await assertNames(cluster, ["a", "rollback", "transfer", "back"]);
    strictEqual(cluster.events.filter(({ name }) => name === "executor_replaced").length, 0);
  });
});

Deno.test("a checkpoint does not affect an open transaction", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, insert("before")));
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("inside"));
    await cluster.finish(cluster.node(1).checkpoint("main", "full", 5_000));
    deepStrictEqual((await run(cluster, transaction, NAMES)).rows, [["before"], ["inside"]]);
    await cluster.finish(transaction.commit(5_000));
    await cluster.finish(cluster.write(1, insert("after")));
    await assertNames(cluster, ["before", "inside", "after"]);
  });
});

Deno.test("dropping the database or stopping the node ends a transaction", async () => {
  await withCluster(1, async (cluster) => {
    const transaction = await begin(cluster);
    await run(cluster, transaction, insert("a"));
    await cluster.finish(cluster.node(1).dropDatabase("main", 5_000));
    strictEqual(transaction.isOpen, false);
    await rejects(transaction.commit(1_000), { code: "database_not_found" });
    const last = await begin(cluster, 1, "fresh");
    await run(cluster, last, TABLE);
    await cluster.finish(cluster.node(1).stop());
    strictEqual(last.isOpen, false);
    await rejects(begin(cluster, 1, "fresh"), { code: "stopping" });
    match(String(await last.commit(1_000).catch((error) => error.code)), /stopping/);
  });
});

Deno.test("the leader holds the transaction of a follower's client", async () => {
  await withCluster(3, async (cluster) => {
    const options = { access: "write", timeoutMs: 10_000 } as const;
    const begun = () => cluster.finish(cluster.node(2).beginTransaction("main", options));
    const transaction = await begun();
    deepStrictEqual((await run(cluster, transaction, NAMES)).rows, []);
    deepStrictEqual(await run(cluster, transaction, insert("a")), { changes: 1, last_insert_rowid: 1 });
    await rejects(run(cluster, transaction, "SELEC"), { code: "sql_error" });
    ok(transaction.isOpen, "an SQL error leaves the transaction open");
    await cluster.finish(transaction.commit(5_000));
    strictEqual(transaction.isOpen, false);
    await assertNames(cluster, ["a"]);

    const undone = await begun();
    await run(cluster, undone, insert("b"));
    await cluster.finish(undone.rollback());
    await assertLockFree(cluster);
    await assertNames(cluster, ["a"]);
    await rejects(cluster.finish(undone.commit(5_000)), /nothing was committed; begin again/);

    const stopped = await begun();
    const stop = new AbortController();
    const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    const running = stopped.run({ sql: endless, parameters: [] }, { ...OPTIONS, signal: stop.signal });
    stop.abort();
    await rejects(cluster.finish(running), { code: "cancelled" });
    await cluster.finish(stopped.rollback());
  });
});

Deno.test("after the leader restarts, an old transaction id never matches another client's transaction (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    const begun = (id: number) =>
      cluster.finish(cluster.node(id).beginTransaction("main", { access: "write", timeoutMs: 10_000 }));
    const lost = await begun(2);
    await run(cluster, lost, insert("lost"));
    await cluster.restart(1);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    await cluster.finish(cluster.node(1).transferLeadership(1, 5_000));

    const other = await begun(3);
    await run(cluster, other, insert("a"));
    await rejects(run(cluster, lost, insert("intruder")), /nothing was committed; begin again/);
    await rejects(cluster.finish(lost.commit(5_000)), /nothing was committed; begin again/);
    await run(cluster, other, insert("b"));
    await cluster.finish(other.commit(5_000));
    await assertNames(cluster, ["a", "b"]);
  });
});

Deno.test("a follower's client gets commit_unknown if the leader crashes during COMMIT (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    const options = { access: "write", timeoutMs: 10_000 } as const;
    const transaction = await cluster.finish(cluster.node(2).beginTransaction("main", options));
    await run(cluster, transaction, insert("maybe"));
    // Only the leader gets the commit into its log.
    for (const id of [2, 3]) cluster.network.link(1, id).drop = ({ kind }) => kind === "append";
    const commit = rejects(transaction.commit(5_000), { code: "commit_unknown", mayHaveCommitted: true });
    await cluster.advance(50);
    cluster.crash(1);
    await cluster.finish(commit);
    await cluster.boot(1);
  });
});

Deno.test("a transaction that waited for an election works if its own node became the leader", async () => {
  await withCluster(3, async (cluster) => {
    cluster.crash(1);
    const options = { access: "deferred", timeoutMs: 10_000 } as const;
    const waiting = [2, 3].map((id) => cluster.node(id).beginTransaction("main", options));
    for (const [i, transaction] of (await cluster.finish(Promise.all(waiting))).entries()) {
      const statement = { sql: insert(`${i}`), parameters: [] };
      await cluster.finish(transaction.run(statement, { ...OPTIONS, needsWriter: true }));
      await cluster.finish(transaction.commit(5_000));
    }
    await cluster.boot(1);
    await cluster.until(() => cluster.node(1).isReady());
    await assertNames(cluster, ["0", "1"]);
  });
});

Deno.test("a transaction does not block other writes after its client's node crashes", async () => {
  await withCluster(3, async (cluster) => {
    const options = { access: "write", timeoutMs: 10_000 } as const;
    const lost = await cluster.finish(cluster.node(2).beginTransaction("main", options));
    await run(cluster, lost, insert("lost"));
    cluster.crash(2);
    await assertLockFree(cluster, 3);
    await cluster.boot(2);
    await cluster.until(() => cluster.node(2).isReady());
    await assertNames(cluster, []);
  });
});
