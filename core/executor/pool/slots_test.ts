import { deepStrictEqual } from "node:assert/strict";
import { Database } from "../../pages/database.ts";
import type { Job } from "./job.ts";
import { ExecutorSlot, ExecutorSlots } from "./slots.ts";

function start(countMax: number): { slots: ExecutorSlots; lowered: string[] } {
  const lowered: string[] = [];
  const makeSlot = (name: string): ExecutorSlot => {
    const executor = { post() {}, stopJob() {}, terminate() {}, lowerPriority: () => lowered.push(name) };
    const slot = new ExecutorSlot(name, () => ({ version: 0, list: [] }), () => executor);
    slot.ready(0);
    return slot;
  };
  const slots = new ExecutorSlots(3, makeSlot, countMax);
  slots.startAnother();
  slots.startAnother();
  return { slots, lowered };
}

/** Runs a job that exceeds the limits on both CPU time and elapsed time. */
function runSlow(slots: ExecutorSlots, slot: ExecutorSlot, kind: Job["kind"], job = {}): void {
  slot.begin([{ jobId: 1, job: { kind, job } as Job, runMsMax: 1 }], "long", 0);
  slots.onCpuUsed(slot, 5_000);
  for (let count = 0; count < 600; count++) slots.look();
  slot.finishJob(1);
}

const namesOf = (slots: readonly ExecutorSlot[]): string[] => slots.map(({ name }) => name);

Deno.test("a demoted executor keeps its priority while it holds a write lock", () => {
  const { slots, lowered } = start(2);
  const slot = slots.all[0]!;
  runSlow(slots, slot, "writer");
  slot.transactions.add(new Database(1, "shop", 4_096, true));
  runSlow(slots, slot, "query");
  deepStrictEqual([slot.isSlow, lowered], [true, []]);
  slot.transactions.clear();
  runSlow(slots, slot, "query");
  deepStrictEqual(lowered, ["executor-1"]);
});

Deno.test("slow queries prefer low-priority executors, and slow writes use them only as a last resort", () => {
  const { slots } = start(Infinity);
  runSlow(slots, slots.all[0]!, "writer");
  runSlow(slots, slots.all[1]!, "query");
  deepStrictEqual(namesOf(slots.forLong("query")), ["executor-2", "executor-1", "executor-3"]);
  deepStrictEqual(namesOf(slots.forLong("write")), ["executor-1", "executor-3"]);
  for (const at of [0, 2]) runSlow(slots, slots.all[at]!, "query");
  slots.isStartPaused = true;
  deepStrictEqual(namesOf(slots.forLong("write")), namesOf(slots.all));
  const { slots: few } = start(2);
  runSlow(few, few.all[0]!, "query");
  deepStrictEqual(namesOf(few.forLong("write")), ["executor-1"]);
});

Deno.test("a demoted executor keeps its priority while it runs a rehearsal", () => {
  const { slots, lowered } = start(2);
  const slot = slots.all[0]!;
  runSlow(slots, slot, "query", { rehearsal: {} });
  deepStrictEqual([slot.isSlow, lowered], [true, []]);
  runSlow(slots, slot, "query");
  deepStrictEqual(lowered, [slot.name]);
});
