import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import type { Activity, ActivityReport } from "../../core/service/sql.ts";

const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)";
const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
/** A query with a billion iterations. */
const ENDLESS =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e9) SELECT max(i) FROM n";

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

function report(cluster: NodeCluster, id: number): Promise<ActivityReport> {
  return cluster.finish(cluster.node(id).activity("main"));
}

/** Formats each activity as a line, without its timings. */
function lines({ activities }: ActivityReport): string[] {
  return activities.map(({ kind, state, waitsFor, sql }) => {
    const holder = activities.find(({ id }) => id === waitsFor);
    return `${kind} ${state}${holder === undefined ? "" : ` (${holder.kind} ${holder.state})`}: ${sql}`;
  });
}

function one({ activities }: ActivityReport, kind: Activity["kind"]): Activity {
  const found = activities.filter((each) => each.kind === kind);
  strictEqual(found.length, 1);
  return found[0] as Activity;
}

Deno.test("a query on a follower can be listed and cancelled from another node", async () => {
  await withCluster(3, async (cluster) => {
    const { readerGate } = cluster.member(3);
    readerGate.hold();
    const query = cluster.node(3).query({
      database: "main",
      sql: ENDLESS,
      parameters: [],
      level: "stale",
      ...OPTIONS,
    });
    const heard = rejects(Promise.resolve(query), {
      code: "cancelled",
      message: /another client cancelled it/,
    });
    await cluster.advance(100);
    const seen = await report(cluster, 2);
    const { id, ms, sql } = one(seen, "query");
    match(id, /^3-\d+$/);
    ok(ms >= 50, String(ms));
    strictEqual(sql.slice(0, 54), "WITH RECURSIVE n(i) AS (SELECT ? UNION ALL SELECT i + ");
    deepStrictEqual([seen.unreachable, seen.activities.length], [[], 1]);
    strictEqual(await cluster.finish(cluster.node(2).cancel("main", id)), "stopping");
    readerGate.release();
    await cluster.finish(heard);
    deepStrictEqual((await report(cluster, 2)).activities, []);
    await rejects(cluster.finish(cluster.node(2).cancel("main", id)), { code: "not_found" });
  });
});

Deno.test("Node.activity() shows what each statement waits for, and cancelling the lock holder unblocks the others", async () => {
  await withCluster(3, async (cluster) => {
    const holder = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
    );
    const statement = { sql: "INSERT INTO t (name) VALUES ('secret')", parameters: [] };
    await cluster.finish(holder.run(statement, OPTIONS));
    const write = cluster.write(2, "UPDATE t SET name = 'b'");
    await cluster.advance(50);
    const next = cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 });
    await cluster.advance(50);
    const seen = await report(cluster, 3);
    deepStrictEqual(lines(seen), [
      "transaction idle: INSERT INTO t (name) VALUES (?)",
      "write waits_for_writer (transaction idle): UPDATE t SET name = ?",
      "transaction waits_for_writer (transaction idle): BEGIN",
    ]);
    const [first, , last] = seen.activities.map(({ id }) => id) as [string, string, string];
    const rejected = rejects(next, { code: "cancelled" });
    strictEqual(await cluster.finish(cluster.node(3).cancel("main", last)), "cancelled");
    await rejected;
    strictEqual(await cluster.finish(cluster.node(3).cancel("main", first)), "cancelled");
    await cluster.finish(write);
    strictEqual(holder.isOpen, false);
    await rejects(Promise.resolve(holder.run(statement, OPTIONS)), {
      code: "cancelled",
      message: /another client cancelled it/,
    });
    deepStrictEqual(await cluster.rows(2, "SELECT * FROM t"), []);
  });
});

Deno.test("Node.cancel() stops a running write without affecting the rest of its batch", async () => {
  await withCluster(1, async (cluster) => {
    const { writerGate } = cluster.member(1);
    writerGate.hold();
    const first = cluster.write(1, "INSERT INTO t (name) VALUES ('a')");
    await cluster.advance(20);
    const endless = cluster.write(1, `INSERT INTO t (name) ${ENDLESS}`);
    const others = ["b", "c"].map((name) => cluster.write(1, `INSERT INTO t (name) VALUES ('${name}')`));
    const heard = rejects(endless, { code: "cancelled", message: /another client cancelled it/ });
    // Let the first write through, so that the others form the next batch.
    writerGate.release();
    writerGate.hold();
    await cluster.finish(first);
    await cluster.advance(5);
    const found = (await report(cluster, 1)).activities.find(({ sql }) => sql.includes("RECURSIVE"));
    strictEqual(await cluster.finish(cluster.node(1).cancel("main", found!.id)), "stopping");
    writerGate.release();
    await cluster.finish(Promise.all([heard, ...others]));
    deepStrictEqual(await cluster.rows(1, "SELECT name FROM t ORDER BY name"), [["a"], ["b"], ["c"]]);
  });
});

Deno.test("Node.cancel() reports that a write in the Raft log cannot be cancelled (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    cluster.network.partition([1], [2, 3]);
    const write = cluster.write(1, "INSERT INTO t (name) VALUES ('a')");
    await cluster.advance(50);
    const seen = await report(cluster, 1);
    deepStrictEqual(
      [lines(seen), seen.unreachable],
      [["write waits_for_majority: INSERT INTO t (name) VALUES (?)"], [2, 3]],
    );
    strictEqual(await cluster.finish(cluster.node(1).cancel("main", seen.activities[0]!.id)), "logged");
    cluster.network.partition([1], [2, 3], false);
    await cluster.finish(write);
  });
});

Deno.test("Node.cancel() stops a retried write while another write from its batch waits for a majority", async () => {
  await withCluster(3, async (cluster) => {
    const { writerGate } = cluster.member(1);
    /** Releases the waiting batch and blocks the next one. */
    const pass = (): void => {
      writerGate.release();
      writerGate.hold();
    };
    const cancel = async (): Promise<string> => {
      const { activities } = await report(cluster, 1);
      const found = activities.find(({ sql }) => sql.includes("RECURSIVE")) as Activity;
      return await cluster.finish(cluster.node(1).cancel("main", found.id));
    };
    writerGate.hold();
    const first = cluster.write(1, "INSERT INTO t (name) VALUES ('a')");
    await cluster.advance(20);
    const endless = [1, 2].map(() =>
      rejects(cluster.write(1, `INSERT INTO t (name) ${ENDLESS}`), { code: "cancelled" })
    );
    const last = cluster.write(1, "INSERT INTO t (name) VALUES ('b')");
    pass();
    await cluster.finish(first);
    cluster.network.partition([1], [2, 3]);
    strictEqual(await cancel(), "stopping");
    // Cancellation stops both nonterminating writes. The last write finishes before it can be cancelled.
    pass();
    await cluster.finish(Promise.any(endless));
    strictEqual(await cancel(), "stopping");
    writerGate.release();
    await cluster.finish(Promise.all(endless));
    cluster.network.partition([1], [2, 3], false);
    await cluster.finish(last);
    deepStrictEqual(await cluster.rows(1, "SELECT name FROM t ORDER BY name"), [["a"], ["b"]]);
  });
});

Deno.test("a cancelled write is not run by the next leader after a leadership change (promise 5)", async () => {
  await withCluster(3, async (cluster) => {
    cluster.member(1).writerGate.hold();
    const write = rejects(cluster.write(2, "INSERT INTO t (name) VALUES ('a')"), { code: "cancelled" });
    await cluster.advance(50);
    const { id } = one(await report(cluster, 3), "write");
    strictEqual(await cluster.finish(cluster.node(3).cancel("main", id)), "stopping");
    await cluster.finish(cluster.node(1).transferLeadership(3, 5_000));
    await cluster.finish(write);
    cluster.member(1).writerGate.release();
    deepStrictEqual(await cluster.rows(2, "SELECT * FROM t"), []);
  });
});

Deno.test("slow statements are logged without their values, at most ten in ten seconds", async () => {
  await withCluster(1, async (cluster) => {
    const holder = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
    );
    const writes = Array.from(
      { length: 30 },
      (_, i) => cluster.write(1, `INSERT INTO t (name) VALUES ('${i}')`),
    );
    await cluster.advance(2_000);
    await cluster.finish(holder.rollback());
    await cluster.finish(Promise.all(writes));
    const slow = cluster.events.filter(({ name }) => name === "slow_statement").map(({ facts }) => facts);
    strictEqual(slow.length, 10);
    const { ms, waitedMs, ...rest } = slow[0]!;
    ok(Number(ms) >= 2_000 && Number(waitedMs) >= 2_000);
    deepStrictEqual(rest, {
      node: 1,
      database: "main",
      kind: "write",
      sql: "INSERT INTO t (name) VALUES (?)",
    });
  }, { slowMs: 1_000 });
});
