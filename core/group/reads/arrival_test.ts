import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { SHORT_PERIODS } from "../../../tests/support/archiving_cluster.ts";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { MemoryObjectStore } from "../../../tests/support/memory_object_store.ts";
import type { NodeService } from "../../service/node_service.ts";
import type { AsOf } from "../../service/sql.ts";

const timeoutMs = 10_000;
const QUERY = { database: "shop", sql: "SELECT count(*) FROM t", parameters: [], timeoutMs } as const;
const AS_ARRAYS = { format: "json", rowShape: "arrays" } as const;

function readsOf(node: NodeService, asOf: AsOf): Record<string, () => unknown> {
  return {
    query: () => node.query({ ...QUERY, ...AS_ARRAYS, level: "as_of", asOf }),
    backup: () => node.backup("shop", timeoutMs, "linearizable", asOf),
    diff: () => node.diff("shop", { fromAsOf: asOf, rowsMax: 10, format: "json", timeoutMs }),
    branch: () => node.branch("shop", { name: "copy", asOf, timeoutMs }),
    restore: () => node.restoreAsOf("copy", { from: "shop", asOf, replace: false, timeoutMs }),
    rollback: () => node.rollback("shop", { target: asOf, keepAs: `old-${node.clusterId}`, timeoutMs }),
    other: () =>
      "index" in asOf ? node.openPages("shop", asOf.index, timeoutMs) : node.changes("shop", asOf.wallMs),
  };
}

Deno.test("history before a move names the former cluster, also after a move back", async () => {
  await using fleet = new FleetClusters();
  for (const name of ["a", "b"]) {
    const store = new MemoryObjectStore();
    const archive = {
      store,
      requestsPerSecond: 1_000,
      everyMs: 1_000,
      keepMs: 3_600_000,
      periods: SHORT_PERIODS,
    };
    await fleet.add(name, 1, { archive });
    await (name === "a" ? fleet.found(name) : fleet.join(name));
  }
  /** Writes a row, and returns both forms of the point in time after it. */
  const write = async (cluster: string): Promise<AsOf[]> => {
    const { index } = await fleet.execute(cluster, "shop", "INSERT INTO t VALUES (1)");
    await fleet.advance(3_000, 50);
    const wallMs = fleet.clock.wallMs();
    await fleet.advance(100);
    return [{ index }, { wallMs }];
  };
  const assertEarlier = async (cluster: string, from: string, points: AsOf[]): Promise<void> => {
    const message = new RegExp(
      `its move from cluster ${from} at .* walraft restore NEW_NAME ARCHIVE/shop --as-of`,
    );
    for (const asOf of points) {
      for (const read of Object.values(readsOf(fleet.service(cluster), asOf))) {
        await rejects(fleet.finish(Promise.try(read)), { code: "view_expired", message });
      }
    }
  };
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const inFirst = await write("a");
  const foreign = readsOf(fleet.service("a"), { index: 4e14 + 5 }).query!;
  await rejects(fleet.finish(Promise.try(foreign)), { code: "bad_request", message: /own indexes/ });
  // The old copy stays, so the archive has no record of a drop.
  await fleet.finish(fleet.beginMove("shop", "a", "b"));
  const inSecond = await write("b");
  await assertEarlier("b", "a", inFirst);
  const inFormer = readsOf(fleet.service("a"), { wallMs: 1 }).restore!;
  await rejects(fleet.finish(Promise.try(inFormer)), { code: "database_moved" });

  await fleet.move("shop", "b", "a");
  const inThird = await write("a");
  await assertEarlier("a", "b", [...inFirst, ...inSecond]);
  const node = fleet.service("a");
  for (const asOf of inThird) {
    const { fields } = await fleet.finish(node.query({ ...QUERY, ...AS_ARRAYS, level: "as_of", asOf }));
    deepStrictEqual(JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows, [[3]]);
  }
  const location = await fleet.finish(node.locate("shop", timeoutMs));
  ok(location.state === "here");
  const changes = await fleet.finish(node.changes("shop"));
  ok(changes.length > 0 && changes.every(({ wallMs }) => wallMs >= location.arrival!.wallMs));
  // The new copy becomes visible slightly after the recorded arrival.
  const justAfter = readsOf(node, { index: location.arrival!.index + 1 }).backup!;
  await rejects(fleet.finish(Promise.try(justAfter)), { code: "view_expired" });
});
