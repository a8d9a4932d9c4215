import { rejects } from "node:assert/strict";
import { ScriptedFleetNode } from "../../../tests/support/scripted_fleet_node.ts";
import { requireFit } from "./target_fitness.ts";

/** @param free the free bytes of the leader, a follower and a spare; undefined if the node is down */
function start(...free: (number | undefined)[]): ScriptedFleetNode {
  const node = new ScriptedFleetNode();
  const progress = [{ id: 1 }, { id: 2 }, { id: 3, state: "spare" }];
  Object.assign(node.driver.raft, { status: () => ({ progress }) });
  const to = (id: number) =>
    free[id - 1] === undefined ? Promise.reject(new Error("down")) : Promise.resolve(free[id - 1]);
  Object.assign(node.deps, { reserve: { spareBytes: free[0] }, calls: { to } });
  return node;
}

Deno.test("requireFit() needs space on every reachable node that stores data", async () => {
  await requireFit(start(100, 100, 0).deps, 100);
  await requireFit(start(100, undefined).deps, 100);
  await rejects(requireFit(start(99, 100).deps, 100), /node 1 has only 99/);
  await rejects(requireFit(start(100, -5).deps, 100), /node 2 has only 0/);
});

Deno.test("requireFit() rejects an archive that fails or has another owner", async () => {
  const { archive, deps } = start(100);
  archive.status = { problem: "denied" };
  await rejects(requireFit(deps, 1), /failing: denied/);
  archive.otherOwner = () => Promise.resolve("other");
  await rejects(requireFit(deps, 1), /with ID other/);
  archive.otherOwner = () => Promise.reject(new Error("unreachable"));
  await rejects(requireFit(deps, 1), { code: "fleet_refused", message: /unreachable/ });
});
