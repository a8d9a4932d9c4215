import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { ForeignCalls } from "./foreign_calls.ts";

Deno.test("ForeignCalls forgets old calls, and calls from the cluster that the node has joined", () => {
  const clock = new ManualClock();
  const calls = new ForeignCalls(clock);
  const red = { clusterId: "red", nodeId: 2, targetId: 1 };
  calls.add(red);
  calls.add({ clusterId: "blue", nodeId: 1, targetId: 4 });
  clock.advance(9_000);
  deepStrictEqual(calls.recent("blue"), [red]);
  clock.advance(2_000);
  deepStrictEqual(calls.recent("blue"), []);
});

Deno.test("a first node whose cluster has grown only reports a member of another cluster", async () => {
  const cluster = await NodeCluster.start(2);
  const { node, fatal } = cluster.member(1);
  node.member.options.foreignCalls.add({ clusterId: "red", nodeId: 2, targetId: 1 });
  await cluster.advance(200);
  strictEqual(fatal.length, 0);
  const { problems = [] } = await cluster.finish(node.cluster());
  deepStrictEqual(problems.map(({ kind }) => kind), ["foreign_member"]);
  await cluster.close();
});
