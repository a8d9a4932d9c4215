import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { before, FleetClusters } from "../../../tests/support/fleet_clusters.ts";

const IS_COPY = { code: "fleet_refused", message: /copy of this cluster's disks is running/ };

async function withCopyOf(name: string, size = 1): Promise<FleetClusters> {
  const fleet = await FleetClusters.start({ a: size, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  await fleet.advance(5_000);
  await fleet.copy(name, "copy");
  await fleet.execute("a", "shop", "INSERT INTO t VALUES ('after the copy')");
  return fleet;
}

Deno.test("a database moves neither from a running copy of its cluster nor from the original", async () => {
  await using fleet = await withCopyOf("a", 3);
  await rejects(fleet.move("shop", "copy", "b"), IS_COPY);
  await rejects(fleet.move("shop", "a", "b"), IS_COPY);
  await fleet.advance(20_000);
  await rejects(fleet.move("shop", "copy", "b"), IS_COPY);
  await rejects(fleet.execute("b", "shop", "INSERT INTO t VALUES (1)"), { code: "database_moved" });

  const copy = fleet.cluster("copy");
  for (const { id } of copy.members) copy.crash(id);
  await fleet.advance(5_000);
  await fleet.move("shop", "a", "b");
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT a FROM t"), [["after the copy"]]);
});

Deno.test("a running copy of a cluster cannot receive a database, leave the fleet or change its URLs", async () => {
  await using fleet = await withCopyOf("b");
  const copy = fleet.steps("copy");
  await rejects(fleet.move("shop", "a", "b", { target: copy }), IS_COPY);
  await rejects(fleet.finish(copy("leave", { cluster: "b" })), IS_COPY);
  await rejects(fleet.finish(copy("advertise", { urls: fleet.urlsOf("copy") })), IS_COPY);
  deepStrictEqual(await fleet.rows("a", "shop", "SELECT a FROM t"), [["after the copy"]]);
});

Deno.test("a move stops if a copy of either cluster appears while the pages are copied", async () => {
  for (const copied of ["a", "b"]) {
    await using fleet = await FleetClusters.start({ a: 1, b: 1 });
    await fleet.execute("a", "shop", "CREATE TABLE t (a)");
    const [isVerifying, copyRuns] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const source = before("digest", fleet.steps("a"), () => (isVerifying.resolve(), copyRuns.promise));
    const moving = fleet.beginMove("shop", "a", "b", { source });
    await fleet.finish(isVerifying.promise);
    await fleet.copy(copied, "copy");
    await fleet.advance(2_000);
    copyRuns.resolve();
    await rejects(fleet.finish(moving), IS_COPY);
    await fleet.execute("a", "shop", "INSERT INTO t VALUES (1)");
  }
});

Deno.test("a leader that can no longer read the notes moves nothing", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  await fleet.advance(5_000);
  const get = fleet.store.get.bind(fleet.store);
  fleet.store.get = (name) => name.startsWith("leaders/") ? new Promise(() => {}) : get(name);
  await fleet.advance(5_000);
  await rejects(fleet.move("shop", "a", "b"), { code: "fleet_unavailable" });
});

Deno.test("a running copy adds no objects to the store while no command runs", async () => {
  await using fleet = await withCopyOf("a");
  await fleet.advance(10_000);
  const count = fleet.store.objects.size;
  await fleet.advance(30_000, 50);
  strictEqual(fleet.store.objects.size, count);
});

Deno.test("a deposed leader that still reaches the store is not mistaken for a copy", async () => {
  await using fleet = await FleetClusters.start({ a: 3, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const a = fleet.cluster("a");
  const deposed = a.leaderId;
  await fleet.advance(5_000);
  // The leader's next read of the store is delayed until its successor has written a call.
  const successorCalled = Promise.withResolvers<void>();
  const get = fleet.store.get.bind(fleet.store);
  let isDelayed = false;
  fleet.store.get = async (name) => {
    if (!isDelayed && name.startsWith(`leaders/${a.node(deposed).clusterId}/`)) {
      isDelayed = true;
      await successorCalled.promise;
    }
    return await get(name);
  };
  await fleet.until(() => isDelayed);
  const count = fleet.store.objects.size;
  a.network.partition([deposed], [1, 2, 3].filter((id) => id !== deposed));
  await fleet.until(() => fleet.store.objects.size > count);
  successorCalled.resolve();
  await fleet.move("shop", "a", "b");
});

Deno.test("a deposed leader does not mistake its successor for a copy", async () => {
  await using fleet = await FleetClusters.start({ a: 3, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const a = fleet.cluster("a");
  const deposed = a.leaderId;
  await fleet.advance(5_000);
  // Without ticks, the leader does not notice that it has lost its majority.
  a.node(deposed).member.group.driver.raft.tick = () => {};
  const count = fleet.store.objects.size;
  a.network.partition([deposed], [1, 2, 3].filter((id) => id !== deposed));
  await fleet.until(() => fleet.store.objects.size > count);
  await fleet.advance(1_500);
  const opening = a.node(deposed).fleetStep("open", { move: "1", name: "shop", to: "b" }, 2_000);
  await rejects(fleet.finish(opening), { code: /^(?:no_quorum|no_leader|timeout)$/ });
});
