import { strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { CommitNotices } from "./commit_notices.ts";

function bench() {
  const clock = new ManualClock();
  const reported: number[] = [];
  const news = new CommitNotices(clock, () => reported.push(clock.nowMs()));
  return { clock, news, reported };
}

Deno.test("CommitNotices sends one notice after two milliseconds without new entries", () => {
  const { clock, news, reported } = bench();
  news.set(true);
  clock.advance(1);
  strictEqual(reported.length, 0);
  clock.advance(1);
  strictEqual(reported.length, 1);
  clock.advance(100);
  strictEqual(reported.length, 1);
});

Deno.test("CommitNotices sends nothing while new entries keep carrying the commit index", () => {
  const { clock, news, reported } = bench();
  for (let round = 0; round < 50; round++) {
    news.set(true);
    clock.advance(1.5);
    news.set(false);
    clock.advance(0.2);
  }
  clock.advance(10);
  strictEqual(reported.length, 0);
  strictEqual(clock.nextDueMs(), undefined);
  news.set(true);
  clock.advance(2);
  strictEqual(reported.length, 1);
});

Deno.test("CommitNotices sends nothing after it is stopped", () => {
  const { clock, news, reported } = bench();
  news.set(true);
  news.stop();
  clock.advance(10);
  strictEqual(reported.length, 0);
});
