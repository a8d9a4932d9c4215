import assert from "node:assert/strict";
import { idle } from "../../../tests/support/call_script.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { Client } from "../client.ts";
import { Probes } from "./probe.ts";
import type { Fetch } from "./runtime.ts";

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

Deno.test("a transaction with a long timeout abandons an unresponsive node, and is rerun", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ runtime }) => {
    let isPaused = false;
    let runCount = 0;
    const fetch: Fetch = (url, init) =>
      !isPaused ? runtime.fetch(url, init) : new Promise((_, reject) => {
        init.signal!.addEventListener("abort", () => {
          if (url.endsWith("/pipeline")) isPaused = false;
          reject(init.signal!.reason);
        });
      });
    const db = new Client("http://127.0.0.1:8001", {}, { ...runtime, fetch }).database("main");
    await db.transaction(async (tx) => {
      await tx.query("SELECT * FROM t");
      isPaused = ++runCount === 1;
      await tx.execute("INSERT INTO t VALUES (1)");
    }, { timeoutMs: 600_000 });
    assert.equal(runCount, 2);
  }));
