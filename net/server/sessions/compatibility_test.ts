import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { drawClusterId } from "../../../core/base/history/cluster_lineage.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import {
  type CompatibilityChange,
  compatibilityWrites,
  SELECT_COMPATIBILITY,
} from "../../../core/base/tables/compatibility_table.ts";
import { CompatibilitySettings } from "./compatibility.ts";

function open() {
  const [node, clock, events] = [new SettingsNode(), new ManualClock(), [] as unknown[]];
  const settings = new CompatibilitySettings(node, clock, {
    event: (name, facts) => void events.push([name, (facts as { behavior?: string }).behavior]),
  });
  const set = (database: string, change: CompatibilityChange) =>
    node.apply(compatibilityWrites(database, change));
  /** Refreshes the settings, and returns the read level of each reload. */
  const refresh = async () => {
    await settings.refresh();
    return node.queries.splice(0).filter((_, at) => at % SELECT_COMPATIBILITY.length === 0).map(({ level }) =>
      level
    );
  };
  return { node, clock, events, settings, set, refresh, [Symbol.dispose]: () => node.close() };
}

Deno.test("CompatibilitySettings prefers a database's own setting, then the default, then the cluster's age", async () => {
  using fixture = open();
  const { node, settings, set, refresh } = fixture;
  deepStrictEqual([settings.release(), settings.isAtLeast("0.2")], ["unknown", false]);
  node.clusterId = drawClusterId(new SeededRandom(1));
  settings.keep(() => Promise.reject(new Error("A new cluster has no earlier release")));
  deepStrictEqual([await refresh(), settings.release()], [[], "0.5"]);
  set("*", { release: "0.4", mysqlSqlMode: "TRADITIONAL" });
  set("old", { release: "0.3", mysqlDialect: "sqlite" });
  await refresh();
  deepStrictEqual([settings.release(), settings.release("old"), settings.release("other")], [
    "0.4",
    "0.3",
    "0.4",
  ]);
  deepStrictEqual([settings.isAtLeast("0.4"), settings.isAtLeast("0.4", "old")], [true, false]);
  deepStrictEqual([settings.get("old", "mysqlSqlMode"), settings.get("other", "mysqlDialect")], [
    "TRADITIONAL",
    undefined,
  ]);
});

Deno.test("CompatibilitySettings logs each old behavior once, and only where it applies", async () => {
  using fixture = open();
  const { events, settings, set } = fixture;
  set("new", { release: "0.5" });
  set("old", { release: "0.4" });
  strictEqual(await settings.keepsOldBehavior("new", "c"), false);
  for (const behavior of [undefined, "a", "a", "b"]) {
    strictEqual(await settings.keepsOldBehavior("old", behavior), true);
  }
  deepStrictEqual(events, [["old_behavior_kept", "a"], ["old_behavior_kept", "b"]]);
});

Deno.test("CompatibilitySettings reads locally after each change, or through the leader once a second", async () => {
  using fixture = open();
  const { node, clock, set, refresh } = fixture;
  const expectRemote = async () => {
    clock.advance(1);
    deepStrictEqual(await refresh(), ["linearizable"]);
    clock.advance(999);
    deepStrictEqual(await refresh(), []);
  };
  node.ready = false;
  for (let i = 0; i < 2; i++) await expectRemote();
  for (const isReady of [true, false]) {
    node.ready = isReady;
    set("*", { release: "0.4" });
    deepStrictEqual([await refresh(), await refresh()], [["stale"], []]);
  }
  node.isSpare = true;
  clock.advance(999);
  await expectRemote();
});

Deno.test("CompatibilitySettings shares a read, but not one that failed or may have missed a change", async () => {
  using fixture = open();
  const { node, settings, set, refresh } = fixture;
  set("*", { release: "0.3" });
  const first = settings.refresh();
  set("*", { release: "0.4" });
  const [, levels] = await Promise.all([settings.refresh(), refresh(), first]);
  deepStrictEqual([levels, settings.release()], [["stale", "stale"], "0.4"]);
  set("*", { release: "0.5" });
  node.failure = new NodeError("timeout", "late");
  await Promise.all([rejects(async () => await settings.refresh(), { code: "timeout" }), settings.refresh()]);
  strictEqual(settings.release(), "0.5");
});

Deno.test("CompatibilitySettings stores an older cluster's release, and again if a restore removes it", async () => {
  using fixture = open();
  const { node, settings, set, refresh } = fixture;
  let identified = 0;
  set("*", { mysqlDialect: "mysql" });
  settings.keep(
    () => (identified++, Promise.resolve({ release: "0.2", mysqlDialect: "sqlite", mysqlSqlMode: "" })),
  );
  strictEqual(node.queries.length, SELECT_COMPATIBILITY.length, "the first read starts immediately");
  deepStrictEqual(await refresh(), ["stale", "linearizable", "stale"]);
  deepStrictEqual(
    [settings.release(), settings.get("a", "mysqlDialect"), settings.get("a", "mysqlSqlMode")],
    ["0.2", "mysql", ""],
  );
  deepStrictEqual(node.calls, ["createDatabase(_walraft, false, 5000)"]);
  deepStrictEqual([node.writes[0]?.kind, node.writes[0]?.timeoutMs], ["batch", 5_000]);
  set("*", { release: "0.4", mysqlSqlMode: null });
  await refresh();
  strictEqual(settings.get("a", "mysqlSqlMode"), undefined);
  set("*", { release: null });
  for (let i = 0; i < 2; i++) await refresh();
  deepStrictEqual([settings.release(), identified, node.writes.length], ["0.4", 1, 2]);
  fixture.clock.advance(60_000);
  deepStrictEqual(await refresh(), []);
});

Deno.test("CompatibilitySettings applies a release that it cannot store, and retries after a minute", async () => {
  using fixture = open();
  const { node, clock, settings, refresh } = fixture;
  let identified = 0;
  node.writeFailure = new NodeError("disk_full", "full");
  settings.keep(() => (identified++, Promise.resolve({ release: "0.3" })));
  for (let i = 0; i < 2; i++) await settings.refresh();
  strictEqual(node.queries[0]?.timeoutMs, 30_000);
  clock.advance(59_999);
  await refresh();
  deepStrictEqual([settings.release(), node.writes.length], ["0.3", 1]);
  clock.advance(1);
  node.writeFailure = new TypeError("a bug");
  await rejects(refresh(), TypeError);
  clock.advance(60_000);
  node.writeFailure = new NodeError("disk_full", "full");
  await refresh();
  clock.advance(60_000);
  node.writeFailure = undefined;
  await refresh();
  deepStrictEqual([settings.release(), node.writes.length, identified], ["0.3", 4, 1]);
});
