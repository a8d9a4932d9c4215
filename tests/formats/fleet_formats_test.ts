/** Golden files for a fleet's store, Raft log entries and catalog, which must stay readable forever. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { FleetStore } from "../../core/group/fleet/fleet_store.ts";
import { decodeCatalog, encodeCatalog } from "../../core/pages/catalog.ts";
import { decodeEntryBody, encodeFleet } from "../../core/pages/entry_body.ts";
import type { FleetChange, Roster } from "../../core/pages/placements.ts";
import { savedOrigin } from "../../net/cli/backup/backup_origin.ts";
import { MemoryObjectStore } from "../support/memory_object_store.ts";

const WALL_MS = 1_798_550_000_123;
const ARRIVAL = { from: "a", index: 400_000_000_000_017, wallMs: WALL_MS };
const ROSTER: Roster = {
  id: "5f0c1d2e3a4b6978",
  revision: 1,
  clusters: [
    {
      name: "a",
      clusterId: "9c47ba4fc1a50005c18f6242a8843179",
      urls: ["https://a:4001"],
      state: "member",
      range: 12,
    },
    {
      name: "b",
      clusterId: "1d3f5a7bc1a500050123456789abcdef",
      urls: ["https://b:4001"],
      state: "joining",
      range: 4e14,
    },
  ],
};
const CHANGE: FleetChange = {
  membership: { cluster: "b", roster: ROSTER, change: "leaving" },
  placements: [
    {
      name: "Shop",
      state: "arriving",
      epoch: 1,
      cluster: "a",
      arrival: ARRIVAL,
      databaseId: 400_000_000_000_009,
    },
    { name: "blog", state: "away", epoch: 3, cluster: "a" },
  ],
};

function golden(name: string): string {
  return Deno.readTextFileSync(new URL(`./v10/${name}`, import.meta.url));
}

function textOf({ objects }: MemoryObjectStore): string {
  return [...objects].map(([name, { bytes }]) => `${name}\n${new TextDecoder().decode(bytes)}`).join("");
}

Deno.test("the fleet entry keeps its encoding", () => {
  const bytes = encodeFleet({ change: CHANGE, wallMs: WALL_MS });
  strictEqual(bytes.toHex(), golden("fleet_entry.hex").trim());
  deepStrictEqual(decodeEntryBody(bytes), { kind: "fleet", wallMs: WALL_MS, change: CHANGE });
});

Deno.test("the catalog of a cluster in a fleet keeps its encoding", () => {
  const catalog = { index: 400_000_000_000_020, databases: [], fleet: CHANGE };
  strictEqual(new TextDecoder().decode(encodeCatalog(catalog)), golden("catalog"));
  deepStrictEqual(decodeCatalog(new TextEncoder().encode(golden("catalog"))), catalog);
});

Deno.test("the objects in a fleet's store keep their names and contents", async () => {
  const memory = new MemoryObjectStore();
  const store = new FleetStore(memory, { wallMs: () => WALL_MS });
  await store.addRoster(ROSTER);
  await store.decide("Shop", 0, { cluster: "a" });
  await store.announce("Shop", 1);
  await store.decide("Shop", 1, { cluster: "b", arrival: ARRIVAL });
  await store.announce("blog", 1);
  strictEqual(textOf(memory), golden("fleet_store.txt"));
  deepStrictEqual(await store.roster(), ROSTER);
  deepStrictEqual(await store.recordsFrom("Shop", 0), [
    { cluster: "a", epoch: 0 },
    { cluster: "b", arrival: ARRIVAL, epoch: 1 },
  ]);
  deepStrictEqual(await Array.fromAsync(store.movedNames()), [
    { name: "Shop", epoch: 1, hasIntent: false },
    { name: "blog", epoch: 0, hasIntent: true },
  ]);
});

Deno.test("a leader's note keeps its name and content", async () => {
  const memory = new MemoryObjectStore();
  const store = new FleetStore(memory, { wallMs: () => WALL_MS });
  const { clusterId } = ROSTER.clusters[0]!;
  const note = { kind: "call", leader: "0a1b2c3d4e5f6071", address: "a:4001" } as const;
  await store.addLeaderNote(clusterId, 0, note);
  strictEqual(textOf(memory), golden("fleet_leader_note.txt"));
  deepStrictEqual([await store.leaderNoteCount(clusterId), await store.leaderNote(clusterId, 0)], [1, note]);
});

Deno.test("the origin file of a fleet's backup stays readable", async () => {
  const origin = await savedOrigin(`${import.meta.dirname}/v10`);
  strictEqual(origin?.clusterId, ROSTER.clusters[0]!.clusterId);
  deepStrictEqual(origin.stateOf("Shop"), { index: ARRIVAL.index, timeMs: WALL_MS });
});

Deno.test("marks, alarms, drops and flagged owner records keep their names and contents", async () => {
  const memory = new MemoryObjectStore();
  const store = new FleetStore(memory, { wallMs: () => WALL_MS });
  await store.addMark("a", 7);
  for (const id of ["0a1b", "2c3d"]) {
    await store.addAlarm(id, { cluster: "a", reason: "a repair is unfinished" });
  }
  await store.closeAlarm("0a1b");
  await store.addDrop("Shop", ARRIVAL);
  await store.decide("blog", 1, { cluster: "b", isUnused: true });
  await store.decide("blog", 2, { cluster: "a", isRebuilt: true });
  strictEqual(textOf(memory), golden("fleet_repair.txt"));
  deepStrictEqual(
    [await store.hasMark("a", 7), await store.openAlarms(), await store.hasDrop("Shop", ARRIVAL)],
    [true, ["2c3d"], true],
  );
});

Deno.test("a fleet entry with a mark, a restore and an unused name keeps its encoding", () => {
  const change: FleetChange = {
    membership: { cluster: "b", roster: ROSTER, mark: 7, isRestoring: true },
    placements: [{ name: "blog", state: "here", epoch: 1, cluster: "b", isUnused: true }],
  };
  const bytes = Uint8Array.fromHex(golden("fleet_entry_marked.hex").trim());
  deepStrictEqual(encodeFleet({ change, wallMs: WALL_MS }), bytes);
  deepStrictEqual(decodeEntryBody(bytes), { kind: "fleet", wallMs: WALL_MS, change });
});
