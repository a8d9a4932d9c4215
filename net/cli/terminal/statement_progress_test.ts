import { deepStrictEqual } from "node:assert/strict";
import { toActivity } from "../../client/cluster/activity_types.ts";
import { describeProgress } from "./statement_progress.ts";

Deno.test("progress describes the client's own statement, not one that was already running", () => {
  const describe = (own: object): string => {
    const activity = [{ state: "idle", ms: 99_000 }, { state: "running", ms: 61_000, ...own }];
    return describeProgress(toActivity({ activity }).entries, 61_020);
  };
  const states = [
    {},
    { waits_for: "1-7" },
    { written_bytes: 900 },
    { written_bytes: 900, replicated_bytes: 0 },
  ];
  deepStrictEqual(states.map(describe), [
    "61 s, running",
    "61 s, waits for 1-7",
    "61 s, running, 900 B written",
    "61 s, replicating, 0 B of 900 B",
  ]);
});
