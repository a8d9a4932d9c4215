import { deepStrictEqual, notStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import { SELECT_CONCURRENT } from "../../sql_text/concurrent_pragma.ts";
import { ConcurrentDatabases } from "./concurrent_databases.ts";

const INSERT = { sql: "INSERT INTO t VALUES (1)", parameters: [] };
const participant = (pendingKey: string) => ({ pendingKey, active: () => [] });

function open() {
  const clock = new ManualClock();
  const state = {
    rows: "[[1]]" as string | undefined,
    openViews: 0,
    areInUse: true,
    queries: [] as unknown[],
  };
  const newDatabase = () => ({
    schemaChanges: { index: 5 },
    published: 5,
    hasUnpublished: false,
    namedAt: () => 1,
    openView: () => (state.openViews++, { close: () => state.openViews-- }),
  });
  const databases = new Map([["main", newDatabase()]]);
  const read = (_view: unknown, query: unknown) => {
    state.queries.push(query);
    return state.rows === undefined
      ? Promise.reject(new NodeError("timeout", "late"))
      : Promise.resolve({ bytes: new TextEncoder().encode(`"rows":${state.rows}`) });
  };
  const store = { find: (name: string) => databases.get(name) };
  const concurrent = new ConcurrentDatabases({ store, pool: { read }, clock, systemTables: state } as never);
  return { clock, state, databases, newDatabase, concurrent };
}

Deno.test("ConcurrentDatabases reads a database's setting once, and closes the view", async () => {
  for (const [rows, isOn] of [["[[1]]", true], ["[[0]]", false], ["[]", false]] as const) {
    const { clock, state, concurrent } = open();
    state.rows = rows;
    clock.advance(50);
    deepStrictEqual(await Promise.all([concurrent.isOn("main"), concurrent.isOn("main")]), [isOn, isOn]);
    strictEqual(concurrent.isOn("main"), isOn);
    const query = { sql: SELECT_CONCURRENT, parameters: [], format: "json", rowShape: "arrays" };
    deepStrictEqual(state.queries, [{ ...query, deadlineMs: 1_050, isRerun: true, share: "none" }]);
    strictEqual(state.openViews, 0);
  }
});

Deno.test("ConcurrentDatabases reads the setting again after a published schema change or a replacement", async () => {
  const { state, databases, newDatabase, concurrent } = open();
  const database = databases.get("main")!;
  strictEqual(await concurrent.isOn("main"), true);
  state.rows = "[]";
  Object.assign(database, { schemaChanges: { index: 6 }, hasUnpublished: true });
  strictEqual(concurrent.isOn("main"), true);
  Object.assign(database, { published: 6, hasUnpublished: false });
  strictEqual(await concurrent.isOn("main"), false);
  state.rows = "[[1]]";
  databases.set("main", { ...newDatabase(), schemaChanges: { index: 7 }, hasUnpublished: true });
  strictEqual(await concurrent.isOn("main"), true);
});

Deno.test("ConcurrentDatabases reports the setting as off while it cannot be read", async () => {
  const { state, concurrent } = open();
  strictEqual(concurrent.isOn("missing"), false);
  state.areInUse = false;
  strictEqual(concurrent.isOn("main"), false);
  Object.assign(state, { areInUse: true, rows: undefined });
  deepStrictEqual([await concurrent.isOn("main"), state.openViews], [false, 0]);
  state.rows = "[[1]]";
  strictEqual(await concurrent.isOn("main"), true);
});

Deno.test("ConcurrentDatabases shares state within a database until its last participant leaves", () => {
  const { concurrent } = open();
  const [a, b, c] = [participant("a"), participant("b"), participant("c")];
  strictEqual(concurrent.rowidsOf("main"), undefined);
  const shared = concurrent.join("main", a);
  strictEqual(concurrent.join("main", b), shared);
  notStrictEqual(concurrent.join("other", c), shared);
  deepStrictEqual(["main", "other", "none"].map((name) => concurrent.participantsOf(name)), [
    [a, b],
    [c],
    [],
  ]);
  for (const each of [a, a, c]) concurrent.leave("main", each);
  concurrent.leave("none", b);
  deepStrictEqual(concurrent.participantsOf("main"), [b]);
  strictEqual(concurrent.rowidsOf("main"), shared.rowids);
  concurrent.leave("main", b);
  strictEqual(concurrent.rowidsOf("main"), undefined);
  const reservations = [shared.rowids, concurrent.rowidsOf("other")!, concurrent.join("main", a).rowids];
  deepStrictEqual(reservations.map((each) => each.reserve(INSERT).rowids?.series), [1, 2, 3]);
});
