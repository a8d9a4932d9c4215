/** Tests which nodes may send a snapshot to a node whose log is corrupt. */
import { ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { groupHandlers } from "./group_handlers.ts";

/** Requests a snapshot from node `id` on behalf of a member that has forgotten entries up to `atLeast`. */
function requestSnapshot(cluster: NodeCluster, id: number, member: number, atLeast: number) {
  const handlers = groupHandlers(cluster.node(id).member.group);
  return cluster.finish(handlers.snapshot_begin({ member, atLeast, hasForgotten: true }, 100, { id: 0 }));
}

Deno.test("a snapshot for a corrupt log includes every entry that the member may have acknowledged (promise 6)", async () => {
  const cluster = await NodeCluster.start(3);
  const { index } = await cluster.execute("CREATE TABLE t (a)");
  await cluster.advance(100);
  await rejects(requestSnapshot(cluster, 1, 9, index), { code: "member_not_found" });
  await rejects(requestSnapshot(cluster, 2, 3, index), { code: "not_leader" });
  ok((await requestSnapshot(cluster, 1, 3, index)).metadata.index >= index);

  // A leader that cannot confirm its leadership may have been replaced.
  cluster.network.partition([1], [2, 3]);
  const { driver, options: { store } } = cluster.node(1).member.group;
  await rejects(requestSnapshot(cluster, 1, 3, index), { code: "no_quorum" });
  strictEqual(driver.role, "leader");

  await cluster.until(() => driver.leader === 0);
  const { publishedIndex } = store;
  await rejects(requestSnapshot(cluster, 1, 3, publishedIndex + 1), { code: "no_leader" });
  strictEqual((await requestSnapshot(cluster, 1, 3, publishedIndex)).metadata.index, publishedIndex);
  await cluster.close();
});
