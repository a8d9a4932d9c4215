import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { NodeError } from "../../base/errors.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { NodeId } from "../../base/ids.ts";
import type { WriteResponse } from "../../service/sql.ts";

const SHOP = JSON.stringify({
  name: "shop",
  hash: "1",
  code: `var walraft = (name) => "=" + (name === "" ? '{"contract":1,"procedures":["buy"]}' : 7)`,
});

function call(cluster: NodeCluster, id: NodeId, procedure: string, input: string, database = "main") {
  const statements = [{ sql: `CALL ${procedure}(?)`, parameters: [input] }];
  return cluster.finish(cluster.write(id, "", { database, statements }));
}

function resultOf({ fields }: WriteResponse): unknown {
  return JSON.parse(JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows[0][0]);
}

/**
 * Returns the system table list. First waits until every node's `hasOwnTables` flag is consistent with the
 * list.
 */
async function listed(cluster: NodeCluster): Promise<unknown[][]> {
  return await cluster.rows(1, "SELECT * FROM own_tables", { database: SETTINGS_DATABASE });
}

Deno.test("a database is listed before it gets its first module and until it loses its last", async () => {
  const cluster = await NodeCluster.start(3, { retainMs: 60_000 });
  const names: unknown[] = [];
  cluster.node(1).member.group.systemTables.onChanged = (...added) => names.push(added);
  // Applications that start together deploy concurrently.
  const deployed = await Promise.all([1, 2, 3].map((id) => call(cluster, id, "modules.deploy", SHOP)));
  const changed = deployed.map((response) => (resultOf(response) as { changed: boolean }).changed);
  deepStrictEqual(changed.toSorted(), [false, false, true]);
  deepStrictEqual(await listed(cluster), [["main", "modules"]]);
  deepStrictEqual(names[0], ["main", ["modules"]]);
  strictEqual((await cluster.rows(3, "SELECT name FROM sqlite_walraft_modules"))[0]![0], "shop");

  // A restored copy is listed with its modules and unlisted when it is dropped.
  const { chunks } = await cluster.finish(cluster.node(1).backup("main", 10_000));
  const file = await cluster.finish(Array.fromAsync(chunks));
  const restore = async (name: string): Promise<void> => {
    await cluster.finish(cluster.node(2).restore(name, ReadableStream.from(file), 10_000));
  };
  await restore("copy");
  deepStrictEqual(await listed(cluster), [["copy", "modules"], ["main", "modules"]]);
  await call(cluster, 3, "shop.buy", "1", "copy");
  await cluster.finish(cluster.node(1).dropDatabase("copy", 10_000));
  await cluster.until(() => cluster.node(1).member.group.systemTables.isSettled);
  deepStrictEqual(await listed(cluster), [["main", "modules"]]);

  // With a concurrent removal and deployment, the last one wins.
  await Promise.all([
    call(cluster, 1, "modules.remove", `{"name":"shop"}`),
    call(cluster, 1, "modules.deploy", SHOP),
  ]);
  await cluster.until(() => cluster.node(1).member.group.systemTables.isSettled);
  deepStrictEqual(await listed(cluster), [["main", "modules"]]);
  const { index } = await call(cluster, 1, "modules.remove", `{"name":"shop"}`);
  await cluster.until(() => cluster.node(1).member.group.systemTables.isSettled);
  deepStrictEqual(await listed(cluster), []);
  // Point-in-time reads still see the module.
  const past = { level: "as_of", asOf: { index: index - 1 } } as const;
  deepStrictEqual(await cluster.rows(1, "CALL modules.list()"), [["[]", null]]);
  const [[before]] = await cluster.rows(1, "CALL modules.list()", past) as [[string]];
  strictEqual(JSON.parse(before)[0].name, "shop");
  await cluster.close();
});

Deno.test("the leader removes stale rows from the list", async () => {
  const cluster = await NodeCluster.start(3);
  await call(cluster, 1, "jobs.add", `{"name":"mail","data":1}`);
  const taken = await call(cluster, 1, "jobs.take", `{"names":"*"}`);
  // An emptied queue keeps its table.
  await call(cluster, 1, "jobs.done", JSON.stringify((resultOf(taken) as { jobs: object[] }).jobs[0]));
  // Simulate a leader that crashed before removing a row.
  const settings = { database: SETTINGS_DATABASE };
  await cluster.finish(cluster.write(1, "INSERT INTO own_tables VALUES ('gone', 'modules')", settings));
  deepStrictEqual(await listed(cluster), [["gone", "modules"], ["main", "jobs"]]);
  await cluster.until(() => !cluster.node(1).member.group.systemTables.areInUse, 25);
  deepStrictEqual(await listed(cluster), []);
  // Job ids are never reused.
  await call(cluster, 1, "jobs.add", `{"name":"mail","data":1}`);
  deepStrictEqual(await cluster.rows(1, "SELECT id FROM sqlite_walraft_jobs"), [[2]]);
  await cluster.close();
});

Deno.test("the settings database rejects modules", async () => {
  const cluster = await NodeCluster.start(1);
  const rejection = await call(cluster, 1, "modules.deploy", SHOP, SETTINGS_DATABASE).catch(String);
  match(String(rejection), /_walraft is reserved for the cluster's settings/);
  await cluster.close();
});

Deno.test("the list survives a restore of the settings database", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE quotas (a)", { database: SETTINGS_DATABASE }));
  const { chunks } = await cluster.finish(cluster.node(1).backup(SETTINGS_DATABASE, 10_000));
  const older = await cluster.finish(Array.fromAsync(chunks));
  await call(cluster, 1, "modules.deploy", SHOP);
  await cluster.finish(cluster.node(1).restore(SETTINGS_DATABASE, ReadableStream.from(older), 10_000));
  deepStrictEqual(await listed(cluster), [["main", "modules"]]);

  const drop = () => cluster.finish(cluster.node(1).dropDatabase(SETTINGS_DATABASE, 10_000));
  await rejects(drop(), { code: "bad_request", message: /it lists the databases that have procedures/ });
  await call(cluster, 1, "modules.remove", `{"name":"shop"}`);
  await cluster.until(() => cluster.node(1).member.group.systemTables.isSettled);
  deepStrictEqual(await listed(cluster), []);
  await drop();
  await cluster.close();
});

Deno.test("a shutdown that interrupts the list's cleanup logs no warning", async () => {
  const cluster = await NodeCluster.start(1);
  await call(cluster, 1, "modules.deploy", SHOP);
  await listed(cluster);
  const { systemTables, writes } = cluster.node(1).member.group;
  writes.stop();
  systemTables.keep("main", [], Promise.resolve(0));
  systemTables.keep("main", [], Promise.reject(new NodeError("stopping", "The node is stopping")));
  systemTables.keep("main", [], Promise.reject(new NodeError("disk_full", "The disk is full")));
  await cluster.advance(100);
  const warnings = cluster.events.filter(({ name }) => name === "own_tables_not_unlisted");
  deepStrictEqual(warnings.map(({ facts }) => facts.error), ["NodeError: The disk is full"]);
  await cluster.close();
});

Deno.test("the periodic cleanup skips a database that has moved, without a warning", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  await fleet.execute("a", "main", `CALL jobs.add('{"name":"mail"}')`);
  await fleet.finish(fleet.beginMove("main", "a", "b"));
  await fleet.advance(61_000, 500);
  deepStrictEqual(fleet.cluster("a").events.filter(({ name }) => name === "own_tables_not_unlisted"), []);
});
