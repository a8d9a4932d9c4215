/** Tests the quarantine of statements that crash their executors. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import type { Statement } from "../../core/sql/values.ts";
import { troubleOf } from "../support/cluster_trouble.ts";
import { metric, NO_INLINE_WORK, NodeCluster } from "../support/node_cluster.ts";

const INSERT = "INSERT INTO t VALUES (?)";
const DEADLY = 13;

async function started(): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(3, { inline: NO_INLINE_WORK });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (v)"));
  cluster.isDeadly = ({ parameters }) => Object.values(parameters).includes(DEADLY);
  return cluster;
}

function insert(cluster: NodeCluster, id: number, value: number, idempotencyKey?: string) {
  const statements = [{ sql: INSERT, parameters: [value] }];
  return cluster.finish(cluster.write(id, INSERT, { statements, ...(idempotencyKey && { idempotencyKey }) }));
}

const executorsLost = (cluster: NodeCluster): number =>
  cluster.members.reduce((sum, { node }) => sum + metric(node, "executors_replaced_total"), 0);

const rejectedAt = (cluster: NodeCluster): number[] =>
  cluster.members.map(({ node }) => metric(node, "refused_statements"));

Deno.test("a query that crashed two executors on any nodes is rejected by all nodes and shown in the status", async () => {
  const cluster = await started();
  const query = (id: number, value: number) =>
    cluster.rows(id, "SELECT v + ? FROM t", { parameters: [value], level: "stale" });
  await insert(cluster, 1, 1);
  await cluster.advance(500);
  for (const id of [2, 3]) {
    await rejects(query(id, DEADLY), { code: "engine_failed", message: /failed: its executor/ });
    deepStrictEqual(await query(id, 1), [[2]]);
  }
  await cluster.advance(100);
  deepStrictEqual(rejectedAt(cluster), [1, 1, 1]);
  for (const id of [1, 2, 3]) {
    await rejects(query(id, DEADLY), {
      code: "engine_failed",
      message: /has crashed 2 executor .* next 5 min/,
    });
    deepStrictEqual(await query(id, 2), [[3]]);
    const trouble = (await troubleOf(cluster, id)).join();
    match(
      trouble,
      /database main has quarantined a statement for 5 min.* crashed 2 .*: SELECT v \+ \? FROM t$/,
    );
  }
  strictEqual(executorsLost(cluster), 2);
  strictEqual(cluster.events.filter(({ name }) => name === "statement_refused").length, 3);
  // The crashes turn out not to have been the statement's fault.
  cluster.isDeadly = () => false;
  await cluster.advance(LIMITS.statementRefusedMs, 1_000);
  deepStrictEqual(await query(3, DEADLY), [[14]]);
  await cluster.close();
});

Deno.test("a write that crashes executors does not fail other writes, and is rejected after two crashes regardless of its key", async () => {
  const cluster = await started();
  const outcomes = await Promise.all(
    [1, 2, 3, DEADLY, 4, 5, 6].map((value) =>
      insert(cluster, 1, value, `key ${value}`).then(() => "written", ({ code }) => code)
    ),
  );
  deepStrictEqual(outcomes, [1, 2, 3, 0, 4, 5, 6].map((value) => value === 0 ? "engine_failed" : "written"));
  await rejects(insert(cluster, 2, DEADLY, "key 13"), {
    message: /the executor was lost; nothing was logged/,
  });
  const lost = executorsLost(cluster);
  for (const id of [1, 2, 3]) {
    await rejects(insert(cluster, id, DEADLY), { message: /has crashed 2 executor/ });
  }
  strictEqual(executorsLost(cluster), lost);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[6]]);
  await cluster.close();
});

Deno.test("a statement in a transaction is quarantined too, and its rejection leaves the transaction open", async () => {
  const cluster = await started();
  const statement: Statement = { sql: INSERT, parameters: [DEADLY] };
  const response = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;
  const begin = () =>
    cluster.finish(cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }));
  for (let times = 0; times < 2; times++) {
    const transaction = await begin();
    await rejects(cluster.finish(transaction.run(statement, response)), { code: "engine_failed" });
    strictEqual(transaction.isOpen, false);
  }
  const transaction = await begin();
  await rejects(cluster.finish(transaction.run(statement, response)), { message: /has crashed 2 executor/ });
  await cluster.finish(transaction.run({ ...statement, parameters: [1] }, response));
  await cluster.finish(transaction.commit(5_000));
  await rejects(insert(cluster, 1, DEADLY), { message: /has crashed 2 executor/ });
  deepStrictEqual(await cluster.rows(1, "SELECT v FROM t"), [[1]]);
  await cluster.close();
});

Deno.test("a node that was down learns which statements are quarantined", async () => {
  const cluster = await started();
  cluster.crash(3);
  for (let times = 0; times < 2; times++) {
    await rejects(insert(cluster, 1, DEADLY), { code: "engine_failed" });
  }
  await cluster.boot(3);
  await cluster.until(() => cluster.node(3).isReady());
  await cluster.advance(100);
  deepStrictEqual(rejectedAt(cluster), [1, 1, 1]);
  await cluster.close();
});

for (const [kind, sql] of [["reads", "SELECT v FROM t WHERE rowid = ?"], ["writes", INSERT]] as const) {
  Deno.test(`quarantined ${kind} do not run inline until they have succeeded in an executor`, async () => {
    const cluster = await NodeCluster.start(1);
    await cluster.execute("CREATE TABLE t (v)");
    const run = () => kind === "reads" ? cluster.rows(1, sql, { parameters: [1] }) : insert(cluster, 1, 1);
    await cluster.untilInline(1, kind, run);
    const { quarantine } = cluster.node(1).member;
    quarantine.lost([{ database: "main", statements: [{ sql, parameters: [1] }] }]);
    const inlineCount = metric(cluster.node(1), `short_${kind}_total`);
    await run();
    strictEqual(metric(cluster.node(1), `short_${kind}_total`), inlineCount);
    strictEqual(quarantine.isEmpty, true);
    await cluster.close();
  });
}

Deno.test("a quarantined statement is released when it succeeds in a transaction", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (v)");
  const node = cluster.node(1);
  const statement: Statement = { sql: INSERT, parameters: [1] };
  node.member.quarantine.lost([{ database: "main", statements: [statement] }]);
  const transaction = await cluster.finish(
    node.beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
  );
  strictEqual(node.member.quarantine.isEmpty, false);
  await cluster.finish(transaction.run(statement, { format: "json", rowShape: "arrays", timeoutMs: 5_000 }));
  strictEqual(node.member.quarantine.isEmpty, true);
  await cluster.finish(transaction.commit(5_000));
  await cluster.close();
});

for (const [kind, id] of [["query", 2], ["write", 1], ["write", 2], ["transaction", 1]] as const) {
  Deno.test(`a ${kind} at node ${id} that only timed out is not said to have crashed, and runs with a longer timeout`, async () => {
    const cluster = await NodeCluster.start(3);
    await cluster.execute("CREATE TABLE t (v)");
    cluster.isEndless = ({ parameters }) => Object.values(parameters).includes(DEADLY);
    const statement: Statement = { sql: INSERT, parameters: [DEADLY] };
    const run = async (timeoutMs: number): Promise<unknown> => {
      if (kind === "query") return cluster.rows(id, "SELECT ?", { parameters: [DEADLY], timeoutMs });
      if (kind === "write") {
        return cluster.finish(cluster.write(id, INSERT, { statements: [statement], timeoutMs }));
      }
      const transaction = await cluster.finish(
        cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
      );
      const options = { format: "json", rowShape: "arrays", timeoutMs } as const;
      await cluster.finish(
        Promise.try(() => transaction.run(statement, options)).finally(() => transaction.rollback(5_000)),
      );
    };
    for (let times = 0; times < 2; times++) {
      await rejects(run(500), { message: /time limit/ });
      await cluster.advance(2_000);
    }
    await rejects(run(500), { code: "engine_failed", message: /it timed out 2 times/ });
    match((await troubleOf(cluster, 3)).join(), /because it timed out 2 times; .* above \d{3} ms: /);
    cluster.isEndless = () => false;
    await run(1_000);
    await run(500);
    await cluster.close();
  });
}
