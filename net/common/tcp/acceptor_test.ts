import { deepStrictEqual, fail, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { freePorts } from "../../../tests/support/free_ports.ts";
import { until } from "../../../tests/support/waits.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { queueResetConnections } from "../../../tests/support/reset_connections.ts";
import { Acceptor } from "./acceptor.ts";

Deno.test("Acceptor checks deadlines only while it has connections", async () => {
  const clock = new ManualClock();
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  let checks = 0;
  const acceptor = new Acceptor({
    listener,
    clock,
    connectionCountMax: 4,
    onAcceptFailed: () => {},
    open: (stream) => {
      const close = (): void => stream.close();
      const run = (): Promise<void> => stream.read(new Uint8Array(1)).then(close);
      return { run, close, drain: close, expire: () => checks++, isEvictable: false };
    },
  });
  // The second round shows that the timer starts again.
  for (let round = 0; round < 2; round++) {
    strictEqual(clock.nextDueMs(), undefined);
    const client = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
    await until(() => acceptor.connectionCount === 1, "the connection to be accepted");
    checks = 0;
    clock.advance(1_000);
    ok(checks >= 4, `${checks} checks`);
    notStrictEqual(clock.nextDueMs(), undefined);
    client.close();
    await until(() => acceptor.connectionCount === 0, "the connection to close");
    clock.advance(250);
  }
  await acceptor.stop(0);
});

Deno.test("Acceptor.closeListener() resolves only when the port is free", async () => {
  const address = { hostname: "127.0.0.1", port: freePorts(1) };
  const acceptor = new Acceptor({
    listener: Deno.listen(address),
    clock: new ManualClock(),
    connectionCountMax: 4,
    onAcceptFailed: () => fail("accept failed"),
    open: () => fail("no client connects"),
  });
  await acceptor.closeListener();
  Deno.listen(address).close();
});

Deno.test("Acceptor does not pause after a connection that was reset or could not be served", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const failures: unknown[] = [];
  const failure = new Error("scripted failure");
  let isFirst = true;
  // The clock never advances, so a pause would never end.
  const acceptor = new Acceptor({
    listener,
    clock: new ManualClock(),
    connectionCountMax: 16,
    onAcceptFailed: (error) => failures.push(error),
    open: (stream) => {
      if (isFirst) {
        isFirst = false;
        throw failure;
      }
      const run = (): Promise<void> =>
        stream.write(Uint8Array.of(1)).catch(() => {}).then(() => stream.close());
      return { run, close: () => {}, drain: () => {}, expire: () => {}, isEvictable: false };
    },
  });
  const firstRead = async (): Promise<number | null> => {
    using client = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
    return await client.read(new Uint8Array(1));
  };
  strictEqual(await firstRead(), null);
  queueResetConnections(listener.addr.port, 5);
  strictEqual(await firstRead(), 1);
  deepStrictEqual(failures, [failure]);
  await acceptor.closeListener();
  await acceptor.untilEmpty();
});
