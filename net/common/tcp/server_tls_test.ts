/** Tests server-side TLS over loopback, using Deno's TLS client and a manual clock. */
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { type CertificateFiles, TestAuthority } from "../../../tests/support/certificates.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { BegunStream, type ByteStream, writeAll } from "./byte_stream.ts";
import { listen } from "./listen.ts";
import { type MessageReader, MessageStream } from "./message_stream.ts";
import { ServerTls } from "./server_tls.ts";
import { until } from "../../../tests/support/waits.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";

interface Event {
  readonly name: string;
  readonly error?: unknown;
}

class TlsFixture implements Disposable {
  readonly clock = new ManualClock();
  readonly events: Event[] = [];
  readonly tls: ServerTls;
  readonly #listener = listen("127.0.0.1", 0, "--http");

  constructor(files: CertificateFiles, authority?: string) {
    const { clock, events } = this;
    const event = (name: string, fields: Readonly<Record<string, unknown>>) =>
      events.push({ name, ...fields });
    this.tls = new ServerTls({ files: { ...files, authority }, clock, events: { event } });
  }

  accept(): Promise<Deno.TcpConn> {
    return this.#listener.accept();
  }

  connect(options: Partial<Deno.ConnectTlsOptions> = {}): Promise<Deno.TlsConn> {
    return Deno.connectTls({ hostname: "127.0.0.1", port: this.#listener.addr.port, ...options });
  }

  connectInClear(): Promise<Deno.TcpConn> {
    return Deno.connect({ hostname: "127.0.0.1", port: this.#listener.addr.port });
  }

  /** Returns both ends of a connection after the handshake. */
  async pair(
    options: Partial<Deno.ConnectTlsOptions>,
    asksClient = false,
  ): Promise<[ByteStream, Deno.TlsConn]> {
    const client = await this.connect(options);
    const accepted = this.accept().then((socket) => this.tls.accept(socket, { asksClient }));
    const [server] = await Promise.all([accepted, client.handshake()]);
    return [server, client];
  }

  [Symbol.dispose](): void {
    this.#listener.close();
  }
}

async function readAll(from: Pick<ByteStream, "read">, count: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(count);
  for (let at = 0; at < count;) {
    const more = await from.read(bytes.subarray(at));
    if (more === null) return bytes.subarray(0, at);
    at += more;
  }
  return bytes;
}

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const bytesOf = (words: string) => new TextEncoder().encode(words);

Deno.test("ServerTls transfers megabytes in both directions concurrently, and both ends see the close", async () => {
  using authority = await TestAuthority.create();
  using fixture = new TlsFixture(await authority.sign("node-1"));
  const [server, client] = await fixture.pair({ caCerts: [authority.text] });
  const big = new Uint8Array(3_000_001).map((_, at) => at * 31 >> 3);
  const [up, down] = await Promise.all([
    readAll(server, big.length),
    readAll(client, big.length),
    writeAll(server, big),
    writeAll(client, big),
  ]);
  deepEqual(up, big);
  deepEqual(down, big);
  server.close();
  equal(await client.read(new Uint8Array(1)), null);
  client.close();
  equal(await server.read(new Uint8Array(1)), null);
});

Deno.test("ServerTls applies backpressure when the client does not read", async () => {
  using authority = await TestAuthority.create();
  using fixture = new TlsFixture(await authority.sign("node-1"));
  const [server, client] = await fixture.pair({ caCerts: [authority.text] });
  const part = new Uint8Array(64 * 1024);
  let written = 0;
  const writing = (async () => {
    // This limit is larger than any operating system's buffer for a loopback connection.
    while (written < 64 * 1024 * 1024) written += await server.write(part);
  })();
  let [before, stillTurns] = [-1, 0];
  await until(() => {
    stillTurns = written > 0 && written === before ? stillTurns + 1 : 0;
    before = written;
    return stillTurns >= 50;
  }, "the writer to pause");
  ok(written < 64 * 1024 * 1024, "the writer is blocked");
  server.close();
  await rejects(writing);
  client.close();
});

/** Splits the input into four-letter messages. */
class WordReader implements MessageReader<string> {
  rest = new Uint8Array();

  push(chunk: Uint8Array, end: number): void {
    this.rest = Uint8Array.of(...this.rest, ...chunk.subarray(0, end));
  }

  next(): string | undefined {
    if (this.rest.length < 4) return undefined;
    const word = text(this.rest.subarray(0, 4));
    this.rest = this.rest.slice(4);
    return word;
  }

  get isMidMessage(): boolean {
    return this.rest.length > 0;
  }
}

Deno.test("an unencrypted MessageStream can be upgraded to TLS", async () => {
  using authority = await TestAuthority.create();
  using fixture = new TlsFixture(await authority.sign("node-1"));
  const inClear = await fixture.connectInClear();
  await writeAll(inClear, bytesOf("tls?"));
  const client = await Deno.startTls(inClear, { hostname: "127.0.0.1", caCerts: [authority.text] });
  const handshake = client.handshake();
  // The client starts the handshake without waiting for a response. The server therefore receives the last
  // unencrypted message and the first handshake bytes together.
  const socket = await fixture.accept();
  const begun = new BegunStream(await readAll(socket, 11), socket);
  const reader = new WordReader();
  const limits = { readMsMax: 1_000, writeMsMax: 1_000 };
  const stream = new MessageStream(begun, limits, new SharedBudget({ bytesMax: 100_000 }), reader);
  equal(await stream.next(), "tls?");
  equal(reader.rest.length, 7);
  await Promise.all([stream.startTls(fixture.tls, reader.rest), handshake]);
  reader.rest = new Uint8Array();
  await writeAll(client, bytesOf("safe"));
  equal(await stream.next(), "safe");
  client.close();
  stream.close();
});

Deno.test("ServerTls reloads changed files and keeps the old credentials while the new ones are unusable", async () => {
  using authority = await TestAuthority.create();
  using other = await TestAuthority.create();
  const files = await authority.sign("node-1");
  using fixture = new TlsFixture(files);
  const [oldServer, oldClient] = await fixture.pair({ caCerts: [authority.text] });

  const next = await other.sign("renamed");
  Deno.copyFileSync(next.certificate, files.certificate);
  fixture.clock.advance(1_000);
  const [kept, keptClient] = await fixture.pair({ caCerts: [authority.text] });
  match(
    `${fixture.events[0]?.error}`,
    /Cannot use .*-key\.pem for --tls-key: it does not match the certificate/,
  );

  Deno.copyFileSync(next.key, files.key);
  fixture.clock.advance(1_000);
  const [server, client] = await fixture.pair({ caCerts: [other.text] });
  deepEqual(fixture.events.map(({ name }) => name), ["certificate_unusable", "certificate_changed"]);

  await writeAll(oldClient, bytesOf("still here"));
  equal(text(await readAll(oldServer, 10)), "still here");
  for (const end of [oldServer, kept, server, oldClient, keptClient, client]) end.close();
});

Deno.test("ServerTls accepts only client certificates signed by its CA when they are required", async () => {
  using authority = await TestAuthority.create();
  using other = await TestAuthority.create();
  using fixture = new TlsFixture(await authority.sign("node-1"), authority.file);
  const shows = async ({ certificate, key }: CertificateFiles) => ({
    caCerts: [authority.text],
    cert: await Deno.readTextFile(certificate),
    key: await Deno.readTextFile(key),
  });
  const [server, client] = await fixture.pair(await shows(await authority.sign("alice", "client")), true);
  await writeAll(client, bytesOf("alice"));
  equal(text(await readAll(server, 5)), "alice");
  server.close();
  client.close();
  for (
    const rejected of [{ caCerts: [authority.text] }, await shows(await other.sign("mallory", "client"))]
  ) {
    const stranger = await fixture.connect(rejected);
    const accepted = fixture.accept().then((socket) => fixture.tls.accept(socket, { asksClient: true }));
    await Promise.all([rejects(accepted), stranger.handshake().catch(() => {})]);
    // With TLS 1.3, the client learns of the rejection only after finishing its side of the handshake.
    await rejects(async () => ok(await stranger.read(new Uint8Array(1)) !== null));
    stranger.close();
  }
});

Deno.test("a client certificate is not accepted as a server certificate", async () => {
  using authority = await TestAuthority.create();
  using fixture = new TlsFixture(await authority.sign("mallory", "client"));
  await rejects(fixture.pair({ caCerts: [authority.text] }), /certificate/);
});

Deno.test("ServerTls reports unusable files at startup and warns daily before a certificate expires", async () => {
  using authority = await TestAuthority.create();
  const files = await authority.sign("node-1");
  throws(
    () => new TlsFixture({ ...files, certificate: "none.pem" }),
    /Cannot use none\.pem for --tls-cert: .*`walraft certs` creates/,
  );
  throws(() => new TlsFixture({ ...files, key: files.certificate }), /for --tls-key: /);
  using fixture = new TlsFixture(files);
  const { clock, events } = fixture;
  clock.advance(Date.now() - clock.wallMs() + 61 * 86_400_000);
  const [server, client] = await fixture.pair({ caCerts: [authority.text] });
  deepEqual(events.map(({ name }) => name), ["certificate_expires"]);
  for (const ms of [3_600_000, 86_400_000]) {
    clock.advance(ms);
    fixture.tls.leftMs();
  }
  deepEqual(events.map(({ name }) => name), ["certificate_expires", "certificate_expires"]);
  server.close();
  client.close();
});
