import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";

const COUNT = "SELECT count(*) FROM t";

function step(
  fleet: FleetClusters,
  cluster: string,
  ...given: Parameters<ReturnType<FleetClusters["steps"]>>
) {
  return fleet.finish(fleet.steps(cluster)(...given));
}

Deno.test("a cluster gains the option node by node, and founds a fleet while it serves", async () => {
  await using fleet = new FleetClusters();
  const a = await fleet.add("a", 3, { fleet: undefined as never });
  for (const name of ["shop", "blog"]) await a.execute("CREATE TABLE t (a)", name);
  await rejects(fleet.found("a"), { code: "fleet_refused", message: /--fleet/ });
  for (const id of [1, 2, 3]) {
    a.tuningOf = (each) => each <= id ? { fleet: { store: fleet.store } } : {};
    await a.restart(id);
    await fleet.ready("a");
    if (id < 3) await rejects(fleet.found("a"), { code: "fleet_refused", message: /--fleet/ });
  }
  let isFounding = true;
  const writing = (async () => {
    let count = 0;
    for (; isFounding; count++) await a.write(2, "INSERT INTO t VALUES (1)", { database: "shop" });
    return count;
  })();
  await fleet.found("a");
  isFounding = false;
  const count = await fleet.finish(writing);
  await fleet.add("b", 1);
  await fleet.join("b");
  await rejects(fleet.execute("b", "blog", "CREATE TABLE t (a)"), { code: "database_moved" });
  await fleet.move("shop", "a", "b");
  deepStrictEqual(await fleet.rows("b", "shop", COUNT), [[count]]);
});

Deno.test("only an empty cluster with a new name joins, and only after the founder has claimed its names", async () => {
  await using fleet = new FleetClusters();
  await fleet.add("a", 1);
  await fleet.add("b", 1);
  await rejects(fleet.join("b"), /has no fleet; run walraft fleet init/);
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const put = fleet.store.put.bind(fleet.store);
  fleet.store.put = (name, ...rest) =>
    name.startsWith("claims/") ? Promise.reject(new Error("full")) : put(name, ...rest);
  await rejects(fleet.found("a"), { code: "fleet_unavailable" });
  await rejects(fleet.join("b"), /a has not claimed all its names/);
  await rejects(fleet.found("b"), /already has a fleet/);
  fleet.store.put = put;
  await fleet.found("a");
  await rejects(step(fleet, "b", "join", { cluster: "a", urls: ["http://b"] }), /has or had cluster a/);
  await fleet.execute("b", "blog", "CREATE TABLE t (a)");
  await rejects(fleet.join("b"), /it has databases, such as blog/);
  await fleet.finish(fleet.service("b").dropDatabase("blog", 10_000));
  await step(fleet, "b", "join", { cluster: "b", urls: fleet.urlsOf("b") });
  await rejects(fleet.execute("b", "blog", "CREATE TABLE t (a)"), /has not finished joining/);
  await fleet.join("b");
  await fleet.execute("b", "blog", "CREATE TABLE t (a)");
});

Deno.test("a store that accepts a second write is rejected", async () => {
  await using fleet = new FleetClusters();
  await fleet.add("a", 1);
  const put = fleet.store.put.bind(fleet.store);
  for (const claimsRejection of [false, true]) {
    fleet.store.put = async (name, ...rest) => {
      const existed = fleet.store.objects.delete(name);
      return await put(name, ...rest) && !(claimsRejection && existed);
    };
    await rejects(fleet.found("a"), /accepted a second write/);
  }
  deepStrictEqual([...fleet.store.objects.keys()], []);
});

Deno.test("an emptied cluster leaves, and its names become free", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1, c: 1 });
  for (const name of ["shop", "gone", "visitor"]) {
    await fleet.execute(name === "visitor" ? "a" : "b", name, "CREATE TABLE t (a)");
  }
  await fleet.move("visitor", "a", "b");
  await fleet.move("visitor", "b", "c");
  await fleet.finish(fleet.service("b").dropDatabase("gone", 10_000));
  await fleet.finish(fleet.beginMove("shop", "b", "c"));
  await rejects(step(fleet, "b", "leave", { cluster: "b" }), /such as shop/);
  await fleet.release("shop", "b");
  await rejects(step(fleet, "a", "leave", { cluster: "b" }), /send the request to that cluster/);
  await step(fleet, "b", "leave", { cluster: "b" });
  await fleet.refresh();
  const ownerSeenBy = (cluster: string, name: string) =>
    fleet.rows(cluster, name, COUNT).then(() => cluster, (error) => error.details.cluster ?? error.code);
  deepStrictEqual([await ownerSeenBy("a", "visitor"), await ownerSeenBy("b", "shop")], ["c", "c"]);
  deepStrictEqual(
    [await ownerSeenBy("a", "gone"), await ownerSeenBy("b", "new")],
    ["database_not_found", "a"],
  );
  await fleet.execute("a", "gone", "CREATE TABLE t (a)");
  strictEqual(await ownerSeenBy("c", "gone"), "a");
  await rejects(fleet.move("gone", "a", "b"), /no member named b/);
});

Deno.test("a node of a fleet does not start without the option", async () => {
  await using fleet = await FleetClusters.start({ a: 3 });
  const a = fleet.cluster("a");
  await fleet.advance(100);
  a.tuningOf = () => ({ fleet: undefined as never });
  await rejects(a.restart(3), /start this node with the fleet's --fleet option/);
  a.tuningOf = () => ({});
  await a.restart(3);
  await fleet.ready("a");
});
