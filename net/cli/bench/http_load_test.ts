import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { answer, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { runLoad } from "./http_load.ts";
import { LatencyHistogram } from "./latency_histogram.ts";
import { RequestTemplate } from "./request_template.ts";
import { ResponseReader } from "./response_reader.ts";

const ONE_CONNECTION = {
  connections: 1,
  request: (_: number, sequence: number) =>
    new RequestTemplate({ path: "/", body: [JSON.stringify({ sequence })] }).next(),
};

Deno.test("LatencyHistogram: quantiles are accurate to 5% and never exceed the maximum", () => {
  const histogram = new LatencyHistogram();
  for (let value = 1; value <= 10_000; value++) histogram.record(value / 100);
  const { count, meanMs, p50Ms, p99Ms, p999Ms } = histogram.summary();
  strictEqual(count, 10_000);
  strictEqual(Math.round(meanMs * 1_000), 50_005);
  for (const [found, exact] of [[p50Ms, 50], [p99Ms, 99], [p999Ms, 99.9]] as const) {
    ok(found >= exact * 0.999 && found <= Math.min(exact * 1.05, 100), `${found} for ${exact}`);
  }
  const none = new LatencyHistogram().summary();
  deepStrictEqual(none, { count: 0, meanMs: 0, p50Ms: 0, p99Ms: 0, p999Ms: 0 });
});

Deno.test("runLoad: times successes, counts failures, keeps the first error and reconnects", async () => {
  await using node = new ScriptedNode(({ json }) =>
    Number(json?.sequence) % 3 === 2
      ? new Response("no space", { status: 503, headers: { connection: "close" } })
      : new Response("x".repeat(400_000))
  );
  // Each request takes one millisecond.
  const clock = { now: () => node.requests.length };
  const result = await runLoad({ ...ONE_CONNECTION, urls: [node.url], clock, warmupMs: 2, durationMs: 6 });
  match(result.firstFailure!, /503: no space/);
  deepStrictEqual([result.requests, result.requestsInAll, result.failures], [4, 6, 2]);
  deepStrictEqual([result.latency.maxMs, result.seconds], [1, 0.006]);
});

Deno.test("runLoad: at a fixed rate, latency includes queueing", async () => {
  await using node = new ScriptedNode(() => answer({}));
  // A request is due every millisecond, but takes ten. The fifth is due at 4 ms and completes at 50 ms.
  const clock = { now: () => 10 * node.requests.length };
  const result = await runLoad({ ...ONE_CONNECTION, urls: [node.url], clock, rate: 1_000, durationMs: 50 });
  deepStrictEqual([result.requests, result.unsent, result.latency.maxMs], [5, 45, 46]);
});

Deno.test("runLoad: a timeout is an unknown outcome, and the connection moves to the next node", async () => {
  const late = Promise.withResolvers<Response>();
  await using hung = new ScriptedNode(() => late.promise);
  await using next = new ScriptedNode(() => failure("no_leader"));
  const errors: unknown[] = [];
  await runLoad({
    ...ONE_CONNECTION,
    urls: [hung.url, next.url],
    clock: { now: () => 10 * hung.requests.length + next.requests.length },
    timeoutMs: 5,
    durationMs: 11,
    onResult: (_, error) => errors.push([error?.code, error?.mayHaveCommitted]),
  });
  late.resolve(answer({}));
  deepStrictEqual(errors, [["network_error", true], ["no_leader", false]]);
});

Deno.test("ResponseReader finds the end of a response wherever it is split", () => {
  for (
    const rest of [
      "Content-Length: 3\r\n\r\nabc",
      "transfer-encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n",
    ]
  ) {
    const bytes = new TextEncoder().encode(`HTTP/1.1 502 Bad Gateway\r\n${rest}`);
    for (let at = 1; at < bytes.length; at++) {
      const reader = new ResponseReader();
      const ends = [reader.read(bytes.subarray(0, at)), reader.read(bytes.subarray(at))];
      deepStrictEqual([ends, reader.status, reader.errorBody], [[false, true], 502, "abc"]);
    }
  }
});
