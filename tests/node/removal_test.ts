import { deepStrictEqual, match } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

Deno.test("a node that was removed while unreachable exits, but a node that is only partitioned does not", async () => {
  const cluster = await NodeCluster.start(4);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (x)"));
  cluster.network.partition([4], [1, 2, 3]);
  await cluster.advance(30_000);
  deepStrictEqual(cluster.member(4).fatal, []);
  await cluster.finish(cluster.node(1).removeMember(4, 5_000));
  await cluster.advance(30_000);
  deepStrictEqual(cluster.member(4).fatal, []);
  cluster.network.partition([4], [1, 2, 3], false);
  await cluster.until(() => cluster.member(4).fatal.length > 0);
  match(String(cluster.member(4).fatal[0]), /Node 4 was removed from the cluster at or before index \d+/);
  cluster.member(4).fatal.length = 0;
  await cluster.close();
});

Deno.test("a removed node exits even if it has never known the current leader", async () => {
  const cluster = await NodeCluster.start(4);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (x)"));
  cluster.network.partition([4], [1, 2, 3]);
  await cluster.add(5);
  await cluster.finish(cluster.node(1).changeMember(5, { role: "voter" }, 5_000));
  await cluster.finish(cluster.node(1).removeMember(4, 5_000));
  await cluster.finish(cluster.node(1).transferLeadership(5, 5_000));
  cluster.network.partition([4], [1, 2, 3], false);
  await cluster.until(() => cluster.member(4).fatal.length > 0);
  match(String(cluster.member(4).fatal[0]), /Node 4 was removed from the cluster at or before index \d+/);
  cluster.member(4).fatal.length = 0;
  await cluster.close();
});
