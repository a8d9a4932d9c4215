import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { deployment } from "../../../tests/support/module_text.ts";
import { metric, NO_INLINE_WORK, NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { NodeId } from "../../base/ids.ts";

const BEAT_MS = 10_000;
/** An interval long enough for the next run to be recorded. */
const RARE_MS = 660_000;
const PROCEDURES = `
  tidy: () => ask("INSERT INTO ran SELECT 'tidy', count(*) + 1 FROM ran"),
  fail: () => { throw new Error("Out of order"); }`;

async function deploy(
  cluster: NodeCluster,
  id: NodeId,
  timers: Record<string, number>,
  database = "main",
): Promise<void> {
  const every = Object.fromEntries(Object.entries(timers).map(([name, every_ms]) => [name, { every_ms }]));
  const statements = [
    { sql: "CREATE TABLE IF NOT EXISTS ran(procedure, number)", parameters: [] },
    { sql: "CALL modules.deploy(?)", parameters: [deployment("shop", PROCEDURES, [], every)] },
  ];
  await cluster.finish(cluster.write(id, "", { database, kind: "batch", statements }));
}

async function count(cluster: NodeCluster, id: NodeId, database = "main"): Promise<number> {
  const [row] = await cluster.rows(id, "SELECT count(*) FROM ran", { database });
  return row![0] as number;
}

/** Advances the clock in large steps, since the cluster is mostly idle. */
function pass(cluster: NodeCluster, ms: number): Promise<void> {
  return cluster.advance(ms, 100);
}

Deno.test("a timer runs once per interval across leader changes, and once for all missed intervals", async () => {
  const cluster = await NodeCluster.start(3);
  await deploy(cluster, 2, { tidy: BEAT_MS });
  await pass(cluster, 1_000);
  strictEqual(await count(cluster, 1), 0);
  await pass(cluster, 3 * BEAT_MS);
  strictEqual(await count(cluster, 1), 3);
  cluster.crash(1);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  await pass(cluster, 3 * BEAT_MS);
  strictEqual(await count(cluster, 2), 6);

  // There is no leader for ten intervals.
  cluster.crash(2);
  cluster.crash(3);
  await pass(cluster, 10 * BEAT_MS);
  for (const id of [1, 2, 3]) await cluster.boot(id);
  await cluster.until(() => cluster.node(2).isReady());
  await pass(cluster, 2_000);
  strictEqual(await count(cluster, 2), 7);
  ok(cluster.events.some(({ name, facts }) => name === "timer_late" && facts.timer === "shop.tidy"));
  await cluster.close();
});

Deno.test("a timer whose procedure fails keeps running and records the error", async () => {
  const cluster = await NodeCluster.start(1);
  await deploy(cluster, 1, { fail: 1_000, tidy: 1_000 });
  await pass(cluster, 10_700);
  strictEqual(await count(cluster, 1), 10);
  const [row] = await cluster.rows(1, "SELECT moment, error FROM sqlite_walraft_timers ORDER BY procedure");
  strictEqual(row![0], 11);
  match(String(row![1]), /shop\.fail failed: Out of order/);
  strictEqual(metric(cluster.node(1), "module_timers_total"), 20);
  strictEqual(metric(cluster.node(1), "module_timers_failed_total"), 10);
  // Only the first failure is logged.
  strictEqual(cluster.events.filter(({ name }) => name === "timer_failed").length, 1);
  ok(
    cluster.events.some(({ name, facts }) => name === "procedure_failed" && facts.procedure === "shop.fail"),
  );
  await cluster.close();
});

Deno.test("a new interval applies immediately, and a removed timer stops running", async () => {
  const cluster = await NodeCluster.start(1);
  await deploy(cluster, 1, { tidy: RARE_MS });
  await pass(cluster, 1_000);
  await deploy(cluster, 1, { tidy: 1_000 });
  await pass(cluster, 5_700);
  strictEqual(await count(cluster, 1), 5);
  await deploy(cluster, 1, {});
  await pass(cluster, 5_000);
  strictEqual(await count(cluster, 1), 5);
  await cluster.close();
});

Deno.test("a timer that waits for its database does not block other timers", async () => {
  const cluster = await NodeCluster.start(1);
  const databases = ["held", "free"];
  for (const database of databases) await deploy(cluster, 1, { tidy: 1_000 }, database);
  const open = cluster.node(1).beginTransaction("held", { access: "write", timeoutMs: 5_000 });
  const transaction = await cluster.finish(open);
  await pass(cluster, 5_700);
  strictEqual(await count(cluster, 1, "free"), 5);
  ok(metric(cluster.node(1), "module_timer_late_seconds") > 4);
  await cluster.finish(transaction.rollback());
  await pass(cluster, 1_000);
  ok(await count(cluster, 1, "held") <= 2);
  deepStrictEqual(metric(cluster.node(1), "module_timer_late_seconds"), 0);
  await cluster.close();
});

Deno.test("a restored database keeps its timers, and runs them once it is resumed", async () => {
  const cluster = await NodeCluster.start(1);
  await deploy(cluster, 1, { tidy: BEAT_MS });
  const { chunks } = await cluster.finish(cluster.node(1).backup("main", 10_000));
  const file = await cluster.finish(Array.fromAsync(chunks));
  await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
  await pass(cluster, 5 * BEAT_MS);
  await cluster.finish(cluster.node(1).restore("other", ReadableStream.from(file), 10_000));
  await pass(cluster, 2_000);
  strictEqual(await count(cluster, 1, "other"), 0);
  await cluster.finish(cluster.node(1).resume("other", 10_000));
  await pass(cluster, 2_000);
  strictEqual(await count(cluster, 1, "other"), 1);
  strictEqual(metric(cluster.node(1), "databases"), 2);
  await cluster.close();
});

Deno.test("a timer that cannot run is retried and counts as late until it succeeds", async () => {
  const cluster = await NodeCluster.start(1, { inline: NO_INLINE_WORK });
  await deploy(cluster, 1, { tidy: 1_000 });
  cluster.isDeadly = ({ sql }) => sql.startsWith("SELECT module");
  await pass(cluster, 8_000);
  ok(metric(cluster.node(1), "module_timer_late_seconds") > 5);
  strictEqual(await count(cluster, 1), 0);
  cluster.isDeadly = () => false;
  await pass(cluster, 400_000);
  ok(await count(cluster, 1) > 10);
  await cluster.close();
});

Deno.test("a new leader checks only the databases without a valid record of their next timer", async () => {
  const cluster = await NodeCluster.start(3);
  const databases = ["idle", "busy", "often"];
  for (const database of databases) {
    await deploy(cluster, 1, { tidy: database === "often" ? BEAT_MS : RARE_MS }, database);
  }
  await cluster.finish(cluster.write(1, "CREATE TABLE t(a)", { database: "plain" }));
  await pass(cluster, 15_000);
  await cluster.finish(cluster.write(1, "INSERT INTO ran VALUES ('by hand', 0)", { database: "busy" }));
  const looked: string[] = [];
  for (const { node } of cluster.members) {
    const { due } = node.member.group.timers;
    const run = due.run.bind(due);
    due.run = (database, hasCron) => {
      looked.push(database);
      return run(database, hasCron);
    };
  }
  cluster.crash(1);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  await pass(cluster, 5_000);
  deepStrictEqual([...new Set(looked)].toSorted(), ["busy", "often"]);
  await pass(cluster, RARE_MS);
  strictEqual(await count(cluster, 2, "idle"), 1);
  await cluster.close();
});
