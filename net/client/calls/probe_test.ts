import assert from "node:assert/strict";
import { idle } from "../../../tests/support/call_script.ts";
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

Deno.test("a call that outlasts pauses still abandons a leader that was replaced", async () => {
  const runtime = new ManualRuntime();
  runtime.fetch = () => new Promise(() => {});
  let deadCount = 0;
  const isReplaced = () => Promise.resolve(true);
  new Probes(runtime).watch({ url: "http://a", isReplaced, onDead: () => deadCount++, outlastsPauses: true });
  runtime.advance(1_000);
  runtime.advance(250);
  await idle();
  assert.equal(deadCount, 1);
});
