import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { MemoryPipe } from "../../tests/support/memory_pipe.ts";
import { Abort } from "../base/async/abort.ts";
import { NodeError } from "../base/errors.ts";
import type { CancelSignal } from "../base/ports.ts";
import { Channel } from "./channel.ts";

interface Served {
  run(given: unknown, signal: CancelSignal): unknown;
}

function connect(run: Served["run"]) {
  const [out, back] = MemoryPipe.pair(new ManualClock());
  const seen = { failures: [] as unknown[], closedCount: 0 };
  const shared = {
    endOfTurn: setImmediate,
    onFailure: (error: unknown) => void seen.failures.push(error),
    onClosed: () => void seen.closedCount++,
  };
  new Channel<Served, object>({ ...shared, pipe: back, methods: { run } });
  return { caller: new Channel<object, Served>({ ...shared, pipe: out, methods: {} }), out, back, seen };
}

function untilAborted(signal: CancelSignal): Promise<string> {
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve("aborted")));
}

Deno.test("Channel sends the calls of one turn as one bundle, and starts them in order", async () => {
  const started: unknown[] = [];
  const { caller, out, back } = connect((given) => started.push(given));
  const first = caller.call("run", "a");
  await Promise.resolve();
  caller.notify("run", "b");
  deepStrictEqual(await Promise.all([first, caller.call("run", "c")]), [1, 3]);
  deepStrictEqual([started, out.sentCount, back.sentCount], [["a", "b", "c"], 1, 1]);
  await caller.call("run", "d");
  strictEqual(out.sentCount, 2);
});

Deno.test("Channel responds to each call of a bundle separately", async () => {
  const slow = Promise.withResolvers<string>();
  const { caller } = connect((given) => given === "slow" ? slow.promise : given);
  const waiting = caller.call("run", "slow");
  strictEqual(await caller.call("run", "fast"), "fast");
  slow.resolve("late");
  strictEqual(await waiting, "late");
});

Deno.test("Channel aborts only the call whose signal was aborted", async () => {
  const signals: CancelSignal[] = [];
  const { caller, out } = connect((given, signal) => {
    signals.push(signal);
    return given ?? untilAborted(signal);
  });
  const [early, late, unused] = [new Abort(), new Abort(), new Abort()];
  early.abort();
  strictEqual(await caller.call("run", null, early), "aborted");
  const [first, second] = [caller.call("run", null, late), caller.call("run", null, new Abort())];
  await caller.call("run", "done", unused);
  late.abort();
  strictEqual(await first, "aborted");
  deepStrictEqual(signals.map(({ aborted }) => aborted), [true, true, false, false]);
  const { sentCount } = out;
  unused.abort();
  await new Promise((resolve) => setImmediate(resolve));
  strictEqual(out.sentCount, sentCount);
  out.close();
  await rejects(second, { code: "cancelled" });
});

Deno.test("Channel passes on a NodeError, and hides any other exception", async () => {
  const bug = new TypeError("secret");
  const details = { statement_index: 2, limit: { name: "result_bytes", value: 7 } };
  const { caller, seen } = connect((given) => {
    if (given === "bug") throw bug;
    return given === "fine" ? given : Promise.reject(new NodeError("sql_error", "no such table", details));
  });
  await Promise.all([
    rejects(caller.call("run", "sql"), {
      name: "NodeError",
      code: "sql_error",
      message: "no such table",
      details,
    }),
    rejects(caller.call("run", "bug"), { code: "internal", message: /^(?!.*secret)/ }),
    caller.call("run", "fine"),
  ]);
  deepStrictEqual(seen.failures, [bug]);
});

Deno.test("a closed Channel fails its calls, aborts its methods and sends nothing", async () => {
  const started = Promise.withResolvers<CancelSignal>();
  const { caller, out, back, seen } = connect((_, signal) => {
    started.resolve(signal);
    return untilAborted(signal);
  });
  const running = caller.call("run", null);
  const signal = await started.promise;
  const unsent = caller.call("run", null);
  back.close();
  const calls = [running, unsent, caller.call("run", null)];
  await Promise.all(calls.map((call) => rejects(call, { code: "cancelled" })));
  await new Promise((resolve) => setImmediate(resolve));
  deepStrictEqual([signal.aborted, seen.closedCount, out.sentCount, back.sentCount], [true, 2, 1, 0]);
});

Deno.test("Channel distinguishes a null result from an undefined one", async () => {
  const { caller } = connect((given) => given === "null" ? null : undefined);
  deepStrictEqual([await caller.call("run", "null"), await caller.call("run", "none")], [null, undefined]);
});

Deno.test("Channel carries every parameter, name and error text that a client can choose", async () => {
  const text = '\ud800 \u0000 "\\ {"":["b",9]} \u{1f600}';
  const values = [null, true, -0, NaN, -Infinity, -(2n ** 63n), text, { real: -0 }, new Uint8Array(70_000)];
  const names = ["", "__proto__", "parameters", "toJSON", "constructor", "length", text];
  const statements = [
    { sql: text, parameters: values },
    ...values.map((value) => ({
      sql: "",
      parameters: Object.fromEntries(names.map((name) => [name, value])),
    })),
  ];
  const details = { field: text, thrown: { data_json: '{"": 1, "parameters": null}' } };
  const { caller, seen } = connect((given) =>
    given ?? Promise.reject(new NodeError("sql_error", text, details))
  );
  deepStrictEqual(await caller.call("run", { statements }), { statements });
  await rejects(caller.call("run", null), { message: text, details });
  deepStrictEqual(seen.failures, []);
});
