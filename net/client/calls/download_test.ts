import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { downloadStream } from "./bounded_body.ts";

async function startDownload() {
  const runtime = new ManualRuntime();
  const controller = new AbortController();
  const { readable, writable } = new TransformStream<Uint8Array>();
  const body = writable.getWriter();
  const reader = downloadStream(() => Promise.resolve(new Response(readable)), {
    signal: controller.signal,
    idleMs: 1_000,
    startTimer: (ms, callback) => runtime.startTimer(ms, callback),
  }).getReader();
  void body.write(Uint8Array.of(1));
  deepStrictEqual((await reader.read()).value, Uint8Array.of(1));
  return { runtime, controller, body, reader };
}

Deno.test("a download that is cut, stalls or is aborted fails instead of ending", async () => {
  for (const code of ["network_error", "timeout", "cancelled"]) {
    const { runtime, controller, body, reader } = await startDownload();
    const failed = rejects(reader.read(), { code });
    await setImmediate();
    if (code === "network_error") await body.abort(new Error("reset"));
    else if (code === "timeout") runtime.advance(1_000);
    else controller.abort();
    await failed;
    await rejects(body.closed, "the response is released");
  }
});

Deno.test("a download does not time out while its own reader pauses", async () => {
  const { runtime, body, reader } = await startDownload();
  runtime.advance(5_000);
  await body.close();
  equal((await reader.read()).done, true);
  equal(runtime.timerCount, 0);
});
