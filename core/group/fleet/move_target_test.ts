import { rejects, strictEqual } from "node:assert/strict";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";

Deno.test("a copy whose first step timed out is dropped", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 3 });
  await fleet.execute("a", "main", "CREATE TABLE t (a)");
  const { network } = fleet.cluster("b");
  const opened = await fleet.finish(fleet.steps("a")("open", { move: "late", name: "main", to: "b" }));
  const { catalog } = fleet.cluster("b").node(1).member.group.writes;
  const beginMove = catalog.beginMove.bind(catalog);
  catalog.beginMove = (name, pageSize) => {
    network.partition([1], [2, 3]);
    return beginMove(name, pageSize, fleet.clock.nowMs());
  };
  const request = { name: "main", to: "b", ...opened };
  await rejects(fleet.finish(fleet.service("b").fleetStep("stage", request, 10_000)), {
    code: "commit_unknown",
  });
  network.partition([1], [2, 3], false);
  await fleet.finish(fleet.steps("b")("close", { move: "late" }));
  await fleet.advance(1_000);
  strictEqual(fleet.cluster("b").leaderId, 1);
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
});

Deno.test("an upload whose first step timed out does not keep its cluster from leaving", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 3 });
  const { network } = fleet.cluster("b");
  const { catalog } = fleet.cluster("b").node(1).member.group.writes;
  await fleet.finish(catalog.fence.claim("late", Infinity));
  network.partition([1], [2, 3]);
  await rejects(fleet.finish(catalog.beginImport("late", 4096, fleet.clock.nowMs())), {
    code: "commit_unknown",
  });
  network.partition([1], [2, 3], false);
  await fleet.advance(1_000);
  strictEqual(fleet.cluster("b").leaderId, 1);
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
});

Deno.test("a target that was restarted without its archive confirms no release", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  await fleet.execute("a", "main", "CREATE TABLE t (a)");
  await fleet.finish(fleet.beginMove("main", "a", "b"));
  await rejects(fleet.finish(fleet.steps("b")("archive", { name: "main", archived: true })), {
    code: "fleet_refused",
    message: /--archive/,
  });
});
