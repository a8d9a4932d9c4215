import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { idle, pass } from "../../../tests/support/call_script.ts";
import { rosterOf, ScriptedFleetNode, shop } from "../../../tests/support/scripted_fleet_node.ts";
import { StoreAudit } from "./store_audit.ts";

const AUDIT_MS = 10;
const INCOMPLETE = { code: "fleet_unavailable", message: /walraft fleet repair/ };

async function start() {
  const node = await ScriptedFleetNode.inFleet();
  const audit = new StoreAudit(node.deps, AUDIT_MS);
  /** Runs an audit, after enough time for a mark and a scan. */
  const run = async (): Promise<void> => {
    await pass(node.clock, 6 * AUDIT_MS);
    audit.tick();
    await idle();
  };
  const marks = (): Promise<number[]> => node.shared.marksAfter("a", 0);
  return { node, objects: node.objects.objects, audit, run, marks };
}

Deno.test("StoreAudit keeps two marks, and accepts the removed mark of old disks", async () => {
  const { node, audit, run, marks } = await start();
  await run();
  const old = node.placements.membership()!;
  for (let count = 0; count < 4; count++) await run();
  deepStrictEqual([old.mark, node.placements.membership()?.mark, await marks()], [1, 5, [4, 5]]);
  node.log({ membership: old });
  await audit.require();
  await run();
  deepStrictEqual([node.placements.membership()?.mark, audit.problem, node.events], [5, undefined, []]);
});

Deno.test("StoreAudit detects a store that went back, even while it writes the next mark", async () => {
  const { node, objects, audit, run, marks } = await start();
  await run();
  await run();
  node.script.before("put marks/", () => objects.delete("marks/a/00000002"));
  await run();
  deepStrictEqual([node.placements.membership()?.mark, await marks()], [2, [1, 3]]);
  await rejects(audit.require(), INCOMPLETE);
  await run();
  match(audit.problem!, /older than/);
  deepStrictEqual([node.events.length, (await node.shared.openAlarms()).length], [1, 1]);
  await rejects(audit.decide("shop", 0, { cluster: "a" }), INCOMPLETE);
  deepStrictEqual(await node.owners(), []);
});

Deno.test("StoreAudit writes no alarm to an empty store, and recovers if the objects return", async () => {
  const { objects, audit, run } = await start();
  await run();
  const saved = [...objects];
  objects.clear();
  await run();
  deepStrictEqual([audit.isInDoubt, objects.size], [true, 0]);
  for (const [name, object] of saved) objects.set(name, object);
  await run();
  deepStrictEqual([audit.isInDoubt, audit.problem], [false, undefined]);
});

Deno.test("StoreAudit detects that another cluster has taken the place of its last record", async () => {
  const { node, objects, audit } = await start();
  await audit.decide("shop", 0, { cluster: "a" });
  objects.delete("claims/shop");
  await node.addOwners(["b"]);
  await rejects(audit.decide("blog", 0, { cluster: "a" }), { message: /record of database shop/ });
});

Deno.test("StoreAudit's scan finds any missing roster or owner record, but not the outcome of a pending move", async () => {
  for (const lost of ["clusters/00000001", "claims/!blog", "claims/shop", "moves/shop/00000001", "nothing"]) {
    const { node, objects, audit, run } = await start();
    const roster = rosterOf({ a: "member", b: "member" }, 2);
    await node.addRosters(roster);
    node.log({ membership: { cluster: "a", roster } });
    node.create("Blog");
    await node.addOwners(["a"], "Blog");
    await node.addOwners(["a", "b", "a"]);
    node.place(shop("sealed", 3, "b"));
    objects.delete(lost);
    await run();
    await run();
    strictEqual(audit.problem === undefined, lost === "nothing", lost);
    strictEqual((await node.shared.openAlarms()).length, Number(lost !== "nothing"));
  }
});

Deno.test("StoreAudit raises no alarm on a follower, or from evidence that a repair has overtaken", async () => {
  const { node, audit, run } = await start();
  node.create("shop");
  node.script.before("list moves/", () => audit.reset());
  await run();
  node.script.before("confirmTip", () => audit.reset());
  audit.report("it lost something");
  await idle();
  node.driver.role = "follower";
  audit.report("it lost something");
  await idle();
  deepStrictEqual(await node.shared.openAlarms(), []);
});

Deno.test("StoreAudit remembers a loss for which it cannot raise an alarm", async () => {
  const { node, objects, audit, run } = await start();
  await run();
  objects.delete("clusters/00000001");
  await run();
  await rejects(audit.require(), INCOMPLETE);
  deepStrictEqual(await node.shared.openAlarms(), []);
});

Deno.test("StoreAudit checks for alarms after it writes a record, and raises none without a quorum", async () => {
  const { node, audit } = await start();
  node.script.fail("confirmTip", "not_leader");
  audit.report("it lost something");
  await idle();
  deepStrictEqual([audit.isInDoubt, await node.shared.openAlarms()], [true, []]);
  node.script.before("put claims", () => node.shared.addAlarm("x", { cluster: "b", reason: "it is old" }));
  await rejects(audit.decide("shop", 0, { cluster: "a" }), /cluster b reports that it is old/);
  strictEqual(audit.isInDoubt, true);
});

Deno.test("StoreAudit removes no mark unless the next is committed, and adds none on a full disk", async () => {
  const { node, run, marks } = await start();
  await run();
  await run();
  node.script.fail("place", "commit_unknown");
  await run();
  Object.assign(node.deps.reserve, { isFull: true });
  await run();
  deepStrictEqual(await marks(), [1, 2, 3]);
});

Deno.test("StoreAudit runs one audit at a time, and repeats a scan that failed", async () => {
  const { node: { script, clock }, audit, run } = await start();
  const release = script.hold("list alarms");
  await run();
  await run();
  strictEqual(script.take(/list alarms/).length, 1);
  script.fail("list claims");
  release();
  for (
    const [ms, calls] of [
      [0, ["list alarms/", "list claims/"]],
      [AUDIT_MS - 1, []],
      [1, [
        "list alarms/",
      ]],
    ] as const
  ) {
    await pass(clock, ms);
    script.take();
    audit.tick();
    await idle();
    deepStrictEqual(script.take(/list (alarms|claims)|put/), calls);
  }
});
