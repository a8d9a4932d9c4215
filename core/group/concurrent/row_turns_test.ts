import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RowTurns } from "./row_turns.ts";

const [A, B, C, D] = ["a", "b", "c", "d"].map((name) => ({ name })) as [Owner, Owner, Owner, Owner];

interface Owner {
  readonly name: string;
}

function open() {
  const clock = new ManualClock();
  const turns = new RowTurns(clock);
  const log: string[] = [];
  const take = (owner: Owner, row: number, waitMs = 100, sql = "SELECT ?") =>
    void turns.take(owner, { sql, parameters: [row] }, waitMs)
      .then(() => log.push(`${owner.name}${row}`));
  /** Returns the turns that were granted since the last call, as owner and row. */
  const granted = () => setImmediate().then(() => log.splice(0));
  return { clock, turns, take, granted };
}

Deno.test("RowTurns grants identical reads in order", async () => {
  const { clock, turns, take, granted } = open();
  for (const owner of [A, B, C, D]) take(owner, 1);
  deepStrictEqual(await granted(), ["a1"]);
  turns.release(A);
  deepStrictEqual(await granted(), ["b1"]);
  turns.release(B);
  deepStrictEqual(await granted(), ["c1"]);
  turns.release(C);
  deepStrictEqual(await granted(), ["d1"]);
  strictEqual(clock.timerCount, 0);
  strictEqual(turns.isIdle, false);
  turns.release(D);
  strictEqual(turns.isIdle, true);
});

Deno.test("RowTurns does not delay a different read, or an owner that repeats its read", async () => {
  const { take, granted } = open();
  take(A, 1);
  take(B, 2);
  take(C, 1, 100, "SELECT ? + 0");
  take(A, 1);
  deepStrictEqual(await granted(), ["a1", "b2", "c1", "a1"]);
});

Deno.test("RowTurns releases all of an owner's turns, and lets it queue again", async () => {
  const { turns, take, granted } = open();
  for (const [owner, row] of [[A, 1], [A, 2], [B, 1], [C, 2]] as const) take(owner, row);
  await granted();
  turns.release(D);
  deepStrictEqual(await granted(), []);
  turns.release(A);
  take(A, 1);
  deepStrictEqual(await granted(), ["b1", "c2"]);
  turns.release(B);
  deepStrictEqual(await granted(), ["a1"]);
});

Deno.test("RowTurns ends a wait at its time limit or at a rollback, and the holder keeps its turn", async () => {
  const { clock, turns, take, granted } = open();
  for (const [owner, waitMs] of [[A, 100], [B, 100], [C, 500], [D, 500]] as const) take(owner, 1, waitMs);
  await granted();
  clock.advance(99);
  deepStrictEqual(await granted(), []);
  clock.advance(1);
  deepStrictEqual(await granted(), ["b1"]);
  take(B, 1);
  deepStrictEqual(await granted(), ["b1"], "an owner waits only once for a read");
  turns.release(B);
  turns.release(C);
  deepStrictEqual(await granted(), ["c1"]);
  turns.release(A);
  deepStrictEqual(await granted(), ["d1"]);
});

Deno.test("RowTurns gives way instead of completing a cycle of waits", async () => {
  const { turns, take, granted } = open();
  for (const [owner, row] of [[A, 1], [B, 2], [C, 3], [A, 2], [B, 3]] as const) take(owner, row);
  deepStrictEqual(await granted(), ["a1", "b2", "c3"]);
  take(D, 1);
  take(C, 1);
  deepStrictEqual(await granted(), ["c1"]);
  turns.release(C);
  deepStrictEqual(await granted(), ["b3"]);
});
