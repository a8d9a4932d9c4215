import assert from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { Probes } from "./probe.ts";

Deno.test("a probe never follows a redirect", () => {
  const runtime = new ManualRuntime();
  const requests: unknown[] = [];
  runtime.fetch = (url, init) => {
    requests.push([url, init?.redirect]);
    return Promise.resolve(new Response());
  };
  const stop = new Probes(runtime).watch({ url: "http://a", isReplaced: undefined, onDead: () => {} });
  runtime.advance(1_000);
  stop();
  assert.deepEqual(requests, [["http://a/livez", "manual"]]);
});
