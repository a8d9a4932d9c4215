import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LIMITS } from "../../base/limits.ts";
import { RowTurns, TurnTable } from "./row_turns.ts";

function open() {
  const clock = new ManualClock();
  const table = new TurnTable(clock);
  const [a, b, c, d] = [1, 2, 3, 4].map(() => new RowTurns(table, "main")) as [
    RowTurns,
    RowTurns,
    RowTurns,
    RowTurns,
  ];
  const log: string[] = [];
  /** Each character of `keys` is a key. */
  const take = (turns: RowTurns, keys: string, waitMs = 60_000, signal?: AbortSignal) =>
    void Promise.resolve(turns.take([...keys], clock.nowMs() + waitMs, signal))
      .then(() => log.push("abcd"[[a, b, c, d].indexOf(turns)] + keys));
  /** Returns the waits that have ended since the last call, as transaction and keys. */
  const ended = () => setImmediate().then(() => log.splice(0));
  return { a, b, c, d, clock, table, take, ended };
}

Deno.test("RowTurns grants a key in order, and leaves nothing behind", async () => {
  const { a, b, c, d, clock, table, take, ended } = open();
  for (const turns of [a, b, c, d]) take(turns, "1");
  for (const [turns, expected] of [[a, "a1"], [b, "b1"], [c, "c1"], [d, "d1"]] as const) {
    deepStrictEqual(await ended(), [expected]);
    turns.close();
  }
  deepStrictEqual([clock.timerCount, table.holders.size], [0, 0]);
});

Deno.test("RowTurns delays neither another key or database, nor the key's holder", async () => {
  const { a, b, table, take, ended } = open();
  take(a, "1");
  take(b, "2");
  take(a, "1");
  deepStrictEqual(await ended(), ["a1", "b2", "a1"]);
  strictEqual(new RowTurns(table, "other").take(["1"], Infinity), undefined);
  deepStrictEqual([["1"], ["2", "3"]].map((keys) => a.areTaken(keys)), [false, true]);
});

Deno.test("RowTurns takes a statement's keys together", async () => {
  const { a, b, c, take, ended } = open();
  for (const [turns, keys] of [[a, "1"], [b, "21"], [c, "2"]] as const) take(turns, keys);
  deepStrictEqual(await ended(), ["a1", "c2"]);
  a.close();
  deepStrictEqual(await ended(), []);
  c.close();
  deepStrictEqual(await ended(), ["b21"]);
});

Deno.test("RowTurns takes all turns from a holder that is too slow, and gives the next one its own time", async () => {
  const { a, b, c, d, clock, take, ended } = open();
  for (const [turns, keys] of [[a, "12"], [b, "1"], [c, "1"]] as const) take(turns, keys);
  await ended();
  clock.advance(LIMITS.rowTurnMsMax - 1);
  deepStrictEqual(await ended(), []);
  clock.advance(1);
  deepStrictEqual(await ended(), ["b1"]);
  take(d, "2");
  clock.advance(LIMITS.rowTurnMsMax - 1);
  deepStrictEqual(await ended(), ["d2"]);
  clock.advance(1);
  deepStrictEqual(await ended(), ["c1"]);
});

Deno.test("RowTurns ends a wait at its deadline, at a cancellation or at a rollback, without the turn", async () => {
  const { a, b, c, d, clock, table, take, ended } = open();
  const stop = new AbortController();
  take(a, "1");
  take(b, "1", 100);
  take(c, "12", 500, stop.signal);
  take(d, "13");
  await ended();
  for (
    const [end, expected] of [
      [() => clock.advance(100), "b1"],
      [() => stop.abort(), "c12"],
      [() => d.close(), "d13"],
    ] as const
  ) {
    end();
    deepStrictEqual(await ended(), [expected]);
  }
  deepStrictEqual([[...table.holders.keys()], b.areTaken(["1"]), clock.timerCount], [["main 1"], true, 0]);
});

Deno.test("RowTurns gives way instead of completing a cycle of waits", async () => {
  const { a, b, c, d, take, ended } = open();
  for (const [turns, keys] of [[a, "1"], [b, "2"], [c, "3"], [a, "2"], [b, "3"]] as const) take(turns, keys);
  deepStrictEqual(await ended(), ["a1", "b2", "c3"]);
  take(d, "1");
  take(c, "1");
  deepStrictEqual(await ended(), ["c1"]);
  c.close();
  deepStrictEqual(await ended(), ["b3"]);
});

Deno.test("RowTurns knows which keys were committed after a snapshot", () => {
  const { a, b, c, take } = open();
  take(a, "1");
  take(b, "2");
  a.noteCommit(7);
  for (const turns of [a, b]) turns.close();
  deepStrictEqual(
    [c.haveChanged(["1"], 6), c.haveChanged(["1"], 7), c.haveChanged(["2"], 0)],
    [true, false, false],
  );
});
