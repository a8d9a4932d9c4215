import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import type { ExecutorCore } from "../process/executor_core.ts";
import { InlineRunner } from "./inline_runner.ts";

Deno.test("on a full thread, queries displace only ten sessions of a small limit per second", async () => {
  const clock = new ManualClock();
  const runner = new InlineRunner(clock, 3 * 1024 * 1024);
  const coreWith = (hasSpace: boolean) =>
    ({ hasSpace, openReader() {}, reader() {} }) as unknown as ExecutorCore;
  const [full, empty] = [coreWith(false), coreWith(true)];
  await runner.open(full, 1, () => undefined);
  clock.advance(99);
  deepStrictEqual([runner.mayOpen(full), runner.mayOpen(empty)], [false, true]);
  clock.advance(1);
  deepStrictEqual(runner.mayOpen(full), true);
});
