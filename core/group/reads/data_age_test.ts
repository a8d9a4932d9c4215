import { rejects, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import { DataAge } from "./data_age.ts";

/** A node that catches up with its leader under the test's control. */
class Bench {
  readonly clock = new ManualClock();
  /** The deadline of each probe so far. */
  readonly asked: number[] = [];
  #question = Promise.withResolvers<void>();
  readonly age = new DataAge(this.clock, (deadlineMs) => {
    this.asked.push(deadlineMs);
    return this.#question.promise;
  });

  /** Settles all pending probes. */
  async answer(error?: NodeError): Promise<void> {
    const { resolve, reject } = this.#question;
    this.#question = Promise.withResolvers();
    if (error === undefined) resolve();
    else reject(error);
    await setImmediate();
  }
}

Deno.test("DataAge measures from the start of the last successful probe", async () => {
  const bench = new Bench();
  const { age, clock } = bench;
  age.tick();
  clock.advance(3_000);
  age.tick();
  strictEqual(bench.asked.length, 1, "only one probe runs at a time");
  strictEqual(age.ms, Infinity);
  await bench.answer();
  strictEqual(age.ms, 3_000);
  age.tick();
  await bench.answer(new NodeError("no_quorum", "no majority"));
  clock.advance(100);
  strictEqual(age.ms, 3_100, "a failed probe does not reset the age");
  age.tick();
  strictEqual(bench.asked.length, 2, "probes are rate-limited");
  clock.advance(1_000);
  age.tick();
  await bench.answer();
  strictEqual(age.ms, 0);
});

Deno.test("DataAge.limit() probes if the data may be too old and fails without a prompt response", async () => {
  const bench = new Bench();
  const { age, clock } = bench;
  const first = age.limit(0, 60_000);
  strictEqual(bench.asked[0], 500);
  await bench.answer();
  await first;
  clock.advance(200);
  await age.limit(200, 60_000);
  strictEqual(bench.asked.length, 1, "fresh data needs no probe");
  const rejected = rejects(age.limit(100, 300), {
    code: "too_stale",
    message: /may be 200 ms old, more than the 100 ms allowed/,
  });
  strictEqual(bench.asked[1], 300, "the query's own timeout also applies");
  await bench.answer(new NodeError("no_leader", "no leader"));
  await rejected;
});
