import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";
import type { NodeError } from "../../core/base/errors.ts";
import type { Transaction } from "../../core/service/sql.ts";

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

Deno.test("a first write survives a leader crash at any step if acknowledged, and its retry applies once", async () => {
  const cluster = await NodeCluster.start(3);
  const ids = [1, 2, 3];
  for (const from of ids) for (const to of ids) cluster.network.link(from, to).delayMs = 5;
  const statements = [TABLE, "INSERT INTO t VALUES (1)"].map((sql) => ({ sql, parameters: [] }));
  // Every round reuses the name and the key, so a key that outlived its database would skip the write.
  const write = (id: number) => cluster.write(id, "", { kind: "batch", statements, idempotencyKey: "first" });
  const read = (id: number): Promise<string> =>
    cluster.rows(id, "SELECT a FROM t").then(
      JSON.stringify,
      ({ code, message }: NodeError) => message.includes("no such table") ? "no such table" : code,
    );
  const states = new Set<string>();
  for (let steps = 0, wasAcknowledged = false; !wasAcknowledged; steps++) {
    ok(steps < 50, "the write was never acknowledged");
    const leader = cluster.leaderId;
    const survivor = leader % 3 + 1;
    let isAcknowledged = false;
    write(leader).then(() => isAcknowledged = true, () => {});
    await cluster.advance(5 * steps);
    wasAcknowledged = isAcknowledged;
    await cluster.restart(leader);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));

    const state = await read(survivor);
    states.add(wasAcknowledged ? `acknowledged ${state}` : state);
    equal((await cluster.finish(write(survivor))).replayed, state === "[[1]]");
    for (const id of ids) equal(await read(id), "[[1]]");
    await cluster.finish(cluster.node(survivor).dropDatabase("main", 5_000));
  }
  deepStrictEqual(states, new Set(["no such table", "[[1]]", "acknowledged [[1]]"]));
  await cluster.close();
});

Deno.test("a reelected leader keeps an empty database that a client created under another leader", async () => {
  const cluster = await NodeCluster.start(3);
  const { writerGate } = cluster.member(1);
  writerGate.hold();
  const failure = rejects(cluster.write(1, FAILING));
  await cluster.advance(100);
  await rejects(cluster.rows(2, "SELECT a FROM t"), /no such table/);
  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  writerGate.release();
  await cluster.finish(failure);

  await cluster.finish(cluster.node(2).createDatabase("main", false, 5_000));
  await cluster.finish(cluster.node(2).transferLeadership(1, 5_000));
  await rejects(cluster.execute(FAILING), { code: "sql_error" });
  deepStrictEqual(await names(cluster), ["main"]);
  await cluster.close();
});
