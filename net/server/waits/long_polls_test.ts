import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LongPolls } from "./long_polls.ts";

Deno.test("a long poll ends once: at its timeout, at an abort, as the oldest, or at a stop", async () => {
  const clock = new ManualClock();
  const polls = new LongPolls(clock);
  const [open, closing] = [new AbortController(), new AbortController()];
  const ended: string[] = [];
  const start = (name: string, waitMs: number, signal = open.signal) =>
    polls.start(waitMs, signal, () => ended.push(name));
  const all = [start("old", 50), start("new", 50), start("aborted", 50, closing.signal), start("short", 10)];
  clock.advance(9);
  assert.equal(polls.size, 4);
  clock.advance(1);
  closing.abort();
  polls.endOldest();
  assert.deepEqual([ended, polls.size, polls.isStopped], [["short", "aborted", "old"], 1, false]);
  polls.stop();
  assert.deepEqual([polls.size, polls.isStopped], [0, true]);
  for (const { end } of all) end();
  await Promise.all(all.map((poll) => poll.ended));
  assert.deepEqual(ended, ["short", "aborted", "old", "new"]);
  assert.deepEqual(getEventListeners(open.signal, "abort"), []);
});
