import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { idle } from "../../../tests/support/call_script.ts";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { readAheadIfSlow, readingAhead } from "./read_ahead.ts";

/** Returns a reader that buffers five bytes. Its source yields one byte at a time, and then ends or fails. */
function open(length: number, failure?: Error) {
  const source = { count: 0 };
  function* chunks() {
    while (source.count < length) yield Uint8Array.of(++source.count);
    if (failure !== undefined) throw failure;
  }
  const reader = readingAhead(ReadableStream.from(chunks()).getReader(), 5);
  return { source, reader, next: async () => (await reader.read()).value?.[0], runtime: new ManualRuntime() };
}

Deno.test("a stream reads ahead only while a request is slow, and only up to its limit", async () => {
  const { source, reader, next, runtime } = open(100);
  const countAfter = async (waitMs: number): Promise<number> => {
    const stop = readAheadIfSlow(runtime);
    runtime.advance(waitMs);
    await idle();
    stop?.();
    return source.count;
  };
  await next();
  deepStrictEqual([await countAfter(49), await countAfter(50), await countAfter(50)], [1, 7, 7]);
  for (let n = 2; n <= 8; n++) equal(await next(), n);
  await idle();
  deepStrictEqual([source.count, await countAfter(50)], [8, 14]);
  await reader.cancel();
});

Deno.test("a stream that reads ahead reports an error after its data, and is forgotten when it ends", async () => {
  const { next, runtime } = open(3, new Error("cut"));
  await next();
  const stop = readAheadIfSlow(runtime)!;
  runtime.advance(50);
  await idle();
  stop();
  equal(readAheadIfSlow(runtime), undefined);
  deepStrictEqual([await next(), await next()], [2, 3]);
  await rejects(next(), /cut/);

  const canceled = open(3);
  await canceled.next();
  equal(readAheadIfSlow(Object.assign(new ManualRuntime(), { isolatesRequests: true })), undefined);
  await canceled.reader.cancel();
  equal(readAheadIfSlow(runtime), undefined);
});
