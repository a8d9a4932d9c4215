import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import { ReadGate } from "./read_gate.ts";

class Bench {
  readonly clock = new ManualClock();
  readonly driver = { leader: 1, schedule: () => {} };
  leasedIndex: number | undefined;
  readonly asked: number[] = [];
  readonly gate = new ReadGate({
    clock: this.clock,
    endOfTurn: queueMicrotask,
    driver: this.driver,
    raft: {
      isLeaseRenewalDue: false,
      readNow: () => this.leasedIndex,
      readIndex: (context) => void this.asked.push(context),
    },
  }, 100);

  after(milliseconds: number): void {
    this.clock.advance(milliseconds);
    this.gate.tick();
  }
}

const turn = (): Promise<void> => new Promise((resolve) => queueMicrotask(() => queueMicrotask(resolve)));

Deno.test("ReadGate shares a round among reads of the same turn but not with later reads", async () => {
  const bench = new Bench();
  const first = [bench.gate.confirm(1_000), bench.gate.confirm(1_000)];
  await turn();
  const later = bench.gate.confirm(1_000);
  await turn();
  deepStrictEqual(bench.asked, [100, 101]);
  bench.gate.onReadState({ context: 100, index: 7, rejected: false });
  deepStrictEqual(await Promise.all(first), [7, 7]);
  bench.gate.onReadState({ context: 101, index: 9, rejected: false });
  strictEqual(await later, 9);
});

Deno.test("ReadGate starts a round immediately only while reads arrive one at a time", async () => {
  const { gate, asked } = new Bench();
  const immediate = [];
  for (const count of [1, 1, 3, 1, 1]) {
    const reads = Array.from({ length: count }, () => gate.confirm(1_000));
    immediate.push(asked.length);
    await turn();
    for (const context of asked.splice(0)) gate.onReadState({ context, index: 7, rejected: false });
    await Promise.all(reads);
  }
  deepStrictEqual(immediate, [0, 1, 1, 0, 1]);
});

Deno.test("ReadGate serves a read under a lease without a round", async () => {
  const bench = new Bench();
  bench.leasedIndex = 12;
  strictEqual(await bench.gate.confirm(1_000), 12);
  bench.leasedIndex = undefined;
  const read = bench.gate.confirm(1_000);
  await turn();
  deepStrictEqual(bench.asked, [100]);
  bench.gate.onReadState({ context: 100, index: 13, rejected: false });
  strictEqual(await read, 13);
});

Deno.test("ReadGate retries a rejected or lost round under a fresh number and ignores late responses", async () => {
  const bench = new Bench();
  const read = bench.gate.confirm(5_000);
  await turn();
  bench.gate.onReadState({ context: 100, index: 0, rejected: true });
  bench.after(30);
  deepStrictEqual(bench.asked, [100, 101]);
  bench.after(600);
  bench.after(30);
  deepStrictEqual(bench.asked, [100, 101, 102]);
  bench.gate.onReadState({ context: 101, index: 3, rejected: false });
  bench.gate.onReadState({ context: 102, index: 8, rejected: false });
  strictEqual(await read, 8);
});

Deno.test("ReadGate extends the round timeout on a slow network", async () => {
  const bench = new Bench();
  const read = bench.gate.confirm(10_000);
  await turn();
  bench.after(500);
  bench.after(25);
  // Responses take 700 ms, so the first round times out. The second succeeds only if the timeout has grown.
  bench.gate.onReadState({ context: 100, index: 3, rejected: false });
  bench.after(700);
  deepStrictEqual(bench.asked, [100, 101]);
  bench.gate.onReadState({ context: 101, index: 8, rejected: false });
  strictEqual(await read, 8);
});

Deno.test("ReadGate distinguishes a missing leader from a missing quorum on timeout", async () => {
  const bench = new Bench();
  const read = bench.gate.confirm(100);
  await turn();
  bench.after(510);
  await rejects(read, { code: "no_quorum" });
  bench.driver.leader = 0;
  const other = bench.gate.confirm(bench.clock.nowMs() + 100);
  bench.after(110);
  await rejects(other, { code: "no_leader" });
});

Deno.test("ReadGate times out one read without affecting the others in its round", async () => {
  const bench = new Bench();
  const short = bench.gate.confirm(50);
  const long = bench.gate.confirm(1_000);
  await turn();
  bench.after(60);
  await rejects(short, { code: "no_quorum" });
  strictEqual(bench.gate.waitingCount, 1);
  bench.gate.onReadState({ context: 100, index: 7, rejected: false });
  strictEqual(await long, 7);
  strictEqual(bench.gate.waitingCount, 0);
});

Deno.test("ReadGate.rejectAll() rejects both current and later reads", async () => {
  const bench = new Bench();
  const waiting = bench.gate.confirm(1_000);
  bench.gate.rejectAll(new NodeError("stopping", "bye"));
  await rejects(waiting, { code: "stopping" });
  await rejects(bench.gate.confirm(1_000), { code: "stopping" });
});
