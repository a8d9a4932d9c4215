import { deepEqual, equal } from "node:assert/strict";
import { TestAuthority } from "../../../tests/support/certificates.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { Acceptor, type ServedConnection } from "./acceptor.ts";
import type { ByteStream } from "./byte_stream.ts";
import { listen } from "./listen.ts";
import { ServerTls } from "./server_tls.ts";
import { watchIo } from "../../../tests/support/real_io.ts";
import { advanceUntil } from "../../../tests/support/waits.ts";

/** Returns a connection that responds with one word and closes. */
function saying(word: string, stream: ByteStream): ServedConnection {
  const run = async (): Promise<void> => {
    await stream.read(new Uint8Array(1));
    await stream.write(new TextEncoder().encode(word));
    stream.close();
  };
  const ignore = (): void => {};
  return { run, drain: ignore, close: ignore, expire: ignore, isEvictable: true };
}

async function withPort(
  allowsClear: boolean,
  run: (port: number, authority: string, clock: ManualClock) => Promise<void>,
): Promise<void> {
  using authority = await TestAuthority.create();
  watchIo();
  const clock = new ManualClock();
  const files = await authority.sign("node-1");
  const listener = listen("127.0.0.1", 0, "--http");
  const acceptor = new Acceptor({
    listener,
    clock,
    connectionCountMax: 10,
    tls: { server: new ServerTls({ files, clock, events: { event: () => {} } }), allowsClear },
    alpn: "h2",
    open: (stream) => saying("served", stream),
    rejectUnencrypted: (stream) => saying("refused", stream),
    onAcceptFailed: () => {},
  });
  try {
    await run(listener.addr.port, authority.text, clock);
  } finally {
    await acceptor.stop(0);
  }
}

async function ask(client: Deno.Conn): Promise<string> {
  await client.write(new TextEncoder().encode("?"));
  const bytes = new Uint8Array(100);
  const count = await client.read(bytes) ?? 0;
  client.close();
  return new TextDecoder().decode(bytes.subarray(0, count));
}

for (const [allowsClear, inClear] of [[false, "refused"], [true, "served"]] as const) {
  Deno.test(`an unencrypted client on a TLS port is ${inClear} when allowsClear is ${allowsClear}`, () =>
    withPort(allowsClear, async (port, authority) => {
      const hostname = "127.0.0.1";
      const responses = [
        await ask(await Deno.connectTls({ hostname, port, caCerts: [authority] })),
        await ask(await Deno.connect({ hostname, port })),
      ];
      deepEqual(responses, ["served", inClear]);
    }));
}

Deno.test("a TLS port closes a connection whose handshake stalls", () =>
  withPort(false, async (port, _, clock) => {
    const client = await Deno.connect({ hostname: "127.0.0.1", port });
    // Send only the start of a handshake.
    await client.write(Uint8Array.of(22, 3, 1));
    const end = client.read(new Uint8Array(1)).catch(() => null);
    let hasEnded = false;
    void end.then(() => hasEnded = true);
    await advanceUntil(clock, 5_000, () => hasEnded, "the connection to close");
    equal(await end, null);
    client.close();
  }));

Deno.test("a TLS port negotiates its protocol with ALPN", () =>
  withPort(false, async (port, authority) => {
    const options = { hostname: "127.0.0.1", port, caCerts: [authority] };
    const client = await Deno.connectTls({ ...options, alpnProtocols: ["h2"] });
    equal((await client.handshake()).alpnProtocol, "h2");
    equal(await ask(client), "served");
  }));

/** Captures a real TLS ClientHello message. */
async function clientHello(): Promise<Uint8Array> {
  using listener = listen("127.0.0.1", 0, "--http");
  const client = await Deno.connectTls({ hostname: "127.0.0.1", port: listener.addr.port });
  const rejected = client.handshake().catch(() => {});
  const socket = await listener.accept();
  const bytes = new Uint8Array(4_096);
  const count = await socket.read(bytes) ?? 0;
  socket.close();
  await rejected;
  client.close();
  return bytes.slice(0, count);
}

Deno.test("a TLS port keeps serving after abandoned and malformed handshakes", () =>
  withPort(false, async (port, authority) => {
    const hello = await clientHello();
    // A shorter tail would leave the message incomplete, and the server would keep waiting.
    const whole = hello.length;
    for (const [length, tail] of [[1, 0], [100, 0], [100, whole], [whole, 0], [whole, 500]] as const) {
      const client = await Deno.connect({ hostname: "127.0.0.1", port });
      await client.write(Uint8Array.of(...hello.subarray(0, length), ...new Uint8Array(tail).fill(7)));
      // The server responds to a malformed handshake with an alert. Read the alert, because closing with
      // unread data would reset the connection.
      if (tail > 0) await client.read(new Uint8Array(1)).catch(() => {});
      client.close();
    }
    equal(await ask(await Deno.connectTls({ hostname: "127.0.0.1", port, caCerts: [authority] })), "served");
  }));
