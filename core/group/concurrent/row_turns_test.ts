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
      .then((index) => log.push(`${owner.name}${row}@${index}`));
  /** Returns the turns that were granted since the last call, as owner, row and log index. */
  const granted = () => setImmediate().then(() => log.splice(0));
  return { clock, turns, take, granted };
}

Deno.test("RowTurns grants identical reads in order, with the index of the previous owner's commit", async () => {
  const { clock, turns, take, granted } = open();
  for (const owner of [A, B, C, D]) take(owner, 1);
  deepStrictEqual(await granted(), ["a1@0"]);
  turns.release(A, 7);
  deepStrictEqual(await granted(), ["b1@7"]);
  turns.release(B, undefined);
  deepStrictEqual(await granted(), ["c1@7"]);
  turns.release(C, 9);
  deepStrictEqual(await granted(), ["d1@9"]);
  strictEqual(clock.timerCount, 0);
  strictEqual(turns.isIdle, false);
  turns.release(D, undefined);
  strictEqual(turns.isIdle, true);
});

Deno.test("RowTurns does not delay a different read, or an owner that repeats its read", async () => {
  const { take, granted } = open();
  take(A, 1);
  take(B, 2);
  take(C, 1, 100, "SELECT ? + 0");
  take(A, 1);
  deepStrictEqual(await granted(), ["a1@0", "b2@0", "c1@0", "a1@0"]);
});

Deno.test("RowTurns releases all of an owner's turns, and lets it queue again", async () => {
  const { turns, take, granted } = open();
  for (const [owner, row] of [[A, 1], [A, 2], [B, 1], [C, 2]] as const) take(owner, row);
  await granted();
  turns.release(D, 5);
  deepStrictEqual(await granted(), []);
  turns.release(A, 7);
  take(A, 1);
  deepStrictEqual(await granted(), ["b1@7", "c2@7"]);
  turns.release(B, 8);
  deepStrictEqual(await granted(), ["a1@8"]);
});

Deno.test("RowTurns ends a wait at its time limit or at a rollback, and the holder keeps its turn", async () => {
  const { clock, turns, take, granted } = open();
  for (const [owner, waitMs] of [[A, 100], [B, 100], [C, 500], [D, 500]] as const) take(owner, 1, waitMs);
  await granted();
  clock.advance(99);
  deepStrictEqual(await granted(), []);
  clock.advance(1);
  deepStrictEqual(await granted(), ["b1@0"]);
  take(B, 1);
  deepStrictEqual(await granted(), ["b1@0"], "an owner waits only once for a read");
  turns.release(B, undefined);
  turns.release(C, undefined);
  deepStrictEqual(await granted(), ["c1@0"]);
  turns.release(A, 7);
  deepStrictEqual(await granted(), ["d1@7"]);
});

Deno.test("RowTurns gives way instead of completing a cycle of waits", async () => {
  const { turns, take, granted } = open();
  for (const [owner, row] of [[A, 1], [B, 2], [C, 3], [A, 2], [B, 3]] as const) take(owner, row);
  deepStrictEqual(await granted(), ["a1@0", "b2@0", "c3@0"]);
  take(D, 1);
  take(C, 1);
  deepStrictEqual(await granted(), ["c1@0"]);
  turns.release(C, 7);
  deepStrictEqual(await granted(), ["b3@7"]);
});
