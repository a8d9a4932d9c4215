import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall, watch } from "../../../tests/support/call_script.ts";
import {
  ARRIVAL,
  rosterOf,
  ScriptedFleetNode,
  shop,
  SUSPENDED,
} from "../../../tests/support/scripted_fleet_node.ts";
import { Owners } from "./owners.ts";
import { StoreAudit } from "./store_audit.ts";
import { StoreRepair } from "./store_repair.ts";

const REFUSED = { code: "fleet_refused" };
const repair = "first";

async function start() {
  const node = await ScriptedFleetNode.inFleet();
  const audit = new StoreAudit(node.deps, 10);
  const owners = new Owners(node.deps);
  const part = new StoreRepair(node.deps, owners, audit);
  await part.begin(repair);
  node.script.take();
  const rebuild = (epoch = 0) => part.rebuild({ repair, names: [{ name: "shop", epoch }] }, Infinity);
  return { node, script: node.script, audit, owners, part, rebuild };
}

/** This cluster has `shop`, but the store names another one. */
async function withRival() {
  const started = await start();
  started.node.create("shop");
  await started.node.addOwners(["b"]);
  return started;
}

Deno.test("StoreRepair restores the rosters from the newest one, only in its own write-once store", async () => {
  const { node, part } = await start();
  const { objects } = node.objects;
  objects.clear();
  strictEqual((await part.restoreRosters()).length, 3);
  await node.addRosters(rosterOf({ a: "member" }, 3));
  deepStrictEqual(
    [(await part.restoreRosters()).length, await node.shared.rosterRevisions()],
    [1, [
      1,
      2,
      3,
    ]],
  );
  await node.addRosters({ ...rosterOf({}, 5), id: "other" });
  await rejects(part.restoreRosters(), REFUSED);
  objects.clear();
  node.objects.put = () => Promise.resolve(true);
  await rejects(part.restoreRosters(), /second write/);
});

Deno.test("StoreRepair closes its own alarm last, and its steps then change nothing", async () => {
  const { node, script, part, rebuild } = await start();
  await part.begin("second");
  await part.end(repair);
  deepStrictEqual(script.take(/closed/), ["put alarms/second.closed", "put alarms/first.closed"]);
  await part.begin("third");
  script.take();
  await rejects(part.inventory({ repair }, Infinity), REFUSED);
  await rejects(rebuild(), REFUSED);
  await rejects(part.yield({ repair, name: "shop" }, Infinity), REFUSED);
  await rejects(part.accept(repair), REFUSED);
  node.place(shop("sealed", 1, "b"));
  await rejects(part.conclude({ repair, name: "shop", epoch: 1, cluster: "b" }, Infinity), REFUSED);
  await rejects(part.end(repair), { code: "fleet_unavailable" });
  deepStrictEqual(script.take(/put|place/), []);
});

Deno.test("StoreRepair lists every name after the decisions in progress, and only as the leader", async () => {
  const { node, script, audit, owners, part } = await start();
  for (const name of ["_walraft", "blog"]) node.create(name);
  node.usedNames = ["used"];
  node.place(shop("away", 2, "b"), false);
  const release = script.hold("put");
  void owners.claim("new", Infinity);
  const names = part.inventory({ repair }, Infinity);
  deepStrictEqual([await watch(names)(), audit.isInDoubt], ["pending", true]);
  release();
  const used = { name: "used", state: "here", epoch: 0, cluster: "a", hasDatabase: false };
  deepStrictEqual(await names, [
    { ...used, name: "blog", hasDatabase: true },
    { ...used, ...shop("away", 2, "b") },
    used,
  ]);
  strictEqual(owners.needsClaim("new"), true);
  deepStrictEqual(await part.inventory({ repair, after: "shop" }, Infinity), [used]);
  await rejects(part.inventory({ repair, after: "it's" }, Infinity), { code: "bad_request" });
  node.placements.suspension = SUSPENDED;
  await rejects(part.inventory({ repair }, Infinity), { code: "fleet_unavailable" });
  node.driver.role = "follower";
  await rejects(part.inventory({ repair }, Infinity), { code: "not_leader" });
});

Deno.test("StoreRepair rebuilds a name's records, and overrules others only as its owner", async () => {
  const arrived = shop("here", 2, "a", { arrival: ARRIVAL });
  for (
    const [placement, hasDatabase, stored, epochMin, expected, hasDrop] of [
      [undefined, true, "", 0, "a", false],
      [undefined, true, "b", 0, "ba", false],
      [undefined, true, "ab", 0, "aba", false],
      [undefined, true, "a", 2, "aaa", false],
      [undefined, false, "b", 0, "b", false],
      [shop("away", 1, "b"), true, "", 0, "ab", false],
      [shop("here", 1, "a"), false, "ab", 0, "aba", false],
      [shop("here", 2, "a"), true, "", 0, "aaa", false],
      [arrived, true, "", 0, "bba", false],
      [arrived, true, "baa", 0, "baa", false],
      [arrived, false, "", 0, "bba", true],
      [{ ...arrived, state: "lost" }, false, "", 0, "bba", false],
    ] as const
  ) {
    const { node, rebuild } = await start();
    if (hasDatabase) node.create("shop");
    node.place(placement);
    await node.addOwners([...stored]);
    const count = await rebuild(epochMin);
    deepStrictEqual(
      [
        (await node.owners()).join(""),
        count,
        node.shop?.epoch ?? 0,
        await node.shared.hasDrop("shop", ARRIVAL),
      ],
      [expected, expected.length - stored.length, expected.length - 1, hasDrop],
    );
  }
  const { node, rebuild } = await start();
  node.place(arrived);
  await node.shared.decide("shop", 2, { cluster: "a" });
  await rebuild();
  deepStrictEqual(await node.shared.record("shop", 3), {
    cluster: "a",
    arrival: ARRIVAL,
    isRebuilt: true,
    epoch: 3,
  });
});

Deno.test("StoreRepair overrules a record only after it has committed an undisturbed placement", async () => {
  const cases: [string, (node: ScriptedFleetNode) => unknown][] = [
    ["confirmTip", (node) => node.place(shop("sealed", 1, "b"))],
    ["list moves", (node) => node.driver.term++],
    ["put", (node) => node.place(shop("away", 1, "b"))],
    ["put", (node) => node.script.fail("place", "commit_unknown")],
  ];
  for (const [call, disturb] of cases) {
    const { node, script, rebuild } = await withRival();
    script.before(call, () => disturb(node));
    await rejects(rebuild(), /changed meanwhile|it failed/);
    deepStrictEqual(await node.owners(), ["b"]);
  }
  await assertNeedsEveryCall(withRival, ({ rebuild }) => rebuild());
});

Deno.test("StoreRepair yields only a name without a database", async () => {
  const { node, part } = await start();
  await node.addOwners(["a", "b"]);
  const database = node.create("shop");
  await rejects(part.yield({ repair, name: "shop" }, Infinity), REFUSED);
  node.drop(database);
  await part.yield({ repair, name: "shop" }, Infinity);
  deepStrictEqual(node.shop, shop("away", 1, "b"));
});

Deno.test("StoreRepair accepts the store only without pending moves, and while its alarm is open", async () => {
  const { node, script, part } = await start();
  const conclude = (epoch: number, cluster: string) =>
    part.conclude({ repair, name: "shop", epoch, cluster }, Infinity);
  node.place(shop("sealed", 2, "b"));
  await conclude(1, "a");
  script.before("confirmTip", () => node.driver.term++);
  await rejects(conclude(2, "a"), { code: "not_leader" });
  await rejects(part.accept(repair), REFUSED);
  await conclude(2, "b");
  await conclude(2, "a");
  await part.accept(repair);
  script.before("put marks", () => node.objects.objects.clear());
  await rejects(part.accept(repair), REFUSED);
  deepStrictEqual([node.shop, node.placements.membership()?.mark], [shop("away", 2, "b"), 1]);
});
