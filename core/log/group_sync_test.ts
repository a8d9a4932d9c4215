import assert from "node:assert/strict";
import { idle } from "../../tests/support/call_script.ts";
import { GroupSync } from "./group_sync.ts";

interface Run {
  readonly end: () => void;
  readonly fail: (error: Error) => void;
}

function controlled(): { readonly group: GroupSync; readonly runs: Run[] } {
  const runs: Run[] = [];
  const group = new GroupSync(() => new Promise((end, fail) => runs.push({ end, fail })));
  return { group, runs };
}

Deno.test("GroupSync coalesces callers and never overlaps runs", async () => {
  const { group, runs } = controlled();
  const first = group.run();
  const later = [group.run(), group.run(), group.run()];
  assert.equal(runs.length, 1);
  // This call arrives just as the first run ends. It must not overlap with the run that is already queued.
  const squeezed = first.then(() => group.run());
  runs[0]?.end();
  await first;
  await Promise.resolve();
  assert.equal(runs.length, 2);
  runs[1]?.end();
  await Promise.all(later);
  for (let i = 2; i < runs.length; i++) runs[i]?.end();
  await group.idle();
  await squeezed;
  assert.ok(runs.length <= 3);
  assert.equal(group.running, false);
});

Deno.test("GroupSync fails permanently after an error", async () => {
  const { group, runs } = controlled();
  const first = group.run();
  const second = group.run();
  runs[0]?.fail(new Error("broken"));
  await assert.rejects(first, /broken/);
  await assert.rejects(second, /broken/);
  await assert.rejects(group.run(), /broken/);
  assert.equal(runs.length, 1);
  await group.idle();
});

Deno.test("GroupSync starts a new run for each caller that arrives during a queued run", async () => {
  const ends: (() => void)[] = [];
  const group = new GroupSync(() => new Promise((resolve) => ends.push(resolve)));
  let previous = group.run();
  for (let count = 1; count <= 3; count++) {
    const next = group.run();
    ends.at(-1)!();
    await previous;
    previous = next;
    await idle();
    assert.equal(ends.length, count + 1);
  }
});

Deno.test("GroupSync starts a queued run even if the current one fails harmlessly", async () => {
  const runs: Run[] = [];
  const group = new GroupSync(() => new Promise((end, fail) => runs.push({ end, fail })), () => true);
  const [first, second] = [group.run(), group.run()];
  runs[0]!.fail(new Error("full"));
  await assert.rejects(first, /full/);
  await idle();
  runs[1]!.end();
  await second;
});
