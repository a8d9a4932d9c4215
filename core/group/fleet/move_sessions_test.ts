import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LIMITS } from "../../base/limits.ts";
import { MoveSessions } from "./move_sessions.ts";

function start() {
  const [clock, ended] = [new ManualClock(), [] as string[]];
  const sessions = new MoveSessions(clock, ({ name }) => ended.push(name));
  const add = (move: string, name: string) => sessions.add(move, { name, cluster: "b", usedMs: 0 });
  return { clock, ended, sessions, add };
}

Deno.test("MoveSessions ends the attempts with the same database or ID, and limits the others", () => {
  const { ended, sessions, add } = start();
  add("1", "shop");
  add("2", "shop");
  add("2", "blog");
  sessions.end("1");
  deepStrictEqual([ended, sessions.has("1"), sessions.use("2").name], [["shop", "shop"], false, "blog"]);
  throws(() => sessions.use("1"), { code: "transaction_conflict" });
  for (let count = 1; count < LIMITS.movesAtOnceMax; count++) add(`move-${count}`, `name-${count}`);
  throws(() => add("3", "shop"), { code: "queue_full" });
  add("3", "blog");
  sessions.endAll();
  deepStrictEqual([sessions.values(), ended.length], [[], 3 + LIMITS.movesAtOnceMax]);
});

Deno.test("MoveSessions.endIdle() counts from an attempt's last use", () => {
  const { clock, ended, sessions, add } = start();
  clock.advance(5);
  add("1", "shop");
  add("2", "blog");
  clock.advance(LIMITS.moveIdleMsMax);
  sessions.endIdle();
  strictEqual(ended.length, 0);
  sessions.use("2");
  clock.advance(1);
  sessions.endIdle();
  deepStrictEqual(ended, ["shop"]);
});
