import assert from "node:assert/strict";
import {
  appFixture,
  errorOf,
  headerOf,
  type RequestParts,
  send,
} from "../../../tests/support/http_fixture.ts";
import { ROUTES } from "../api/routes.ts";
import { isLoopback } from "../../common/host_port.ts";
import type { HttpExtension } from "./http_message.ts";

Deno.test("only the exact token is accepted, and errors never echo a token", async () => {
  const fixture = appFixture({ token: "correct-horse" });
  const ask = (authorization: string) => send(fixture, { target: "/v1/cluster", headers: { authorization } });
  for (const header of ["Bearer correct-horse", "bearer  correct-horse"]) {
    assert.equal((await ask(header)).status, 200, header);
  }
  const wrong = [
    "",
    "correct-horse",
    "Basic correct-horse",
    "Bearer",
    "Bearer correct-hors",
    "Bearer correct-horsee",
    "Bearer Correct-horse",
    "Bearer correct-horse x",
  ];
  for (const authorization of wrong) {
    const error = await errorOf(fixture, { target: "/v1/cluster", headers: { authorization } });
    assert.equal(error.code, "unauthorized", authorization);
    assert.doesNotMatch(error.message, /horse/i);
  }
});

Deno.test("isLoopback() distinguishes loopback addresses from lookalikes", () => {
  for (
    const name of [
      "localhost",
      "127.0.0.1",
      "127.255.255.254",
      "::1",
      "[::1]",
      "LOCALHOST",
      "::ffff:127.0.0.1",
    ]
  ) {
    assert(isLoopback(name), name);
  }
  for (
    const name of [
      "0.0.0.0",
      "::",
      "127.evil.example",
      "127.0.0.1.example",
      "localhost.example",
      "128.0.0.1",
      "127.0.0.256",
      "",
    ]
  ) {
    assert(!isLoopback(name), name);
  }
});

Deno.test("with a token, every path except livez, readyz and links requires it", async () => {
  const fixture = appFixture({ token: "s3cret" });
  for (const route of ROUTES) {
    const target = route.path.replace(/\{[a-z]+\}/, "1");
    const { status, response } = await send(fixture, { method: route.method, target });
    if (route.needs === "nothing") assert.equal(status, 200, route.id);
    else if (route.needs === "link") assert.equal(status, 404, route.id);
    else {
      assert.equal(status, 401, route.id);
      assert.equal(headerOf(response, "www-authenticate"), "Bearer");
    }
  }
  assert.equal((await send(fixture, { target: "/nowhere" })).status, 401);
  const headers = { authorization: "Bearer s3cret" };
  assert.equal((await send(fixture, { target: "/nowhere", headers })).status, 404);
  assert.equal(
    (await send(fixture, { target: "/v1/cluster", headers: { ...headers, host: "db.example" } })).status,
    200,
  );
  assert.deepEqual(fixture.node.calls, []);
});

Deno.test("a node without a token ignores the authorization header", async () => {
  const fixture = appFixture();
  for (const authorization of ["Bearer", "Bearer none", "Basic dTpw"]) {
    const headers = { authorization };
    assert.equal((await send(fixture, { target: "/v1/cluster", headers })).status, 200, authorization);
  }
});

Deno.test("a node without a token rejects non-local host names", async () => {
  const fixture = appFixture();
  for (const host of ["localhost:4001", "127.0.0.1", "[::1]:4001"]) {
    assert.equal((await send(fixture, { target: "/v1/cluster", headers: { host } })).status, 200, host);
  }
  // Even this machine's own IP address is rejected as the host, because it indicates a proxied request.
  for (
    const host of [
      "evil.example",
      "127.0.0.1.evil.example:4001",
      "localhost.evil.example",
      "192.168.0.7:4001",
      "",
    ]
  ) {
    const error = await errorOf(fixture, { target: "/v1/cluster", headers: { host } });
    assert.deepEqual([error.status, error.field], [400, "host"], host);
  }
});

Deno.test("a node without a token that allows proxies accepts any IP address but no domain name", async () => {
  const fixture = appFixture({ allowsProxies: true });
  const ask = (headers: Record<string, string>) => send(fixture, { target: "/v1/cluster", headers });
  for (const host of ["localhost:4001", "192.168.0.7:4001", "[2001:db8::1]:4001"]) {
    assert.equal((await ask({ host, "x-forwarded-for": "203.0.113.7" })).status, 200, host);
  }
  assert.equal((await ask({ host: "evil.example" })).status, 400);
});

Deno.test("proxied requests require a token, including WebSockets", async () => {
  const socket: HttpExtension = {
    name: "socket",
    serve: () => undefined,
    upgrade: () => ({ status: 101, headers: [], body: [] }),
  };
  const open = appFixture({ extensions: [socket] });
  const closed = appFixture({ extensions: [socket], token: "t" });
  const upgrade = { upgrade: "websocket" };
  const forwarded: RequestParts[] = [
    { headers: { forwarded: "for=203.0.113.7" } },
    { headers: { "x-forwarded-for": "203.0.113.7" } },
    { headers: { "x-real-ip": "203.0.113.7" } },
    { headers: { via: "1.1 proxy" } },
    // Debian's default nginx configuration adds no proxy header.
    { version: "1.0" },
  ];
  for (const { version = "1.1", headers } of forwarded) {
    const name = JSON.stringify([version, headers]);
    const parts = { version, target: "/v1/cluster", headers: { ...headers } };
    const error = await errorOf(open, parts);
    assert.deepEqual([error.status, error.code], [401, "unauthorized"], name);
    assert.match(error.message, /forwarded .* start the node with --token/);
    assert.equal((await send(open, { ...parts, headers: { ...headers, ...upgrade } })).status, 401, name);
    assert.equal((await send(open, { ...parts, target: "/readyz" })).status, 200, name);
    const authorization = "Bearer t";
    assert.equal(
      (await send(closed, { ...parts, headers: { ...headers, authorization } })).status,
      200,
      name,
    );
  }
  assert.equal((await send(open, { headers: upgrade })).status, 101);
});
