import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { Intake } from "./intake.ts";

/** Each request takes 1 ms, and the test decides what arrives while the runtime completes its operations. */
function start() {
  let [nowMs, started, pauses] = [0, 0, 0];
  let complete: (() => void) | undefined;
  const intake = new Intake({
    nowMs: () => nowMs,
    endOfTurn: () => Promise.resolve().then(() => {}),
    completions: () => new Promise((resolve) => complete = resolve),
    pause: () => Promise.resolve(void pauses++),
  });
  const run = (): void => void (nowMs++, started++);
  const arrive = (count: number): void => {
    for (let i = 0; i < count; i++) if (intake.enter()?.then(run) === undefined) run();
  };
  return {
    intake,
    arrive,
    state: () => ({ started, pauses, isWatching: complete !== undefined }),
    pass: (ms: number) => void (nowMs += ms),
    async turn(count = 0): Promise<number> {
      arrive(count);
      const resolve = complete!;
      complete = undefined;
      resolve();
      await setImmediate();
      return started;
    },
  };
}

Deno.test("Intake delays light load only for one turn in 256 requests", async () => {
  const { arrive, turn, state } = start();
  for (const round of [1, 2]) {
    arrive(256);
    strictEqual(state().isWatching, false);
    arrive(1);
    await turn();
    deepStrictEqual(state(), { started: 257 * round, pauses: 0, isWatching: false });
  }
});

Deno.test("Intake starts nothing until the runtime has caught up, and then pauses between batches", async () => {
  const { intake, arrive, turn, state, pass } = start();
  arrive(300);
  pass(11);
  deepStrictEqual([await turn(128), await turn(9), await turn(8)], [256, 256, 256 + 32]);
  await turn();
  deepStrictEqual([state().started, state().pauses, intake.delayMs], [256 + 64, 2, 43]);
  while (state().isWatching) await turn();
  deepStrictEqual([state().started, intake.delayMs], [445, 0]);
});

Deno.test("Intake paces refusals in a flood, and requests that never wait cannot starve the others", async () => {
  const { intake, arrive, turn } = start();
  strictEqual(intake.beforeRefusal(), undefined);
  arrive(257);
  let refused = 0;
  for (let i = 0; i < 100; i++) intake.beforeRefusal()!.then(() => refused++);
  for (let turns = 1; turns <= 64; turns++) {
    for (let i = 0; i < 20; i++) intake.count();
    deepStrictEqual([await turn(), refused], turns < 64 ? [256, 0] : [257, 64]);
  }
  await turn();
  strictEqual(refused, 100);
});

Deno.test("Intake starts four TLS handshakes per batch in a flood, newest first", async () => {
  const { intake, turn, state } = start();
  const waited: number[] = [];
  for (let i = 0; i < 38; i++) intake.beforeHandshake()?.then(() => waited.push(i));
  await turn();
  await turn();
  deepStrictEqual(waited, [34, 35, 36, 37]);
  while (state().isWatching) await turn();
  strictEqual(waited.length, 10);
});

Deno.test("Intake starts everything if the runtime catches up quickly, and then leaves cheap requests alone", async () => {
  const { intake, arrive, turn, state, pass } = start();
  arrive(300);
  await turn(128);
  deepStrictEqual([await turn(), state().pauses, intake.isFlooded], [428, 0, false]);
  pass(-200);
  for (let i = 0; i < 1_000; i++) intake.count();
  strictEqual(intake.isFlooded, false);
  pass(250);
  arrive(32);
  strictEqual(intake.isFlooded, true);
});

Deno.test("Intake gives preferred requests half of each group", async () => {
  const { intake, arrive, turn, pass } = start();
  arrive(400);
  let preferred = 0;
  for (let i = 0; i < 40; i++) intake.enter(true)!.then(() => preferred++);
  pass(11);
  await turn();
  deepStrictEqual([await turn(), preferred], [256 + 16, 16]);
});
