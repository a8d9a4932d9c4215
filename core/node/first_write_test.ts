import { deepStrictEqual, rejects } from "node:assert/strict";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import type { Transaction } from "../service/sql.ts";

const TABLE = "CREATE TABLE t (a)";
const FAILING = "INSERT INTO missing VALUES (1)";
const RUN = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;

async function names(cluster: NodeCluster, id = 1): Promise<string[]> {
  return (await cluster.finish(cluster.node(id).listDatabases())).map(({ name }) => name);
}

Deno.test("a first transaction leaves a database only if it commits", async () => {
  const cluster = await NodeCluster.start(1);
  const begin = (name: string): Promise<Transaction> =>
    cluster.finish(cluster.node(1).beginTransaction(name, { access: "write", timeoutMs: 5_000 }));
  const run = (transaction: Transaction, sql: string): Promise<unknown> =>
    cluster.finish(transaction.run({ sql, parameters: [] }, RUN));

  const failed = await begin("failed");
  await run(failed, TABLE);
  await rejects(run(failed, FAILING), { code: "sql_error" });
  await cluster.finish(failed.rollback());

  cluster.isDeadly = ({ sql }) => sql === TABLE;
  await rejects(run(await begin("lost"), TABLE), { code: "engine_failed" });
  cluster.isDeadly = () => false;

  await cluster.finish((await begin("committed")).commit(5_000));
  await rejects(cluster.finish(cluster.write(1, FAILING, { database: "committed" })), { code: "sql_error" });
  deepStrictEqual(await names(cluster), ["committed"]);
  await cluster.close();
});

Deno.test("a first write that kills its executor leaves no database", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, TABLE, { database: "other" }));
  cluster.isDeadly = ({ sql }) => sql === TABLE;
  await rejects(cluster.finish(cluster.write(1, TABLE)), { code: "engine_failed", message: /logged$/ });
  deepStrictEqual(await names(cluster), ["other"]);
  await cluster.close();
});

Deno.test("a first write that is interrupted by a leader change reports the database it may have created", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.isDeadly = ({ sql }) => sql === TABLE;
  const { writerGate } = cluster.member(1);
  writerGate.hold();
  const failure = rejects(cluster.write(1, TABLE), {
    code: "engine_failed",
    message: /nothing was logged\. Database main may have been created, and is empty/,
  });
  await cluster.advance(100);
  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  await cluster.finish(failure);
  writerGate.release();
  deepStrictEqual(await names(cluster, 2), ["main"]);
  await cluster.close();
});
