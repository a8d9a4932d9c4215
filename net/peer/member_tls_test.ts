import { equal, match, rejects } from "node:assert/strict";
import { connect as connectTls } from "node:tls";
import { Recorder } from "../../tests/contracts/transport_contract.ts";
import { memberTls, TestAuthority } from "../../tests/support/certificates.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { TcpHarness } from "../../tests/support/transport_harness.ts";
import { callOnce } from "./call_once.ts";
import { MemberTls } from "./member_tls.ts";
import type { TcpTransportOptions } from "./tcp_transport.ts";

const SECRETS = ["a secret of the cluster"];

/** Connects node 1 to node 2 and returns "connected" or the logged reason for the failure. */
async function connect(
  one: Partial<TcpTransportOptions>,
  two: Partial<TcpTransportOptions>,
  names: readonly string[] = ["peer_connected", "peer_refused", "peer_unreachable"],
): Promise<string> {
  const harness = new TcpHarness();
  await harness.start(1, new Recorder(), one);
  await harness.start(2, new Recorder(), two);
  harness.connect(1, [2]);
  const reported = () => harness.events.find(({ name }) => names.includes(name));
  await harness.until("member 1 has tried to connect", () => reported() !== undefined);
  const event = reported();
  await harness.close();
  return event?.name === "peer_connected" ? "connected" : `${event?.facts.text}`;
}

Deno.test("TcpTransport connects nodes that share a CA or a secret", async () => {
  using authority = await TestAuthority.create();
  using other = await TestAuthority.create();
  const one = await memberTls(authority, "one");
  const two = await memberTls(authority, "two");
  const stranger = await memberTls(other, "stranger");
  equal(await connect({ tls: one }, { tls: two }), "connected");
  match(await connect({ tls: one }, { tls: stranger }), /stranger is signed by .* but one trusts/);

  // Nodes have both credentials while a cluster migrates from a secret to certificates.
  const both = { tls: one, secrets: SECRETS };
  equal(await connect(both, { tls: two }), "connected");
  equal(await connect({ tls: two }, both), "connected");
  equal(await connect(both, { secrets: SECRETS }), "connected");
  equal(await connect({ secrets: SECRETS }, both), "connected");

  match(
    await connect({}, { tls: two }),
    /one side presented no certificate; start all nodes with --raft-tls/,
  );
  match(await connect({ secrets: SECRETS }, { tls: two }), /one side presented no certificate/);
  match(await connect({ tls: two }, { secrets: SECRETS }), /Cannot connect with TLS/);
  match(await connect({}, both), /Cannot connect without a cluster secret/);
  // The listener logs the reason too.
  match(await connect({ tls: two }, {}, ["access_refused"]), /this node was started without --raft-tls/);
});

Deno.test("TcpTransport connects nodes with different CAs during a CA rotation", async () => {
  using old = await TestAuthority.create();
  using next = await TestAuthority.create();
  for (const { file } of [old, next]) Deno.writeTextFileSync(file, next.text + old.text);
  const [one, two] = [await memberTls(old, "one"), await memberTls(next, "two")];
  equal(await connect({ tls: one }, { tls: two }), "connected");
  equal(await connect({ tls: two }, { tls: one }), "connected");
});

Deno.test("TcpTransport identifies members by their certificate names", async () => {
  using authority = await TestAuthority.create();
  const one = await memberTls(authority, "one");
  const two = await memberTls(authority, "two");
  two.owners.update({ members: [{ id: 3, certificateName: "one" }] });
  // The harness cannot see the bytes in flight inside TLS, so time may pass during a handshake.
  const harness = new TcpHarness({ timing: { openMs: 1e9 } });
  await harness.start(1, new Recorder(), { tls: one });
  await harness.start(2, new Recorder(), { tls: two });
  harness.connect(1, [2]);
  // Node 1 may have just replaced member 3, so the mismatch is a warning only if it persists.
  const warnings = () => ["access_refused", "peer_refused"].map((name) => harness.eventsNamed(name)[0]);
  await harness.until("node 1 is rejected", () => harness.eventsNamed("peer_not_accepted").length > 0);
  equal(warnings().some(Boolean), false);
  await harness.advanceUntil("both nodes warn", () => warnings().every(Boolean), 50);
  for (const each of warnings()) match(`${each?.facts.text}`, /one is the certificate of member 3, not 1/);
  await harness.close();

  one.owners.update({ members: [{ id: 2, certificateName: "other" }] });
  match(await connect({ tls: one }, { tls: two }), /member 2 has the certificate other, not two/);
  two.owners.update({ members: [], removedCertificates: ["one"] });
  one.owners.update({ members: [] });
  match(await connect({ tls: one }, { tls: two }), /the member with the certificate one was removed/);
});

Deno.test("TcpTransport passes the caller's certificate name to the handler", async () => {
  using authority = await TestAuthority.create();
  const harness = new TcpHarness();
  const handler = new Recorder();
  handler.onCall = (from) => Promise.resolve(new TextEncoder().encode(from.certificateName));
  await harness.start(1, handler, { tls: await memberTls(authority, "one") });
  const options = { tls: await memberTls(authority, "new"), timeoutMs: 5_000 };
  const name = await callOnce(`127.0.0.1:${harness.portOf(1)}`, "join", new Uint8Array(0), options);
  equal(new TextDecoder().decode(name), "new");
  await harness.close();
});

Deno.test("MemberTls rejects a client certificate from the same CA", async () => {
  using authority = await TestAuthority.create();
  const reason = /alice is a client certificate, not a node certificate/;
  await rejects(memberTls(authority, "alice", "client"), reason);
  const tls = await memberTls(authority, "one");
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { certificate, key } = await authority.sign("alice", "client");
  const [cert, privateKey] = [certificate, key].map((file) => Deno.readTextFileSync(file)) as [
    string,
    string,
  ];
  const alice = await Deno.connectTls({
    hostname: "127.0.0.1",
    port: listener.addr.port,
    caCerts: [authority.text],
    cert,
    key: privateKey,
  });
  const [accepted] = await Promise.all([tls.accept(await listener.accept(), []), alice.handshake()]);
  match(accepted.certificate?.problem() ?? "accepted", reason);
  accepted.socket.close();
  alice.close();
});

Deno.test("MemberTls aborts a handshake when the peer disconnects, and requires TLS 1.3", async () => {
  using authority = await TestAuthority.create();
  const tls = await memberTls(authority, "one");
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  const leaver = await Deno.connect({ hostname: "127.0.0.1", port });
  // These bytes start a TLS handshake.
  await leaver.write(Uint8Array.of(22, 3, 1));
  leaver.close();
  await rejects(tls.accept(await listener.accept(), []), /The client disconnected/);

  const old = connectTls({ port, host: "127.0.0.1", maxVersion: "TLSv1.2", rejectUnauthorized: false });
  old.on("error", () => {});
  const closed = new Promise((resolve) => old.on("close", resolve));
  await rejects(tls.accept(await listener.accept(), []), /incompatible/);
  old.destroy();
  await closed;
});

Deno.test("MemberTls keeps its certificate when the files are replaced with another node's or a client's", async () => {
  using authority = await TestAuthority.create();
  const files = { ...await authority.sign("one"), authority: authority.file };
  const [clock, events] = [new ManualClock(), [] as string[]];
  const event = (name: string, { error }: Record<string, unknown>): void =>
    void events.push(`${name} ${error}`);
  const tls = new MemberTls({ files, clock, events: { event } });
  for (const [name, kind] of [["two", "node"], ["alice", "client"]] as const) {
    const others = await authority.sign(name, kind);
    Deno.copyFileSync(others.key, files.key);
    Deno.copyFileSync(others.certificate, files.certificate);
    await tls.problem();
  }
  match(events[0] ?? "", /certificate_unusable .* it belongs to two, but this node is one/);
  match(events[1] ?? "", /certificate_unusable .* alice is a client certificate/);
  equal(await connect({ tls }, { tls: await memberTls(authority, "three") }), "connected");
});
