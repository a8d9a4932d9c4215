import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import type { Clock } from "../../base/ports.ts";
import { BACKLOG_MS, TURN_MS_MAX, TurnBudget, WAITING_MAX } from "./turn_budget.ts";

const [A, B] = [{}, {}];

function start() {
  const [timers, ends]: [(() => void)[], (() => void)[]] = [[], []];
  const after: Clock["after"] = (_, callback) => (timers.push(callback), () => {});
  const clock = Object.assign(new ManualClock(), { after });
  const budget = new TurnBudget(clock, (callback) => void ends.push(callback), () => {});
  const ran: string[] = [];
  return {
    budget,
    /** Queues work that takes half of a turn. */
    add: (database: object, name: string) =>
      budget.later(database, () => (budget.spend(TURN_MS_MAX / 2), ran.push(name))),
    /** Each of these returns the work that it ran. */
    fireTimers: () => (timers.splice(0).forEach((callback) => callback()), ran.splice(0)),
    endTurn: () => (ends.splice(0).forEach((callback) => callback()), ran.splice(0)),
  };
}

Deno.test("TurnBudget runs waiting work within each turn's time, and alternates between databases", () => {
  const { budget, add, fireTimers, endTurn } = start();
  strictEqual(budget.shouldWait(A), false);
  budget.spend(TURN_MS_MAX);
  strictEqual(budget.shouldWait(A), true);
  for (const name of ["a1", "a2", "a3", "a4"]) add(A, name);
  // Only a timer lets the runtime poll its sockets first.
  deepStrictEqual(endTurn(), []);
  deepStrictEqual([budget.shouldWait(A), budget.shouldWait(B)], [true, false]);
  add(B, "b1");
  const turns = Array.from({ length: 3 }, () => [fireTimers(), endTurn()]);
  deepStrictEqual(turns, [[["a1", "b1"], []], [["a2", "a3"], []], [["a4"], []]]);
  strictEqual(budget.shouldWait(A), false);
  add(A, "a5");
  deepStrictEqual(fireTimers(), ["a5"]);
});

Deno.test("TurnBudget runs waiting work even if other work uses up every turn before its timer", () => {
  const { budget, add, fireTimers, endTurn } = start();
  add(A, "a1");
  budget.spend(TURN_MS_MAX);
  deepStrictEqual([fireTimers(), endTurn()], [[], ["a1"]]);
});

Deno.test("TurnBudget limits the waiting work, and continues after a failure", async () => {
  const { budget, fireTimers } = start();
  const failed = budget.later(A, () => JSON.parse(""));
  const others = Array.from({ length: WAITING_MAX - 1 }, (_, at) => budget.later(A, () => at));
  strictEqual(budget.shouldWait(A), false);
  fireTimers();
  await rejects(failed, SyntaxError);
  deepStrictEqual(await Promise.all(others), [...others.keys()]);
});

Deno.test("a delay also covers the later turns that its backlog fills", () => {
  const clock = new ManualClock();
  const turn = new TurnBudget(clock, (callback) => void clock.after(0, callback), () => {});
  turn.spend(30, true);
  clock.advance(BACKLOG_MS - 1);
  deepStrictEqual([turn.isSpent, turn.isDelayed], [false, true]);
  clock.advance(1);
  deepStrictEqual(turn.isDelayed, false);
});
