import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { REQUESTS_PROTOCOL, SOCKET_REQUEST_BYTES_MAX } from "../../common/socket_requests.ts";
import { RequestSockets } from "./request_sockets.ts";
import { webRuntime } from "./runtime.ts";

Deno.test("a waiting request reuses its socket, fails if that is cut, and falls back to HTTP", async () => {
  const handshakes: string[] = [];
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { pathname } = new URL(request.url);
    handshakes.push(pathname);
    if (pathname === "/blocked") return new Response(null, { status: 403 });
    const { socket, response } = Deno.upgradeWebSocket(request, { protocol: REQUESTS_PROTOCOL });
    socket.onmessage = () => {
      if (pathname === "/closed") return socket.close();
      socket.send(JSON.stringify({ status: 200, headers: [] }));
      socket.send(new TextEncoder().encode("socket"));
      if (pathname === "/cut") socket.close();
      else socket.send("");
    };
    return response;
  });
  const runtime = new ManualRuntime();
  using _idleSockets = { [Symbol.dispose]: () => runtime.advance(2_000) };
  runtime.sleep = webRuntime().sleep;
  runtime.fetch = () => Promise.resolve(new Response("http"));
  const sockets = new RequestSockets(runtime);
  const send = async (path: string, body = "", signal = new AbortController().signal) => {
    const init = { method: "POST", headers: {}, body, signal };
    return await (await sockets.fetch(`http://127.0.0.1:${server.addr.port}${path}`, init, 60_000)).text();
  };
  deepStrictEqual([await send("/a"), await send("/a")], ["socket", "socket"]);
  await rejects(send("/cut"), /WebSocket was closed/);
  await rejects(send("/closed"), /WebSocket was closed/);
  await rejects(send("/a", "", AbortSignal.abort()), /WebSocket was closed/);
  equal(await send("/a", "x".repeat(SOCKET_REQUEST_BYTES_MAX)), "http");
  deepStrictEqual([await send("/blocked"), await send("/a")], ["http", "http"]);
  runtime.advance(60_000);
  equal(await send("/a"), "socket");
  deepStrictEqual(handshakes, ["/a", "/cut", "/closed", "/blocked", "/a"]);
});
