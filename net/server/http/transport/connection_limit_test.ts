import assert from "node:assert/strict";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { HttpMetrics } from "../metrics.ts";
import { HttpServer } from "./server.ts";

Deno.test("every connection in a burst over the per-address limit gets an error that names it", async () => {
  const server = new HttpServer({
    hostname: "127.0.0.1",
    port: 0,
    clock: new ManualClock(),
    metrics: new HttpMetrics(),
    limits: { connectionCountMax: 4 },
    handler: (request) => {
      request.admit?.();
      return Promise.resolve({ status: 204, headers: [], body: [] });
    },
  });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => server.stop(0));
  const connect = async () => stack.use(await Deno.connect({ hostname: "127.0.0.1", port: server.port }));
  for (let count = 0; count < 3; count++) {
    const socket = await connect();
    await socket.write(new TextEncoder().encode("GET / HTTP/1.1\r\nhost: a\r\n\r\n"));
    await socket.read(new Uint8Array(1_024));
  }
  for (const { readable } of await Promise.all(Array.from({ length: 120 }, connect))) {
    assert.match(await new Response(readable).text(), /limit is 3 per client address, out of 4/);
  }
});
