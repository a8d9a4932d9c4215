import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RejectionPacer } from "./rejection_pacer.ts";

function start() {
  const clock = new ManualClock();
  const pacer = new RejectionPacer(clock);
  const sent: string[] = [];
  return {
    clock,
    sent,
    reject(name: string, count: number, waitMsMax: number): void {
      for (let i = 0; i < count; i++) {
        if (pacer.wait(waitMsMax)?.then(() => sent.push(name)) === undefined) sent.push(name);
      }
    },
    async pass(ms: number): Promise<number> {
      for (let passed = 0; passed < ms; passed += 10) clock.advance(10);
      await Promise.resolve();
      return sent.length;
    },
  };
}

Deno.test("RejectionPacer sends a burst immediately, and then one rejection per millisecond, oldest first", async () => {
  const { clock, sent, reject, pass } = start();
  reject("first", 228, 30_000);
  reject("second", 100, 30_000);
  deepStrictEqual([await pass(0), await pass(100), sent.at(-1)], [128, 228, "first"]);
  deepStrictEqual([await pass(100), clock.nextDueMs()], [328, undefined]);
  await pass(10_000);
  reject("third", 200, 30_000);
  strictEqual(await pass(0), 328 + 128);
});

Deno.test("RejectionPacer holds no rejection beyond its timeout, and no more than 4,096", async () => {
  const { sent, reject, pass } = start();
  reject("patient", 3_000, 30_000);
  reject("urgent", 1_000, 100);
  await pass(90);
  strictEqual(sent.filter((name) => name === "urgent").length, 1_000);
  sent.length = 0;
  reject("surplus", 2_000, 30_000);
  strictEqual(sent.length, 2_000 - (4_096 - (3_000 - 128 - 80)));
});
