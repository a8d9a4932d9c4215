import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { FITNESS, type Fitness } from "../call_types.ts";
import { LeaderRelief } from "./leader_relief.ts";

Deno.test("LeaderRelief backs off exponentially while a leader with a full disk keeps being re-elected", () => {
  const clock = new ManualClock();
  const health = { fitness: FITNESS.diskFull as Fitness };
  const handedOver: number[] = [];
  const relief = new LeaderRelief({
    health,
    peers: { isFitter: () => true },
    writes: { hasLongWrite: false },
    clock,
    // This node wins every subsequent election.
    driver: { role: "leader" },
    admin: {
      successor: () => 2,
      transfer: () => Promise.resolve({ leaderId: handedOver.push(clock.nowMs()) }),
    },
    handOverMs: 1_000,
  });
  const tickUntil = (endMs: number) => {
    for (; clock.nowMs() < endMs; clock.advance(100)) relief.tick();
  };
  tickUntil(40_000);
  deepStrictEqual(handedOver.splice(0), [0, 500, 1_500, 3_500, 7_500, 15_500, 25_500, 35_500]);
  health.fitness = FITNESS.healthy;
  tickUntil(50_000);
  health.fitness = FITNESS.diskFull;
  tickUntil(51_000);
  deepStrictEqual(handedOver, [50_000, 50_500]);
});
