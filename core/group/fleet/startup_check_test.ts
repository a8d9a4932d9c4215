import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { readRemains, recoverData } from "../../node/start/recover_data.ts";
import { before, FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { MemoryObjectStore } from "../../../tests/support/memory_object_store.ts";
import type { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { RunStep } from "../../../net/cli/fleet/move_database.ts";

const COUNT = "SELECT count(*) FROM t";
const INSERT = "INSERT INTO t VALUES (1)";
const NAMES = ["left", "returned", "stayed"];

async function withDatabases(size: number): Promise<FleetClusters> {
  const fleet = await FleetClusters.start({ a: size, b: 1 });
  for (const name of NAMES) await fleet.execute("a", name, "CREATE TABLE t (a)");
  await fleet.advance(200);
  return fleet;
}

/** Copies the disks, and returns a function that stops the cluster and puts the copies back. */
function imageOf(cluster: NodeCluster): () => void {
  const disks = cluster.members.map(({ disk }) => disk.clone(1));
  return () => {
    for (const { id } of cluster.members) cluster.crash(id);
    for (const [at, member] of cluster.members.entries()) Object.assign(member, { disk: disks[at] });
  };
}

async function bootAll(cluster: NodeCluster): Promise<void> {
  for (const { id } of cluster.members) await cluster.boot(id);
}

async function moveAround(fleet: FleetClusters): Promise<void> {
  for (const name of ["left", "returned"]) await fleet.move(name, "a", "b");
  await fleet.execute("b", "returned", INSERT);
  await fleet.move("returned", "b", "a");
}

async function outcomes(fleet: FleetClusters, cluster = "a"): Promise<string[]> {
  const codes = [];
  for (const name of NAMES) {
    codes.push(await fleet.execute(cluster, name, INSERT).then(() => "ok", ({ code }) => code));
  }
  return codes;
}

Deno.test("old disks revive neither a database that left nor the older epoch of one that returned", async () => {
  await using fleet = await withDatabases(3);
  const a = fleet.cluster("a");
  const restore = imageOf(a);
  await moveAround(fleet);
  const file = await fleet.finish(
    a.node(1).backup("returned", 10_000).then(({ chunks }) => Array.fromAsync(chunks)),
  );
  restore();
  fleet.store.isDown = true;
  await bootAll(a);
  await fleet.advance(2_000);
  deepStrictEqual(await outcomes(fleet), Array(3).fill("fleet_unavailable"));
  deepStrictEqual(a.members.map(({ node }) => node.isReady()), [false, false, false]);
  fleet.store.isDown = false;
  await fleet.ready("a");
  deepStrictEqual(await outcomes(fleet), ["database_moved", "data_damaged", "ok"]);
  deepStrictEqual(await fleet.finish(fleet.steps("a")("unfinished", {})), {
    moves: [
      { name: "left", state: "unreleased", cluster: "b", epoch: 1 },
      { name: "returned", state: "lost", cluster: "b" },
    ],
  });
  await fleet.finish(
    fleet.service("a", 2).restore("returned", ReadableStream.from(file), 10_000, undefined, "key"),
  );
  deepStrictEqual(await fleet.rows("a", "returned", COUNT), [[1]]);
});

Deno.test("a follower cannot vouch for old disks before it has applied the creation of a database", async () => {
  await using fleet = await withDatabases(3);
  const a = fleet.cluster("a");
  for (const { id } of a.members) await a.restart(id);
  await fleet.ready("a");
  // At startup, the nodes have this database only in the unapplied end of their logs.
  await fleet.execute("a", "recent", "CREATE TABLE t (a)");
  const restore = imageOf(a);
  await fleet.move("recent", "a", "b");
  restore();
  // The leader's own comparison is slow.
  const mayRead = Promise.withResolvers<void>();
  const get = fleet.store.get.bind(fleet.store);
  fleet.store.get = (name) => name.startsWith("moves/") ? mayRead.promise.then(() => get(name)) : get(name);
  await bootAll(a);
  await fleet.advance(2_000);
  await rejects(fleet.execute("a", "recent", INSERT), { code: "fleet_unavailable" });
  mayRead.resolve();
  await fleet.ready("a");
  await rejects(fleet.execute("a", "recent", INSERT), { code: "database_moved" });
});

Deno.test("disks from before the fleet, or from before a database arrived, do not make it writable or empty", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 1);
  await fleet.execute("a", "left", "CREATE TABLE t (a)");
  const restore = imageOf(a);
  await fleet.found("a");
  await fleet.add("b", 1);
  await fleet.join("b");
  await fleet.execute("b", "came", "CREATE TABLE t (a)");
  await fleet.move("came", "b", "a");
  await fleet.move("left", "a", "b");
  restore();
  await bootAll(a);
  await rejects(fleet.execute("a", "left", INSERT), { code: "database_moved" });
  await rejects(fleet.execute("a", "came", "CREATE TABLE u (a)"), {
    code: "data_damaged",
    message: /from cluster b/,
  });
  await fleet.finish(fleet.service("a").dropDatabase("came", 10_000, "key"));
  await fleet.execute("a", "came", "CREATE TABLE u (a)");
});

Deno.test("disks from before the fleet find a lost database whose former cluster has left, despite a store error", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 1);
  const restore = imageOf(a);
  await fleet.found("a");
  await fleet.add("b", 1);
  await fleet.join("b");
  await fleet.execute("b", "came", "CREATE TABLE t (a)");
  await fleet.move("came", "b", "a");
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
  restore();
  const get = fleet.store.get.bind(fleet.store);
  let failuresLeft = 1;
  fleet.store.get = (name) =>
    name.startsWith("moves/") && failuresLeft-- > 0 ? Promise.reject(new Error("reset")) : get(name);
  await bootAll(a);
  await fleet.ready("a");
  deepStrictEqual(await fleet.finish(fleet.steps("a")("unfinished", {})), {
    moves: [{ name: "came", state: "lost", cluster: "b" }],
  });
});

Deno.test("a source that has forgotten its seal cannot share the database with a target that decides late", async () => {
  await using fleet = await withDatabases(1);
  const [a, b] = [fleet.cluster("a"), fleet.cluster("b")];
  const restore = imageOf(a);
  const target: RunStep = (step, request) => {
    fleet.store.isDown ||= step === "arrive";
    return fleet.steps("b")(step, request);
  };
  await rejects(fleet.finish(fleet.beginMove("left", "a", "b", { target })), { code: "fleet_unavailable" });
  restore();
  b.crash(1);
  fleet.store.isDown = false;
  await bootAll(a);
  await fleet.execute("a", "left", INSERT);
  await bootAll(b);
  await rejects(fleet.execute("b", "left", INSERT), { code: "database_moved" });
});

Deno.test("during a store outage, a cluster serves its databases through a rolling restart", async () => {
  await using fleet = await withDatabases(3);
  const a = fleet.cluster("a");
  await moveAround(fleet);
  fleet.store.isDown = true;
  for (const id of [1, 2, 3]) {
    await a.restart(id);
    await fleet.ready("a");
    deepStrictEqual(await outcomes(fleet), ["database_moved", "ok", "ok"]);
  }
  await rejects(fleet.execute("a", "new", "CREATE TABLE t (a)"), { code: "fleet_unavailable" });
  await rejects(fleet.move("stayed", "a", "b"), { code: "fleet_unavailable" });
  for (const id of [1, 2, 3]) a.crash(id);
  a.tuningOf = () => ({ fleet: { store: fleet.store, skipsCheck: true } });
  await bootAll(a);
  await fleet.ready("a");
  deepStrictEqual(await outcomes(fleet), ["database_moved", "ok", "ok"]);
});

Deno.test("a node without the option cannot vouch for old disks", async () => {
  await using fleet = await withDatabases(1);
  const a = fleet.cluster("a");
  a.tuningOf = (id) => id === 2 ? { fleet: undefined as never } : {};
  await a.add(2, { role: "spare" });
  const restore = imageOf(a);
  await moveAround(fleet);
  restore();
  fleet.store.isDown = true;
  await bootAll(a);
  await fleet.advance(2_000);
  deepStrictEqual(await outcomes(fleet), Array(3).fill("fleet_unavailable"));
});

Deno.test("a node without the option cannot vouch for disks from before the fleet", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 1);
  await fleet.execute("a", "left", "CREATE TABLE t (a)");
  await a.add(2, { role: "stand_by" });
  const restore = imageOf(a);
  await fleet.found("a");
  await fleet.add("b", 1);
  await fleet.join("b");
  await fleet.move("left", "a", "b");
  restore();
  a.tuningOf = (id) => id === 2 ? { fleet: undefined as never } : {};
  fleet.store.isDown = true;
  await bootAll(a);
  await fleet.advance(2_000);
  await rejects(fleet.execute("a", "left", INSERT), { code: "fleet_unavailable" });
});

Deno.test("a spare that kept running cannot vouch for old disks", async () => {
  await using fleet = await withDatabases(2);
  const a = fleet.cluster("a");
  await fleet.finish(a.node(1).changeMember(2, { role: "spare" }, 10_000));
  await fleet.advance(200);
  const disk = a.member(1).disk.clone(1);
  await moveAround(fleet);
  a.crash(1);
  Object.assign(a.member(1), { disk });
  fleet.store.isDown = true;
  await a.boot(1);
  await fleet.advance(2_000);
  deepStrictEqual(await outcomes(fleet), Array(3).fill("fleet_unavailable"));
});

Deno.test("a follower that has not applied the founding cannot vouch that there is no fleet", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 3);
  await fleet.execute("a", "left", "CREATE TABLE t (a)");
  const disk = a.member(3).disk.clone(1);
  await fleet.found("a");
  await fleet.add("b", 1);
  await fleet.join("b");
  const restore = imageOf(a);
  await fleet.move("left", "a", "b");
  restore();
  Object.assign(a.member(3), { disk });
  a.tuningOf = () => ({ fleet: { store: new MemoryObjectStore() } });
  await bootAll(a);
  await fleet.advance(2_000);
  await rejects(fleet.execute("a", "left", INSERT), { code: "fleet_unavailable" });
});

Deno.test("disks from before the fleet serve nothing if their cluster has since been replaced", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 1);
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const restore = imageOf(a);
  await fleet.found("a");
  restore();
  await fleet.add("new", 1);
  await fleet.finish(fleet.steps("new")("replace", { cluster: "a", urls: fleet.urlsOf("new") }));
  await bootAll(a);
  await fleet.advance(2_000);
  await rejects(fleet.execute("a", "shop", INSERT), /another cluster has replaced this one/);
});

Deno.test("a recovered cluster serves nothing until it replaces the former one, and revives nothing", async () => {
  await using fleet = await withDatabases(3);
  const a = fleet.cluster("a");
  const restore = imageOf(a);
  await moveAround(fleet);
  restore();
  a.members.length = 1;
  const { disk } = a.member(1);
  await recoverData(disk, await readRemains(disk), new SeededRandom(5), fleet.clock.wallMs());
  await bootAll(a);
  await fleet.ready("a");
  await rejects(fleet.rows("a", "stayed", COUNT), /this cluster was recovered/);
  await fleet.finish(fleet.steps("a")("replace", { cluster: "a", urls: fleet.urlsOf("a") }));
  deepStrictEqual(await outcomes(fleet), ["database_moved", "data_damaged", "ok"]);
});

Deno.test("a target that is recovered while a database arrives leaves it to the source", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 2 });
  await fleet.execute("a", "shop", "CREATE TABLE t AS SELECT 1");
  const target = before("arrive", fleet.steps("b"), () => fleet.store.isDown = true);
  await rejects(fleet.move("shop", "a", "b", { target }), { code: "fleet_unavailable" });
  const [a, b] = [fleet.cluster("a"), fleet.cluster("b")];
  for (const [cluster, id] of [[a, 1], [b, 1], [b, 2]] as const) cluster.crash(id);
  b.members.length = 1;
  const { disk } = b.member(1);
  await recoverData(disk, await readRemains(disk), new SeededRandom(5), fleet.clock.wallMs());
  await b.boot(1);
  fleet.store.isDown = false;
  await fleet.ready("b");
  await fleet.finish(fleet.steps("b")("replace", { cluster: "b", urls: fleet.urlsOf("b") }));
  await rejects(fleet.rows("b", "shop", COUNT), { code: "database_moved" });
  await a.boot(1);
  deepStrictEqual(await fleet.rows("a", "shop", COUNT), [[1]]);
});

Deno.test("a new cluster replaces a lost one, which serves nothing if it returns", async () => {
  await using fleet = await withDatabases(1);
  await moveAround(fleet);
  const a = fleet.cluster("a");
  a.crash(1);
  await fleet.add("new", 3);
  await fleet.finish(fleet.steps("new")("replace", { cluster: "a", urls: fleet.urlsOf("new") }));
  await fleet.finish(fleet.steps("b")("refresh", {}));
  deepStrictEqual(await outcomes(fleet, "new"), ["database_moved", "data_damaged", "database_not_found"]);
  await rejects(fleet.rows("b", "stayed", COUNT), { message: new RegExp(fleet.urlsOf("new").join()) });
  await bootAll(a);
  await rejects(fleet.rows("a", "stayed", COUNT), /another cluster has replaced this one/);
  await fleet.advance(2_000);
  strictEqual(a.node(1).isReady(), false);
  await rejects(
    fleet.finish(fleet.steps("a")("replace", { cluster: "a", urls: ["http://a"] })),
    /was itself replaced/,
  );
});
