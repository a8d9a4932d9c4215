import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { FITNESS } from "../call_types.ts";
import { NodeHealth } from "./node_health.ts";

function fixture() {
  const logged: string[] = [];
  const none = undefined as string | undefined;
  const deps = {
    clock: new ManualClock(),
    events: { event: (name: string) => void logged.push(name) },
    tickMs: 100,
    electionTimeoutMs: 1_000,
    supervisor: { startFailure: none, hasExecutor: true, wasAnyReady: true, isStarting: false },
    log: { syncedIndex: 100, lastIndex: () => 100, bytes: 0 },
    checkpoints: { repeatedFailure: none, isCopying: false, count: 0 },
    reserve: { isFull: false },
    writes: { hasLongWrite: false },
    age: { isReady: true },
    peers: { clockSkewMs: 0 },
    repair: { unrepaired: { count: 0, first: none } },
    disk: { exists: () => true },
  };
  const health = new NodeHealth(deps);
  const problemsAfter = (durationMs: number): string[] => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += deps.tickMs) health.tick();
    return health.problems.map(({ kind }) => kind);
  };
  return { ...deps, health, logged, problemsAfter };
}

Deno.test("NodeHealth accepts slow syncs and checkpoints, and reports stalled ones", () => {
  const { health, log, checkpoints, logged, problemsAfter } = fixture();
  checkpoints.isCopying = true;
  for (let round = 0; round < 30; round++) {
    log.syncedIndex = checkpoints.count = round;
    deepStrictEqual(problemsAfter(4_000), []);
  }
  deepStrictEqual([problemsAfter(2_000), health.canServe], [["log_sync"], false]);
  log.syncedIndex = 100;
  deepStrictEqual([problemsAfter(60_000), health.fitness], [["checkpoints"], FITNESS.healthy]);
  deepStrictEqual(logged, ["problem_found", "problem_resolved", "problem_found"]);
});

Deno.test("NodeHealth reports a hanging executor start, and then remains a doubtful successor", () => {
  const { health, clock, supervisor, problemsAfter } = fixture();
  Object.assign(supervisor, { hasExecutor: false, isStarting: true });
  deepStrictEqual(problemsAfter(5_000), []);
  // A paused process does not tick.
  clock.advance(60_000);
  deepStrictEqual(problemsAfter(4_000), []);
  deepStrictEqual([problemsAfter(2_000), health.canServe], [["executors"], false]);
  supervisor.hasExecutor = true;
  deepStrictEqual([problemsAfter(100), health.fitnessAsSuccessor], [[], FITNESS.impaired]);
  clock.advance(3_600_000);
  strictEqual(health.fitnessAsSuccessor, FITNESS.healthy);
});

Deno.test("NodeHealth offers a node as a successor while its first executor starts", () => {
  const { health, supervisor, problemsAfter } = fixture();
  Object.assign(supervisor, { hasExecutor: false, isStarting: true, wasAnyReady: false });
  deepStrictEqual([problemsAfter(20_000), health.fitnessAsSuccessor], [[], FITNESS.healthy]);
});

Deno.test("NodeHealth reports lasting clock skew and keeps serving", () => {
  const { health, peers, problemsAfter } = fixture();
  peers.clockSkewMs = -7_200_000;
  deepStrictEqual([problemsAfter(1_000), problemsAfter(1_000)], [[], ["clock"]]);
  match(health.problems[0]!.message, /7200 s behind/);
  ok(health.canServe);
});
