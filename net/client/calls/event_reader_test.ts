import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { readEvents } from "./event_reader.ts";

/** Reads a response that consists of `chunks` and then ends or stays open. */
function reading(chunks: readonly Uint8Array[], ends: boolean, signal?: AbortSignal) {
  const clock = new ManualClock();
  const state = { isCanceled: false };
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (const chunk of chunks) controller.enqueue(chunk);
      if (ends) controller.close();
    },
    cancel: () => void (state.isCanceled = true),
  });
  const startTimer = (ms: number, callback: () => void) => clock.after(ms, callback);
  return { clock, state, events: readEvents(new Response(body), { signal, lengthMax: 100, startTimer }) };
}

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

Deno.test("readEvents() parses the same events wherever the chunks are split", async () => {
  const bytes = bytesOf(
    ":\n\nid: 7\ndata: å€\n\nevent: b\r\ndata:x\r\ndata\r\ndata:  y\r\n\r\nretry: 1\rdata: z\r\rdata: incomplete\n",
  );
  for (let at = 0; at <= bytes.length; at++) {
    assert.deepEqual(await Array.fromAsync(reading([bytes.slice(0, at), bytes.slice(at)], true).events), [
      { type: "message", id: "7", data: "å€" },
      { type: "b", id: undefined, data: "x\n\n y" },
      { type: "message", id: undefined, data: "z" },
    ]);
  }
});

Deno.test("readEvents() throws the error of an error event, and rejects oversized events", async () => {
  const failed = reading(
    [bytesOf('event: error\ndata: {"error":{"code":"stopping","retry":"safe"}}\n\n')],
    false,
  );
  await assert.rejects(failed.events.next(), { code: "stopping", retry: "safe" });
  const large = reading([bytesOf(`data: ${"x".repeat(60)}\n`), bytesOf(`data: ${"x".repeat(60)}`)], false);
  await assert.rejects(large.events.next(), { code: "invalid_answer", message: /larger than 100 bytes/ });
  assert.deepEqual([failed.state.isCanceled, large.state.isCanceled], [true, true]);
});

Deno.test("readEvents() fails if no data arrives, and ends without an error on abort", async () => {
  const quiet = reading([], false);
  const lost = quiet.events.next();
  quiet.clock.advance(8_000);
  await assert.rejects(lost, { code: "network_error" });
  const controller = new AbortController();
  const aborted = reading([], false, controller.signal);
  const end = aborted.events.next();
  controller.abort();
  assert.equal((await end).done, true);
  assert.deepEqual([aborted.state.isCanceled, aborted.clock.nextDueMs()], [true, undefined]);
});
