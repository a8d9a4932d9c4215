import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { BeforeArrival, findReplaced, FleetRestore } from "./fleet_restore.ts";

const FLEET = {
  cluster: "a",
  clusters: ["a", "b"].map((name) => ({ name, clusterId: `id-${name}`, state: "member" })),
};
const ARRIVAL = { from: "b", index: 100, time: new Date(50_000) };
const OTHER_LOG = 2 ** 50;

async function open(...[methods, step]: Parameters<typeof stubContext>): Promise<FleetRestore> {
  return (await FleetRestore.open(
    stubContext({ fleet: returning(FLEET), cluster: returning({}), ...methods }, step),
  ))!;
}

Deno.test("FleetRestore rejects a suspended cluster, and one that has not joined its store's fleet", async () => {
  await rejects(open({ fleet: returning({ ...FLEET, problem: "it has left" }) }), /it has left/);
  const alone = { fleet: returning(undefined) };
  await rejects(open(alone, returning(FLEET)), /not part of that fleet/);
  await rejects(open(alone, failing("fleet_unavailable")), { code: "fleet_unavailable" });
  strictEqual(await open(alone, failing("fleet_refused")), undefined);
});

Deno.test("FleetRestore accepts a copy or a drop only if it follows the database's arrival", async () => {
  for (
    const [saved, isAfter] of [
      [undefined, false],
      [{ index: 100, timeMs: 99_000 }, false],
      [{ index: 101, timeMs: 0 }, true],
      [{ index: OTHER_LOG, timeMs: 60_000 }, false],
      [{ index: OTHER_LOG, timeMs: 60_001 }, true],
    ] as const
  ) {
    for (const [state, arrival] of [["lost", ARRIVAL], ["here", ARRIVAL], ["lost", undefined]] as const) {
      let isDropped = false;
      const fleet = await open({
        locate: returning({ state, arrival }),
        dropDatabase: () => isDropped = true,
      });
      const check = fleet.requireCurrent("shop", saved);
      await (isAfter || arrival === undefined ? check : rejects(check, BeforeArrival));
      await fleet.acceptDrop("shop", saved);
      strictEqual(isDropped, isAfter && state === "lost" && arrival !== undefined);
    }
  }
});

Deno.test("FleetRestore counts a name as taken only if its owner created the database", async () => {
  const created = returning({ state: "here" });
  let locate: () => Promise<object> = created;
  const fleet = await open({ locate: () => locate() });
  const isTaken = (owner = "b", origin = "id-a") => fleet.isTakenBy(owner, "shop", origin);
  deepStrictEqual([await isTaken(), await isTaken("c"), await isTaken("b", "id-b")], [true, false, false]);
  // An owner that failed is not asked again.
  for (
    locate of [
      returning({ state: "here", arrival: ARRIVAL }),
      returning({ state: "away" }),
      failing("timeout"),
      created,
    ]
  ) {
    strictEqual(await isTaken(), false);
  }
});

Deno.test("FleetRestore reports lost databases and failed steps", async () => {
  const moves = [{ name: "blog", state: "sealed" }, { name: "shop", state: "lost", cluster: "b" }];
  await rejects((await open({}, returning({ moves }))).requireNoneLost(), /cluster: shop \(from b\)\./);
  const down = await open({ locate: failing("no_leader") }, failing("no_leader"));
  await rejects(down.requireNoneLost(), { code: "no_leader" });
  await rejects(down.setRestoring(true), { code: "no_leader" });
  await rejects(down.otherOwner("shop"), { code: "no_leader" });
  await rejects(down.requireCurrent("shop", undefined), { code: "no_leader" });
  const limited = await open({}, failing("forbidden"));
  await limited.requireNoneLost();
  await limited.setRestoring(true);
});

Deno.test("findReplaced() counts only a lost or missing database as empty", async () => {
  const find = (locate: unknown, query: unknown) => {
    const { client, signal } = stubContext({
      locate,
      database: () => ({ query }),
      cluster: returning({ commitIndex: 7 }),
    });
    return findReplaced(client, "shop", { timeoutMs: 1, signal });
  };
  const missing = failing("database_not_found");
  deepStrictEqual(await find(returning({ state: "lost" }), missing), { bytes: undefined, index: 7 });
  deepStrictEqual(await find(returning({ state: "here" }), missing), { bytes: undefined, index: 0 });
  await rejects(find(failing("timeout"), missing), { code: "timeout" });
  await rejects(find(returning({ state: "here" }), failing("no_leader")), { code: "no_leader" });
});
