import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { Intake } from "./intake.ts";

/** Each request takes 1 ms, and the test decides what arrives during each poll. */
function start() {
  let [nowMs, started] = [0, 0];
  let complete: (() => void) | undefined;
  const intake = new Intake({
    nowMs: () => nowMs,
    endOfTurn: () => Promise.resolve().then(() => {}),
    poll: () => new Promise((resolve) => complete = resolve),
  });
  const run = (): void => void (nowMs++, started++);
  const arrive = (count: number): void => {
    for (let i = 0; i < count; i++) if (intake.enter()?.then(run) === undefined) run();
  };
  const poll = async (count = 0): Promise<number> => {
    arrive(count);
    const resolve = complete!;
    complete = undefined;
    resolve();
    await setImmediate();
    return started;
  };
  return {
    intake,
    arrive,
    poll,
    catchUp: () => poll().then(() => poll()),
    pass: (ms: number) => void (nowMs += ms),
  };
}

Deno.test("Intake never delays turns of up to 64 requests", async () => {
  const { intake, arrive } = start();
  for (const count of [16, 64, 1, 15, 64, 64, 40, 40, 40]) {
    arrive(count);
    strictEqual(intake.isFlooded, false);
    await setImmediate();
  }
  arrive(81);
  strictEqual(intake.isFlooded, true);
});

Deno.test("Intake starts nothing until two successive polls are calm, and catches up between batches", async () => {
  const { intake, arrive, poll, catchUp, pass } = start();
  arrive(100);
  pass(11);
  const started = [];
  for (const count of [128, 0, 9, 8, 8]) started.push(await poll(count));
  deepStrictEqual(started, [80, 80, 80, 80, 80 + 32]);
  deepStrictEqual([await catchUp(), intake.delayMs], [80 + 64, 32]);
  while (intake.isFlooded) await poll();
  strictEqual(intake.delayMs, 0);
});

Deno.test("Intake paces refusals in a flood, and requests that never wait cannot starve the others", async () => {
  const { intake, arrive, poll, catchUp } = start();
  strictEqual(intake.beforeRefusal(), undefined);
  arrive(81);
  let refused = 0;
  for (let i = 0; i < 100; i++) intake.beforeRefusal()!.then(() => refused++);
  for (let polls = 1; polls <= 64; polls++) {
    for (let i = 0; i < 20; i++) intake.count();
    deepStrictEqual([await poll(), refused], polls < 64 ? [80, 0] : [81, 64]);
  }
  await catchUp();
  strictEqual(refused, 100);
});

Deno.test("Intake starts 16 TLS handshakes per batch in a flood, newest first", async () => {
  const { intake, poll, catchUp } = start();
  const waited: number[] = [];
  for (let i = 0; i < 30; i++) intake.beforeHandshake()?.then(() => waited.push(i));
  await poll();
  await catchUp();
  deepStrictEqual(waited, Array.from({ length: 16 }, (_, i) => 14 + i));
  while (intake.isFlooded) await poll();
  strictEqual(waited.length, 22);
});

Deno.test("Intake starts everything if the runtime catches up quickly, and then leaves cheap requests alone", async () => {
  const { intake, arrive, poll, catchUp, pass } = start();
  arrive(100);
  await poll(128);
  deepStrictEqual([await catchUp(), intake.isFlooded], [228, false]);
  for (let i = 0; i < 1_000; i++) intake.count();
  strictEqual(intake.isFlooded, false);
  pass(100);
  arrive(81);
  strictEqual(intake.isFlooded, true);
});

Deno.test("Intake gives preferred requests half of each group", async () => {
  const { intake, arrive, poll, catchUp, pass } = start();
  arrive(200);
  let preferred = 0;
  for (let i = 0; i < 40; i++) intake.enter(true)!.then(() => preferred++);
  pass(11);
  await poll();
  deepStrictEqual([await catchUp(), preferred], [80 + 16, 16]);
});
