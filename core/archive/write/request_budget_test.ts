import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { pass, ScriptedStore, watch } from "../../../tests/support/call_script.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LIMITS } from "../../base/limits.ts";
import { RequestBudget } from "./request_budget.ts";

Deno.test("RequestBudget forwards every call, and counts the requests that S3 needs for it", async () => {
  const store = new ScriptedStore();
  const budget = new RequestBudget(store, new ManualClock(), 1);
  const counted = async (work: () => Promise<unknown>) => {
    const before = budget.count;
    return [await work(), budget.count - before];
  };
  const put = () => budget.put("a/1", [Uint8Array.of(1, 2), Uint8Array.of(3)], 7);
  deepStrictEqual([await counted(put), await counted(put), budget.writtenBytes], [[true, 1], [false, 1], 6]);
  deepStrictEqual(await counted(() => budget.get("a/1", { last: 1 })), [Uint8Array.of(3), 1]);
  store.set("a/0");
  const listed = [{ name: "a/1", bytes: 3, writtenMs: 7 }];
  deepStrictEqual(await counted(() => Array.fromAsync(budget.list("a/", "a/0"))), [listed, 1]);
  const names = Array.from({ length: 1_001 }, (_, at) => `b/${at}/x`);
  for (const name of names) store.set(name);
  for (const list of [budget.list("b/"), budget.listDirectories("b/")] as AsyncIterable<unknown>[]) {
    deepStrictEqual(await counted(async () => (await Array.fromAsync(list)).length), [1_001, 2]);
  }
  for (const [count, requests] of [[0, 0], [1_000, 1], [1_001, 2]]) {
    strictEqual((await counted(() => budget.remove(names.slice(0, count))))[1], requests);
  }
  deepStrictEqual([store.objects.size, store.script.take(/remove/).length], [2, 2]);
  store.script.fail("remove");
  await rejects(budget.remove(["a/1"]));
  store.put = async (_, chunks) => (await Array.fromAsync(chunks)).length > 0;
  const chunks = [LIMITS.archivePieceBytesMax, 1, 1].map((length) => ({ length }) as Uint8Array);
  deepStrictEqual(await counted(() => budget.put("large", chunks, 0)), [true, 2]);
});

Deno.test("RequestBudget saves up one second, and delays work until excess requests are repaid", async () => {
  const clock = new ManualClock();
  const budget = new RequestBudget(new ScriptedStore(), clock, 2);
  clock.advance(60_000);
  for (const isFree of [true, true, false]) {
    strictEqual(budget.isFree, isFree);
    await budget.get("a");
  }
  const waiting = watch(budget.whenFree());
  strictEqual(clock.nextDueMs(), 60_250);
  await pass(clock, 750);
  strictEqual(await waiting(), "pending");
  await pass(clock, 250);
  strictEqual(await waiting(), "done");
  await rejects(budget.begin(() => Promise.reject(new Error(`${budget.isFree}`))), { message: "false" });
  strictEqual(budget.isFree, true);
  const slow = new RequestBudget(new ScriptedStore(), clock, 0.5);
  clock.advance(1_000);
  strictEqual(slow.isFree, true);
});
