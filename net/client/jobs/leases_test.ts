import assert from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { Job, type JobCalls } from "./job.ts";
import { Leases } from "./leases.ts";

const LEASE_MS = 900;

/** Creates `Leases` whose renewal calls are resolved by the test. */
function bench() {
  const runtime = new ManualRuntime();
  const calls: PromiseWithResolvers<unknown>[] = [];
  const node: JobCalls = {
    database: "main",
    call: () => {
      const answer = Promise.withResolvers<unknown>();
      calls.push(answer);
      return answer.promise;
    },
    take: () => assert.fail("Unexpected call to take()"),
    doneWith: () => assert.fail("Unexpected call to doneWith()"),
  };
  const leases = new Leases(node, runtime, LEASE_MS);
  const job = (id: number) => new Job({ id, lease: 1, name: "mail", data: null, attempt: 1 }, node);
  const answer = async (lost: number[] | Error) => {
    if (lost instanceof Error) calls.shift()!.reject(lost);
    else calls.shift()!.resolve({ lost });
    await new Promise((resolve) => setTimeout(resolve, 0));
  };
  return { runtime, calls, leases, job, answer };
}

Deno.test("only one renewal runs at a time, even if jobs change while it is in flight", async () => {
  const { runtime, calls, leases, job, answer } = bench();
  const first = job(1);
  leases.add(first, runtime.nowMs());
  runtime.advance(300);
  leases.remove(first);
  leases.add(job(2), runtime.nowMs());
  await answer([]);
  assert.equal(runtime.timerCount, 1);
  runtime.advance(300);
  assert.equal(calls.length, 1);
});

Deno.test("a job is lost when the node reports it or when renewals fail for a whole lease", async () => {
  const { runtime, leases, job, answer } = bench();
  const [first, second] = [job(1), job(2)];
  for (const each of [first, second]) leases.add(each, runtime.nowMs());
  runtime.advance(300);
  await answer([1]);
  assert.deepEqual([first.signal.aborted, second.signal.aborted], [true, false]);
  leases.remove(first);
  for (let i = 0; i < 3; i++) {
    assert.equal(second.signal.aborted, false);
    runtime.advance(300);
    await answer(new Error("no leader"));
  }
  assert.equal(second.signal.aborted, true);
});
