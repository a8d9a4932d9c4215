import { equal, match } from "node:assert/strict";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { FakeNodeService } from "../../../tests/support/fake_node_service.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { listen } from "../../common/tcp/listen.ts";
import type { PortTls } from "../../common/tcp/tls_connection.ts";
import { LineServer } from "./server.ts";

/** Sends `text` without closing the connection, and returns everything that the server sends. */
async function responseTo(text: string, tls?: PortTls): Promise<string> {
  const listener = listen("127.0.0.1", 0, "--listen");
  const { port } = listener.addr;
  const clock = new SystemClock();
  const server = new LineServer({
    listener,
    access: openAccess(new FakeNodeService(), clock),
    clock,
    events: { event: () => {} },
    limits: { connectionCountMax: 10 },
    tls,
  });
  const socket = await Deno.connect({ port });
  await socket.write(new TextEncoder().encode(text));
  const response = await new Response(socket.readable).text();
  await server.stop(1_000);
  return response;
}

Deno.test("LineServer honors Connection: close and ignores later requests", async () => {
  const response = await responseTo(
    "Query: SELECT 1\nFormat: json\nConnection: close\n\nQuery: SELECT 2\n\n",
  );
  match(response, /^200 OK\r\ncommitCount: 12\r\nConnection: close\r\n/);
  equal(response.split("200 OK").length, 2);
});

Deno.test("LineServer rejects an unencrypted client on a TLS port with a hint", async () => {
  // The other TLS settings are not used until a client starts a handshake.
  const tls = { allowsClear: false } as PortTls;
  match(
    await responseTo("Query: SELECT 1\n\n", tls),
    /^400 bad_request\r\n.*requires TLS; use `openssl s_client/s,
  );
});

Deno.test("LineServer rejects a discarded temporary table until the connection drops it", async () => {
  const queries = [
    "CREATE TEMP TABLE t (a); DELETE FROM t",
    "DELETE FROM t",
    "DROP TABLE t",
    "DELETE FROM t",
  ];
  const requests = queries.map((sql) => `Query: ${sql}\nFormat: json\n`);
  const response = await responseTo(`${requests.join("\n")}Connection: close\n\n`);
  equal(response.match(/^\d{3}(?= )/gm)?.join(), "200,400,200,200");
});
