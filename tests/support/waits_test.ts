import { deepStrictEqual, equal } from "node:assert/strict";
import { ManualClock } from "./manual_clock.ts";
import { NodeCluster } from "./node_cluster.ts";
import { watchIo } from "./real_io.ts";
import { advanceUntil } from "./waits.ts";

Deno.test("advanceUntil() does not advance the clock while sockets exchange bytes", async () => {
  watchIo();
  const clock = new ManualClock();
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const times: number[] = [];
  const echo = async () => {
    using socket = await listener.accept();
    const byte = new Uint8Array(1);
    while (await socket.read(byte) !== null) await socket.write(byte);
    times.push(clock.nowMs());
  };
  const ask = async () => {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
    for (let count = 0; count < 10; count++) {
      await socket.write(Uint8Array.of(count));
      await socket.read(new Uint8Array(1));
    }
    times.push(clock.nowMs());
    await new Promise<void>((resolve) => clock.after(3_000, resolve));
    socket.close();
  };
  await Promise.all([echo(), ask(), advanceUntil(clock, 1_000, () => times.length === 2, "both ends")]);
  deepStrictEqual(times, [0, 3_000]);
});

Deno.test("NodeCluster does not advance its clock while a real file is read", async () => {
  const cluster = new NodeCluster(1);
  const read = async () => {
    for (let count = 0; count < 10; count++) await Deno.readTextFile(new URL(import.meta.url));
    return cluster.network.clock.nowMs();
  };
  equal(await cluster.finish(read()), 0);
});
