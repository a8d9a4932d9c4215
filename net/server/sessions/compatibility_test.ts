import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { drawClusterId } from "../../../core/base/history/cluster_lineage.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import {
  compatibilityWrites,
  SELECT_COMPATIBILITY,
  type StoredChange,
} from "../../../core/base/tables/compatibility_table.ts";
import { CompatibilitySettings } from "./compatibility.ts";

function open() {
  const [node, clock] = [new SettingsNode(), new ManualClock()];
  const settings = new CompatibilitySettings(node, clock);
  const set = (database: string, change: StoredChange) => node.apply(compatibilityWrites(database, change));
  /** Refreshes the settings, and returns the read level of each reload. */
  const refresh = async () => {
    await settings.refresh();
    return node.queries.splice(0).filter((_, at) => at % SELECT_COMPATIBILITY.length === 0).map(({ level }) =>
      level
    );
  };
  return { node, clock, settings, set, refresh, [Symbol.dispose]: () => node.close() };
}

Deno.test("CompatibilitySettings prefers a database's own setting, then the default, then the cluster's age", async () => {
  using fixture = open();
  const { node, settings, set, refresh } = fixture;
  deepStrictEqual([settings.of("a").release, settings.isClusterOld], ["unknown", true]);
  node.clusterId = drawClusterId(new SeededRandom(1));
  deepStrictEqual([await refresh(), settings.of("a").release, settings.isClusterOld], [[], "0.5", false]);
  set("*", { release: "0.4", mysqlSqlMode: "TRADITIONAL" });
  set("old", { release: "0.3", mysqlDialect: "sqlite" });
  await refresh();
  deepStrictEqual(["old", "other"].map((name) => Object.values(settings.of(name))), [
    ["0.3", "sqlite", "TRADITIONAL", "checked"],
    ["0.4", "mysql", "TRADITIONAL", "unchecked"],
  ]);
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
  deepStrictEqual([levels, settings.of("a").release], [["stale", "stale"], "0.4"]);
  set("*", { release: "0.5" });
  node.failure = new NodeError("timeout", "late");
  await Promise.all([rejects(async () => await settings.refresh(), { code: "timeout" }), settings.refresh()]);
  strictEqual(settings.of("a").release, "0.5");
});
