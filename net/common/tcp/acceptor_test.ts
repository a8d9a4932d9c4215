import { fail, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { freePorts } from "../../../tests/support/free_ports.ts";
import { until } from "../../../tests/support/http_fixture.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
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
