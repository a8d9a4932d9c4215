import { strictEqual } from "node:assert/strict";
import { DENO_LOOP } from "./event_loop.ts";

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
