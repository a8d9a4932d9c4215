import { match } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { TestAuthority } from "../../tests/support/certificates.ts";
import { FakeNodeService } from "../../tests/support/fake_node_service.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { openAccess } from "../../tests/support/open_access.ts";
import { ServerTls } from "../common/tcp/server_tls.ts";
import { DqliteServer } from "../protocols/dqlite/server.ts";
import { PagesServer } from "../protocols/grpsqlite/server.ts";
import { LineServer } from "../protocols/line/server.ts";
import { HttpMetrics } from "../server/http/metrics.ts";
import { HttpServer } from "../server/http/transport/server.ts";

const [node, clock, hostname] = [new FakeNodeService(), new ManualClock(), "127.0.0.1"];
const FULL = {
  node,
  clock,
  access: openAccess(node, clock),
  events: { event: () => {} },
  limits: { connectionCountMax: 0 },
  tls: undefined,
};
const LIMIT = /too many connections; the limit is 0 on this port/;
const UTF8 = new TextEncoder();

async function responseTo(socket: Deno.Conn, request: Uint8Array): Promise<string> {
  await socket.write(request);
  return await new Response(socket.readable).text();
}

Deno.test("dqlite and the line protocol name the connection limit", async () => {
  const handshakeAndLeader = new Uint8Array(BigUint64Array.of(1n, 1n, 0n).buffer);
  for (
    const [Server, request] of [
      [DqliteServer, handshakeAndLeader],
      [LineServer, UTF8.encode("Query: SELECT 1\n\n")],
    ] as const
  ) {
    const listener = Deno.listen({ hostname, port: 0 });
    const server = new Server({ ...FULL, listener });
    match(await responseTo(await Deno.connect({ hostname, port: listener.addr.port }), request), LIMIT);
    await server.stop(0);
  }
});

Deno.test("gRPC names the connection limit", async () => {
  const server = new PagesServer({ ...FULL, listener: Deno.listen({ hostname, port: 0 }) });
  const client = connect(`http://${hostname}:${server.port}`);
  const call = client.request({ ":method": "POST", ":path": "/any" }).end(new Uint8Array(5)).resume();
  const [[headers]] = await Promise.all([once(call, "response"), once(client, "close")]);
  match(headers["grpc-message"], LIMIT);
  await server.stop(0);
});

Deno.test("HTTPS names the connection limit", async () => {
  using authority = await TestAuthority.create();
  const tls = {
    server: new ServerTls({ ...FULL, files: await authority.sign("node-1") }),
    allowsClear: false,
  };
  const handler = () => Promise.reject(new Error("No request is served"));
  const server = new HttpServer({ ...FULL, hostname, port: 0, metrics: new HttpMetrics(), handler, tls });
  const socket = await Deno.connectTls({ hostname, port: server.port, caCerts: [authority.text] });
  match(await responseTo(socket, UTF8.encode("GET / HTTP/1.1\r\nhost: a\r\n\r\n")), LIMIT);
  await server.stop(0);
});
