import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { DiskRelief } from "./disk_relief.ts";

Deno.test("DiskRelief backs off exponentially while a leader with a full disk keeps being re-elected", () => {
  const clock = new ManualClock();
  const reserve = { isFull: true };
  const handedOver: number[] = [];
  const relief = new DiskRelief({
    reserve,
    clock,
    // This node wins every subsequent election.
    driver: { role: "leader" },
    admin: { transfer: () => Promise.resolve({ leaderId: handedOver.push(clock.nowMs()) }) },
    handOverMs: 1_000,
  });
  const tickUntil = (endMs: number) => {
    for (; clock.nowMs() < endMs; clock.advance(100)) relief.tick();
  };
  tickUntil(40_000);
  deepStrictEqual(handedOver.splice(0), [0, 500, 1_500, 3_500, 7_500, 15_500, 25_500, 35_500]);
  reserve.isFull = false;
  tickUntil(50_000);
  reserve.isFull = true;
  tickUntil(51_000);
  deepStrictEqual(handedOver, [50_000, 50_500]);
});
