import { deepStrictEqual, equal } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { idle } from "../../../tests/support/call_script.ts";
import { connect } from "../client.ts";
import { onAbort } from "./signals.ts";

Deno.test("onAbort() calls the listeners that remain, and the last one to leave cleans up", () => {
  const controller = new AbortController();
  const { signal } = controller;
  const calls: number[] = [];
  const first = onAbort(signal, () => calls.push(0));
  first();
  equal(getEventListeners(signal, "abort").length, 0);
  const stops = [1, 2, 3].map((n) => onAbort(signal, () => calls.push(n)));
  first();
  stops[1]!();
  onAbort(signal, () => stopLast());
  onAbort(signal, () => calls.push(4));
  const stopLast = onAbort(signal, () => calls.push(5));
  equal(getEventListeners(signal, "abort").length, 1);
  controller.abort();
  deepStrictEqual(calls, [1, 3, 4]);
});

Deno.test("concurrent calls of every kind add one listener to the signal that they share", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ db, runtime }) => {
    const controller = new AbortController();
    const { signal } = controller;
    const down = connect("a", { database: "main", fetch: () => Promise.reject(new Error("down")) });
    const slow = connect("a", { database: "main", fetch: runtime.fetch, token: () => new Promise(() => {}) });
    const tx = await db.begin({ mode: "read", signal });
    const calls = [1, 2].flatMap(() => [
      db.query("SELECT 1", [], { signal }),
      db.queryInto("SELECT 1", () => () => {}, { signal }),
      db.stream("SELECT 1", [], { signal }).next(),
      Array.fromAsync(db.live("SELECT 1", [], { signal })),
      tx.query("SELECT 1", [], { signal: new AbortController().signal }),
      down.query("SELECT 1", [], { signal }),
      slow.query("SELECT 1", [], { signal }),
    ]);
    const settled = Promise.allSettled(calls);
    await idle();
    const count = getEventListeners(signal, "abort").length;
    controller.abort();
    await settled;
    deepStrictEqual([count, getEventListeners(signal, "abort").length], [1, 0]);
  }));
