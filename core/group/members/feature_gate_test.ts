import { deepStrictEqual, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";

/** The peer protocol version of release 0.2. */
const OLDER = 4;

async function bootWith(cluster: RollbackCluster, id: number, version: number | undefined): Promise<void> {
  if (version === undefined) cluster.network.versions.delete(id);
  else cluster.network.versions.set(id, version);
  await cluster.restart(id);
  await cluster.advance(1_000);
}

Deno.test("no rollback is logged until every node is known to support it", async () => {
  const cluster = await RollbackCluster.start(3);
  await bootWith(cluster, 3, OLDER);
  await rejects(cluster.rollBack(), { code: "statement_refused", message: /node 3 runs an older version/ });
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2]) await cluster.boot(id);
  await rejects(cluster.rollBack(), {
    code: "statement_refused",
    message: /node 3 may run an older version/,
  });
  await bootWith(cluster, 3, undefined);
  const { featureGate } = cluster.node(cluster.leaderId).member.group;
  featureGate.requireAdmission({ id: 0, version: OLDER });
  await cluster.rollBack();
  throws(() => featureGate.requireAdmission({ id: 0, version: OLDER }), /Upgrade the new node/);
  await cluster.expect({ main: [1], undone: [1, 2] });
  await cluster.close();
});

Deno.test("a node that restarts with an older version is not sent the entry and is flagged in the status", async () => {
  const cluster = await RollbackCluster.start(3);
  const trouble = async () => (await cluster.finish(cluster.node(1).cluster())).members[2]?.trouble;
  cluster.crash(3);
  await cluster.rollBack();
  await bootWith(cluster, 3, OLDER);
  await cluster.insert(3);
  deepStrictEqual([await trouble(), cluster.isMarked(3)], ["too_old", false]);
  strictEqual(cluster.events.filter(({ name }) => name === "member_too_old").length, 1);
  await bootWith(cluster, 3, undefined);
  await cluster.expect({ main: [1, 3], undone: [1, 2] });
  deepStrictEqual([await trouble(), cluster.isMarked(3)], [undefined, true]);
  await cluster.close();
});

Deno.test("an idle cluster compacts the entry after ten minutes, so older versions can open its files after a stop", async () => {
  const cluster = await RollbackCluster.start(2);
  const readable = () =>
    cluster.events.filter(({ name }) => name === "log_readable_by_older_versions").length;
  const { index } = await cluster.rollBack();
  await cluster.advance(590_000, 250);
  strictEqual(readable(), 0);
  await cluster.until(() => readable() === 2, 250);
  for (const { id, node } of cluster.members) {
    ok(node.member.group.options.log.firstIndex() > index);
    ok(cluster.isMarked(id), "main.db is still the file of the undone database");
  }
  for (const id of [2, 1]) {
    await cluster.stop(id);
    deepStrictEqual([cluster.isMarked(id), cluster.files(id)], [false, ["main.db", "undone.db"]]);
  }
  for (const id of [1, 2]) await cluster.boot(id);
  await cluster.insert(3);
  await cluster.expect({ main: [1, 3], undone: [1, 2] });
  await cluster.close();
});

Deno.test("a learner that cannot read the entry gets no vote until it is upgraded", async () => {
  const cluster = await RollbackCluster.start(2);
  const role = async () => (await cluster.finish(cluster.node(1).cluster())).members[2]?.role;
  // The learner must receive some entries in earlier messages, so that it appears to be catching up.
  await cluster.finish(cluster.write(1, "CREATE TABLE big AS SELECT zeroblob(3000000)"));
  await cluster.rollBack();
  cluster.network.versions.set(3, OLDER);
  await cluster.add(3);
  await cluster.advance(3_000);
  strictEqual(await role(), "learner");
  await bootWith(cluster, 3, undefined);
  strictEqual(await role(), "voter");
  await cluster.close();
});
