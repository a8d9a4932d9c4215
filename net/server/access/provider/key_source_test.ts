import assert from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { selfSigned } from "../../../../tests/support/self_signed.ts";
import { keySource } from "./key_source.ts";

Deno.test("keySource() limits size and time, repeats a lost request, and follows no redirect", async () => {
  const clock = new ManualClock();
  let lostCount = 0;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, ({ url }) => {
    if (url.endsWith("/moved")) return new Response(null, { status: 302, headers: { location: "/keys" } });
    if (url.endsWith("/large")) return new Response("x".repeat(LIMITS.jwksBytesMax + 1));
    if (url.endsWith("/largest")) return new Response("x".repeat(LIMITS.jwksBytesMax));
    if (url.endsWith("/slow")) clock.advance(LIMITS.jwksFetchMsMax);
    if (url.endsWith("/lost-once") && lostCount++ === 0) clock.advance(LIMITS.storeSilenceMs);
    return new Response("keys");
  });
  const read = (path: string) => keySource(new URL(`http://127.0.0.1:${server.addr.port}${path}`), clock)();
  assert.equal(await read("/keys"), "keys");
  await assert.rejects(read("/moved"), /status 302/);
  assert.equal((await read("/largest")).length, LIMITS.jwksBytesMax);
  await assert.rejects(read("/large"), /exceeds 262144 bytes/);
  assert.equal(clock.timerCount, 0);
  await assert.rejects(read("/slow"), /timed out after 5000 ms/);
  assert.equal(await read("/lost-once"), "keys");
});

Deno.test("keySource() reports why a request failed", async () => {
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {}, ...await selfSigned() };
  await using server = Deno.serve(options, () => new Response());
  const read = keySource(new URL(`https://127.0.0.1:${server.addr.port}`), new ManualClock());
  await assert.rejects(read(), /invalid peer certificate/);
});
