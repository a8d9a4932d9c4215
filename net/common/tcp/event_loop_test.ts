import { strictEqual } from "node:assert/strict";
import { DENO_LOOP, pollerOf } from "./event_loop.ts";

Deno.test("a poll completes a ready read, even while immediates keep the event loop busy", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  using client = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
  using server = await listener.accept();
  let [isBusy, readCount] = [true, 0];
  const busy = (async () => {
    while (isBusy) await DENO_LOOP.endOfTurn();
  })();
  try {
    for (let sentCount = 1; sentCount <= 50; sentCount++) {
      const read = server.read(new Uint8Array(1)).then(() => readCount++);
      await client.write(new Uint8Array(1));
      await DENO_LOOP.poll();
      await DENO_LOOP.poll();
      strictEqual(readCount, sentCount);
      await read;
    }
  } finally {
    isBusy = false;
    await busy;
  }
});

Deno.test("polls rarely try a connection that keeps failing, and use it again once it works", async () => {
  let [nowMs, attemptCount, isDropped] = [0, 0, true];
  const poll = pollerOf(() => {
    attemptCount++;
    return isDropped ? Promise.reject(new Error("timed out")) : Promise.resolve();
  }, () => nowMs);
  const attemptsOf = async (pollCount: number): Promise<number> => {
    attemptCount = 0;
    for (let count = 0; count < pollCount; count++) await poll();
    nowMs += 5_000;
    return attemptCount;
  };
  strictEqual(await attemptsOf(20), 10);
  strictEqual(await attemptsOf(20), 1);
  isDropped = false;
  strictEqual(await attemptsOf(20), 20);
  isDropped = true;
  strictEqual(await attemptsOf(20), 10);
});
