/** Tests named consumers and the history that they hold, on full nodes that retain nothing by default. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Consumer } from "../../service/consumers.ts";

const MS = 10_000;
const MIB = 1024 * 1024;
/** Checkpoints every change as soon as nothing holds it. */
const EAGER = { checkpointBytes: 1 };

async function start(size: number, tuning = {}): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size, { ...EAGER, ...tuning });
  await cluster.execute("CREATE TABLE t (v)");
  return cluster;
}

async function insert(cluster: NodeCluster): Promise<LogIndex> {
  return (await cluster.execute("INSERT INTO t VALUES (1)")).index;
}

function acknowledge(
  cluster: NodeCluster,
  position?: LogIndex,
  name = "search",
  database = "main",
): Promise<Consumer> {
  return cluster.finish(cluster.node(cluster.leaderId).acknowledge(database, name, position, MS));
}

function list(cluster: NodeCluster, id: NodeId = 1, database = "main"): Promise<Consumer[]> {
  return cluster.finish(cluster.node(id).listConsumers(database, MS));
}

async function countAt(cluster: NodeCluster, id: NodeId, index: LogIndex): Promise<unknown> {
  return (await cluster.rows(id, "SELECT count(*) FROM t", { level: "as_of", asOf: { index } }))[0]?.[0];
}

/** Waits until the window of recent history has passed, so that only consumers hold history. */
function passWindow(cluster: NodeCluster): Promise<void> {
  return cluster.advance(LIMITS.feedWindowMs + 15_000, 50);
}

Deno.test("a consumer holds history on every node through checkpoints, restarts and a failover", async () => {
  const cluster = await start(3);
  await cluster.execute("CREATE TABLE t (v)", "other");
  const first = await insert(cluster);
  strictEqual((await acknowledge(cluster)).position, first);
  const second = await insert(cluster);
  await insert(cluster);
  const other = (await cluster.execute("INSERT INTO t VALUES (1)", "other")).index;
  await passWindow(cluster);
  await cluster.finish(cluster.node(2).stop());
  await cluster.boot(2);
  await cluster.restart(1);
  await cluster.advance(3_000, 25);
  for (const id of [1, 2, 3]) {
    strictEqual(await countAt(cluster, id, first), 1);
    const [consumer] = await list(cluster, id);
    ok(consumer!.lagMs > LIMITS.feedWindowMs && consumer!.lagBytes > 2 * 4_096 && !consumer!.isExpired);
    ok(metric(cluster.node(id), "consumer_lag_seconds") > LIMITS.feedWindowMs / 1_000);
    // A database without a reader keeps no history.
    strictEqual((await cluster.finish(cluster.node(id).describeDatabase("other"))).checkpointIndex, other);
  }
  await acknowledge(cluster, second);
  await cluster.advance(1_000, 25);
  for (const id of [1, 2, 3]) {
    await rejects(countAt(cluster, id, first), { code: "view_expired" });
    strictEqual(await countAt(cluster, id, second), 2);
  }
  ok(await cluster.finish(cluster.node(3).deleteConsumer("main", "search", MS)));
  await cluster.advance(1_000, 25);
  for (const id of [1, 2, 3]) await rejects(countAt(cluster, id, second), { code: "view_expired" });
  await cluster.close();
});

Deno.test("a node keeps all history until it has read a change to the holds", async () => {
  const cluster = await start(3);
  await cluster.advance(1_000, 25);
  const { readerGate, node } = cluster.member(2);
  readerGate.hold();
  const { position } = await acknowledge(cluster);
  const last = await insert(cluster);
  await cluster.until(() => node.changeIndex("main") === last);
  await cluster.advance(500, 25);
  readerGate.release();
  await cluster.advance(500, 25);
  strictEqual(await countAt(cluster, 2, position), 0);
  await cluster.close();
});

Deno.test("a stalled consumer expires before the Raft log is forced to compact, and is reported once", async () => {
  const logBytesMax = 16 * MIB;
  const cluster = await start(1, { logBytesMax });
  const { position } = await acknowledge(cluster);
  await passWindow(cluster);
  const written: LogIndex[] = [];
  for (let round = 0; round < 28; round++) {
    written.push((await cluster.execute(`INSERT INTO t VALUES (zeroblob(${MIB / 2}))`)).index);
    await cluster.advance(200, 25);
    if (round === 11) strictEqual(await countAt(cluster, 1, position), 0);
  }
  await cluster.advance(12_000, 50);
  await rejects(countAt(cluster, 1, position), { code: "view_expired" });
  // The expired consumer still holds recent history, so that it has time to read the tables after its reset.
  strictEqual(await countAt(cluster, 1, written[19]!), 20);
  strictEqual((await list(cluster))[0]!.isExpired, true);
  strictEqual(metric(cluster.node(1), "consumers_expired"), 1);
  const events = cluster.events.filter(({ name }) =>
    ["consumer_expired", "log_limit_reached"].includes(name)
  );
  deepStrictEqual(events.map(({ name, facts }) => [name, facts.consumer]), [["consumer_expired", "search"]]);
  strictEqual((await acknowledge(cluster, written[19])).isExpired, false);
  await cluster.close();
});

Deno.test("an acknowledgment never changes the database, and writes nothing unless it passes a change", async () => {
  const cluster = await start(1);
  const node = cluster.node(1);
  const first = await insert(cluster);
  await acknowledge(cluster, first);
  const last = await insert(cluster);
  await acknowledge(cluster, last);
  const tip = metric(node, "log_tip_index");
  for (const position of [tip, first, undefined]) {
    strictEqual((await acknowledge(cluster, position)).position, last);
  }
  deepStrictEqual([metric(node, "log_tip_index"), node.changeIndex("main")], [tip, last]);
  await rejects(acknowledge(cluster, tip + 1), /the Raft log ends at/);
  await rejects(acknowledge(cluster, last, ""), { code: "bad_request" });
  await rejects(acknowledge(cluster, last, "search", "missing"), { code: "database_not_found" });
  await rejects(acknowledge(cluster, last, "search", SETTINGS_DATABASE), /every acknowledgment/);
  await rejects(list(cluster, 1, "missing"), { code: "database_not_found" });
  await cluster.close();
});

Deno.test("a new database does not inherit the consumers of a dropped database with the same name", async () => {
  const cluster = await start(3);
  await cluster.execute("CREATE TABLE t (v)", "other");
  await acknowledge(cluster, undefined, "search", "other");
  await acknowledge(cluster);
  await passWindow(cluster);
  await cluster.finish(cluster.node(2).dropDatabase("main", MS));
  await rejects(list(cluster), { code: "database_not_found" });
  const { index } = await cluster.execute("CREATE TABLE t (v)");
  await insert(cluster);
  await cluster.advance(1_000, 25);
  for (const id of [1, 2, 3]) {
    deepStrictEqual(await list(cluster, id), []);
    await rejects(countAt(cluster, id, index), { code: "view_expired" });
    deepStrictEqual(["consumers", "consumer_lag_bytes"].map((name) => metric(cluster.node(id), name)), [
      1,
      0,
    ]);
  }
  // A worker that creates its consumer at every start must still learn that its copy is outdated.
  ok((await acknowledge(cluster)).position < index);
  strictEqual((await list(cluster)).length, 1);
  await cluster.close();
});

Deno.test("the next leader retires the consumers if the leader crashes during a drop", async () => {
  const cluster = await start(3);
  await acknowledge(cluster);
  await cluster.advance(1_000, 25);
  await cluster.finish(cluster.node(1).member.group.writes.catalog.drop("main", Infinity));
  cluster.crash(1);
  await cluster.until(() => metric(cluster.node(2), "consumers") === 0, 50);
  await cluster.boot(1);
  await cluster.execute("CREATE TABLE t (v)");
  deepStrictEqual(await list(cluster), []);
  await cluster.close();
});

Deno.test("an acknowledgment that is overtaken by a drop does not bring the consumer back", async () => {
  const cluster = await start(3);
  await acknowledge(cluster);
  const last = await insert(cluster);
  // Node 2 reads the consumer, but its write is slow to reach the leader.
  cluster.network.link(2, 1).delayMs = 150;
  const slow = cluster.node(2).acknowledge("main", "search", last, MS);
  await cluster.advance(200);
  await cluster.finish(cluster.node(1).dropDatabase("main", MS));
  await cluster.execute("CREATE TABLE t (v)");
  strictEqual((await cluster.finish(slow)).position, last);
  deepStrictEqual(await list(cluster), []);
  await cluster.close();
});

Deno.test("consumers are limited per database and per cluster, and a full cluster evicts the consumers of dropped databases", async () => {
  const cluster = await start(1);
  await acknowledge(cluster);
  const fill = (database: string, count: number) =>
    cluster.execute(
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})
        INSERT INTO history_holds_1 SELECT '${database}', 'c' || i, 'another cluster', 999999, 0, NULL, NULL, NULL FROM n`,
      SETTINGS_DATABASE,
    );
  await fill("main", LIMITS.consumersPerDatabaseMax - 1);
  // A position from another cluster means nothing here.
  strictEqual((await list(cluster))[0]!.position, 1);
  await rejects(acknowledge(cluster, undefined, "extra"), /database main already has 100 consumers/);
  for (const name of ["large", "small"]) await cluster.execute("CREATE TABLE t (v)", name);
  await fill("large", LIMITS.historyHoldsMax - LIMITS.consumersPerDatabaseMax);
  await rejects(acknowledge(cluster, undefined, "extra", "small"), /the cluster already has 10000 consumers/);
  const last = await insert(cluster);
  strictEqual((await acknowledge(cluster, last, "c1")).position, last);
  await cluster.finish(cluster.node(1).dropDatabase("large", MS));
  await acknowledge(cluster, undefined, "extra", "small");
  // Retired consumers do not count toward the limit of the next database.
  await cluster.finish(cluster.node(1).dropDatabase("main", MS));
  await cluster.execute("CREATE TABLE t (v)");
  await acknowledge(cluster, undefined, "extra");
  await cluster.close();
});

Deno.test("a spare sends consumers to the leader", async () => {
  const cluster = await start(1);
  const { node } = await cluster.add(2, { role: "spare" });
  await cluster.until(() => node.isReady());
  const redirect = { code: "not_leader", details: { leader: "127.0.0.1:8001" } };
  await rejects(list(cluster, 2), redirect);
  await rejects(cluster.finish(node.acknowledge("main", "search", undefined, MS)), redirect);
  await cluster.close();
});

Deno.test("a position beyond the log or from another cluster causes a reset", async () => {
  const cluster = await start(1);
  const read = (after?: LogIndex, consumer?: string) =>
    cluster.finish(
      cluster.node(1).readChanges({
        database: "main",
        after: after?.toString(),
        consumer,
        changesMax: 10,
        format: "json",
        timeoutMs: MS,
      }),
    );
  await acknowledge(cluster, await insert(cluster));
  strictEqual((await read(999)).reset, "replaced");
  for (const consumer of ["search", "new"]) {
    strictEqual((await read(999, consumer)).reset, "replaced");
    const { reset, index } = await read(undefined, consumer);
    deepStrictEqual([reset, (await read(index, consumer)).reset], ["replaced", undefined]);
  }
  const { index } = await cluster.execute("UPDATE history_holds_1 SET cluster = 'other'", SETTINGS_DATABASE);
  strictEqual((await read(index, "search")).reset, "replaced");
  await cluster.close();
});
