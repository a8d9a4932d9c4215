import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { StatementCpu } from "./statement_cpu.ts";

/**
 * Simulates a running statement. The `thread`, `background` and `slept` arguments of `run` are fractions of
 * the elapsed time.
 */
function measuredStatement() {
  const time = { clock: 0, thread: 5_000, background: 700, slept: 300 };
  const reports: number[] = [];
  let readCount = 0;
  const counter = (read: () => number) => (): number => {
    readCount += 1;
    return read();
  };
  const cpu = new StatementCpu({
    processMs: counter(() => time.thread + time.background),
    threadMs: counter(() => time.thread),
    sleptMs: () => time.slept,
  }, (cpuMs) => reports.push(cpuMs));
  const run = (elapsedMs: number, { thread = 0, background = 0, slept = 0 }): void => {
    for (let step = 0; step < elapsedMs; step++) {
      cpu.check(time.clock);
      time.clock += 1;
      time.thread += thread;
      time.background += background;
      time.slept += slept;
    }
  };
  cpu.start();
  return { cpu, run, reports, readCount: () => readCount };
}

Deno.test("StatementCpu reports every 100 ms of CPU time, and rarely reads the counters", () => {
  const { run, reports, readCount } = measuredStatement();
  run(9, { thread: 1 });
  strictEqual(readCount(), 1);
  run(341, { thread: 1 });
  deepStrictEqual(reports, [100, 200, 300]);
  ok(readCount() < 20, `${readCount()} reads`);
});

Deno.test("StatementCpu does not count time spent waiting for a core", () => {
  const { cpu, run, reports } = measuredStatement();
  run(1_440, { thread: 1 / 16 });
  deepStrictEqual([reports.length, cpu.usedMs()], [0, 90]);
  run(200, { thread: 1 / 16 });
  strictEqual(reports.length, 1);
});

Deno.test("StatementCpu does not count background threads after the first 10 ms", () => {
  const { cpu, run, reports } = measuredStatement();
  run(400, { thread: 1 / 8, background: 3 / 8 });
  deepStrictEqual([reports, cpu.usedMs()], [[], 50 + 10 * 3 / 8]);
});

Deno.test("StatementCpu counts time spent in SLEEP()", () => {
  const { run, reports } = measuredStatement();
  run(150, { slept: 1 });
  deepStrictEqual(reports, [100]);
});

Deno.test("StatementCpu neither reports nor counts work between suspend() and start()", () => {
  const { cpu, run, reports } = measuredStatement();
  cpu.suspend();
  run(500, { thread: 1 });
  cpu.start();
  run(30, { thread: 1 });
  deepStrictEqual([reports, cpu.usedMs()], [[], 30]);
});
