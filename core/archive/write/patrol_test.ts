import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { pass, watch } from "../../../tests/support/call_script.ts";
import { ScriptedArchive } from "../../../tests/support/scripted_archive.ts";
import { Patrol } from "./patrol.ts";
import { RequestBudget } from "./request_budget.ts";

function start(perSecond: number) {
  const node = new ScriptedArchive();
  const store = new RequestBudget(node.objects, node.clock, perSecond);
  const inspect = (name: string) => node.script.call(name);
  return {
    node,
    store,
    patrol: new Patrol({ ...node.deps, store, periodMs: 100, archivedIndex: () => 4, inspect }),
  };
}

Deno.test("Patrol inspects the archived databases without a directory, and two others in turn", async () => {
  const { node, patrol } = start(100);
  const { script, clock } = node;
  await patrol.run();
  deepStrictEqual(script.take(), []);
  for (const name of "abcde") node.create(name);
  for (const name of "abc") node.objects.set(`${name}/file`);
  for (const names of ["d a b", "d c", "d a b"]) {
    clock.advance(99);
    strictEqual(patrol.isDue, false);
    clock.advance(1);
    strictEqual(patrol.isDue, true);
    const running = patrol.run();
    strictEqual(patrol.isDue, false);
    await running;
    strictEqual(script.take(/^.$/).join(" "), names);
  }
  script.fail("list");
  await rejects(patrol.run());
  clock.advance(100);
  strictEqual(patrol.isDue, true);
});

Deno.test("Patrol waits for the request budget", async () => {
  const { node, store, patrol } = start(1);
  node.create("a");
  const running = watch(patrol.run());
  strictEqual(await running(), "pending");
  await pass(node.clock, 1_000);
  await store.get("a");
  node.clock.advance(100);
  deepStrictEqual([await running(), patrol.isDue], ["done", false]);
});
