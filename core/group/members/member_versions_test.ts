import { deepStrictEqual, match, ok } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { MemberVersions } from "./member_versions.ts";

/** Returns the tables that are visible to tools. */
async function seenTables(cluster: NodeCluster): Promise<unknown[][]> {
  return await cluster.rows(
    1,
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'",
  );
}

Deno.test("the idempotency key table is hidden only while every node supports the hidden name", async () => {
  const cluster = await NodeCluster.start(3);
  const insert = (idempotencyKey: string, id = 1) =>
    cluster.finish(cluster.write(id, "INSERT INTO t VALUES (1)", { idempotencyKey }));
  await cluster.finish(cluster.write(1, "CREATE TABLE t(a)"));
  await insert("a");
  deepStrictEqual(await seenTables(cluster), [["t"]]);

  // Downgrade node 3 to version 0.1. It could become the leader at any time.
  cluster.network.versions.set(3, 2);
  await cluster.restart(3);
  await cluster.until(() => cluster.node(3).isReady());
  await insert("b");
  deepStrictEqual(await seenTables(cluster), [["t"], ["walraft_idempotency"]]);

  cluster.network.versions.delete(3);
  await cluster.restart(3);
  await cluster.until(() => cluster.node(3).isReady());
  await insert("c");
  deepStrictEqual(await seenTables(cluster), [["t"]]);

  // The key table keeps its name while a node is down, even if no running node has seen that node's version.
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2]) await cluster.boot(id);
  await cluster.until(() => cluster.node(1).isReady());
  await insert("d");
  deepStrictEqual(await seenTables(cluster), [["t"]]);
  for (const key of ["a", "b", "c", "d"]) ok((await insert(key)).replayed, key);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[4]]);
  await cluster.boot(3);
  await cluster.close();
});

Deno.test("a node uses new SQL functions only while no older node is connected", async () => {
  const cluster = await NodeCluster.start(3);
  const upgraded = () => [1, 2].map((id) => cluster.node(id).supports("typed_expressions"));
  const restart = async (version: number | undefined) => {
    if (version === undefined) cluster.network.versions.delete(3);
    else cluster.network.versions.set(3, version);
    await cluster.restart(3);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  };
  await restart(6);
  deepStrictEqual(upgraded(), [false, false]);
  await restart(undefined);
  deepStrictEqual(upgraded(), [true, true]);

  // A node that stays down could be older, but it cannot run statements while another node leads.
  for (const id of [1, 2, 3]) cluster.crash(id);
  await cluster.boot(1);
  ok(!cluster.node(1).supports("typed_expressions"));
  await cluster.boot(2);
  await cluster.until(() => [1, 2].every((id) => cluster.node(id).isReady()));
  deepStrictEqual(upgraded(), [true, true]);
  await cluster.boot(3);
  await cluster.close();
});

Deno.test("node and certificate names enter the membership only once every node can read them", async () => {
  const cluster = await NodeCluster.start(3);
  const names = () =>
    cluster.node(1).member.group.known.current.members.map((member) => member.certificateName);
  const nodeName = () => cluster.node(1).member.group.known.current.members[1]?.nameAddress;
  // Node 3 still runs version 0.1, while the others restart with certificates.
  cluster.network.versions.set(3, 2);
  for (const id of [3, 2, 1]) {
    if (id !== 3) cluster.wanted.set(id, { certificateName: `node-${id}`, nameAddress: `db${id}` });
    await cluster.restart(id);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    await cluster.finish(cluster.write(id, "CREATE TABLE IF NOT EXISTS t(a)"));
  }
  deepStrictEqual(names(), [undefined, undefined, undefined]);
  deepStrictEqual(nodeName(), undefined);

  cluster.network.versions.delete(3);
  cluster.wanted.set(3, { certificateName: "node-3" });
  await cluster.restart(3);
  await cluster.until(() => cluster.node(3).isReady());
  const to = cluster.leader?.id === 1 ? 2 : 1;
  await cluster.finish(cluster.node(1).transferLeadership(to, 5_000));
  await cluster.until(() => !names().includes(undefined));
  deepStrictEqual(names(), ["node-1", "node-2", "node-3"]);
  deepStrictEqual(nodeName(), "db2");
  await cluster.close();
});

Deno.test("rejection() names the node that is older or has not connected", () => {
  const versions = new MemberVersions();
  versions.setOthers([2, 3]);
  versions.recordContact(2, 7);
  match(
    versions.rejection("module_contract_2", "cron timers", { ignoresUnknown: false })!,
    /^node 3 may run an older version .* no cron timers/,
  );
  deepStrictEqual(
    versions.rejection("module_contract_2", "cron timers", { ignoresUnknown: true }),
    undefined,
  );
  versions.recordContact(3, 6);
  match(
    versions.rejection("module_contract_2", "cron timers", { ignoresUnknown: true })!,
    /^node 3 runs an older version .* version 7\)/,
  );
  versions.recordContact(3, 7);
  deepStrictEqual(
    versions.rejection("module_contract_2", "cron timers", { ignoresUnknown: false }),
    undefined,
  );
});
