import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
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
