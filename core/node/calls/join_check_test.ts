import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import type { SelfReport } from "../start/bootstrap.ts";
import { JoinCheck } from "./join_check.ts";

Deno.test("JoinCheck reports a --join address for as long as it is in another cluster", async () => {
  const reports: Record<string, SelfReport> = {
    "alias:2": { kind: "member", clusterId: "blue" },
  };
  const clock = new ManualClock();
  const asked = new Set<string>();
  let problem: string | undefined;
  const check = new JoinCheck({
    clock,
    clusterId: "blue",
    identity: { clusterId: "blue", nodeId: 1, state: "member", peers: [] },
    addresses: { raftAddress: "a:1", httpAddress: "" },
    join: ["a:1", "a:2", "alias:2", "late:4"],
    callOnce: (address) => {
      asked.add(address);
      return address in reports
        ? Promise.resolve(encode(reports[address]))
        : Promise.reject(new Error("refused"));
    },
    transport: { reached: () => [{ id: 2, raftAddress: "a:2" }] },
    health: { report: (_kind, message) => void (problem = message) },
  });
  const nextProblem = async (): Promise<string | undefined> => {
    clock.advance(10_000);
    check.tick();
    await new Promise((resolve) => setTimeout(resolve));
    return problem;
  };
  strictEqual(await nextProblem(), undefined);
  deepStrictEqual([...asked], ["alias:2", "late:4"]);
  reports["late:4"] = { kind: "member", clusterId: "red" };
  match(
    await nextProblem() ?? "",
    /^is in cluster blue, but its --join address late:4 is in cluster red, so/,
  );
  reports["late:4"] = { kind: "member", clusterId: "blue" };
  strictEqual(await nextProblem(), undefined);
});
