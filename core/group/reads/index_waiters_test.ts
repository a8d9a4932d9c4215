import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import { IndexWaiters } from "./index_waiters.ts";

const late = (): NodeError => new NodeError("index_not_reached", "late");

Deno.test("IndexWaiters resolves each read when its index is published, regardless of arrival order", async () => {
  const waiters = new IndexWaiters();
  const done: unknown[] = [];
  const waits = [7, 5, 6].map((index) => waiters.wait(index, Infinity, late).then((at) => done.push(at)));
  waiters.published(6);
  await Promise.all(waits.slice(1));
  deepStrictEqual([done, waiters.size], [[5, 6], 1]);
  waiters.published(9);
  await Promise.all(waits);
  strictEqual(waiters.size, 0);
});

Deno.test("IndexWaiters.expire() rejects only reads that are past their deadline", async () => {
  const waiters = new IndexWaiters();
  const short = waiters.wait(5, 100, late);
  const long = waiters.wait(6, 300, late);
  waiters.expire(200);
  await rejects(short, { code: "index_not_reached" });
  waiters.published(6);
  strictEqual(await long, 6);
});

Deno.test("IndexWaiters.stop() rejects both current and later waiters", async () => {
  const waiters = new IndexWaiters();
  const before = waiters.wait(1, Infinity, late);
  waiters.stop();
  await rejects(before, { code: "index_not_reached" });
  await rejects(waiters.wait(2, Infinity, late), { code: "index_not_reached" });
  strictEqual(waiters.size, 0);
});
