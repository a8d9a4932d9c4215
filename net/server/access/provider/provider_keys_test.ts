import { deepStrictEqual, match, notStrictEqual, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { LIMITS } from "../../../../core/base/limits.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { ProviderKeys } from "./provider_keys.ts";

const { jwksFreshMs, jwksOutageMsMax, jwksPauseMs } = LIMITS;

function open() {
  const [clock, events] = [new ManualClock(), [] as string[]];
  const server = { text: '{"keys":[]}' as string | undefined, fetches: 0 };
  const source = () => {
    server.fetches++;
    return server.text === undefined ? Promise.reject(new Error("down")) : Promise.resolve(server.text);
  };
  const keys = new ProviderKeys(source, clock, { event: (name) => void events.push(name) });
  /** Advances the clock, and returns the cached keys. A reload that this starts has finished on return. */
  const cachedAfter = async (byMs: number) => {
    clock.advance(byMs);
    const cached = keys.cached();
    await setImmediate();
    return cached;
  };
  return { clock, events, server, keys, cachedAfter };
}

Deno.test("ProviderKeys reloads aging keys in the background, and never returns outdated ones while it can reload", async () => {
  const { server, keys, events, cachedAfter } = open();
  const first = await keys.reload();
  for (const [byMs, fetches] of [[jwksFreshMs / 2 - 1, 1], [1, 2], [jwksFreshMs - 1, 3]] as const) {
    strictEqual(await cachedAfter(byMs), first);
    strictEqual(server.fetches, fetches);
  }
  server.text = '{"keys": []}';
  strictEqual(await cachedAfter(jwksFreshMs), undefined);
  notStrictEqual(await cachedAfter(0) ?? first, first);
  deepStrictEqual(events, ["jwks_loaded", "jwks_loaded"]);
});

Deno.test("ProviderKeys shares a reload, and pauses after it", async () => {
  const { clock, server, keys } = open();
  for (const [byMs, fetches] of [[0, 1], [jwksPauseMs - 1, 1], [1, 2]] as const) {
    clock.advance(byMs);
    await Promise.all([keys.reload(), keys.reload()]);
    strictEqual(server.fetches, fetches);
  }
});

Deno.test("ProviderKeys uses outdated keys for a day of an outage, and logs its start and end", async () => {
  const { clock, server, keys, events, cachedAfter } = open();
  const [first, { text }] = [await keys.reload(), server];
  server.text = undefined;
  strictEqual(await cachedAfter(jwksFreshMs), undefined);
  strictEqual(await cachedAfter(jwksFreshMs - 1), first);
  strictEqual(await cachedAfter(jwksFreshMs), undefined, "the last failure is too old");
  clock.advance(jwksOutageMsMax - clock.nowMs() - 1);
  strictEqual(await keys.reload(), first);
  strictEqual(await cachedAfter(0), first);
  deepStrictEqual([await cachedAfter(1), await keys.reload(), keys.failure], [undefined, undefined, "down"]);
  server.text = text;
  clock.advance(jwksPauseMs);
  strictEqual(await keys.reload(), first);
  deepStrictEqual([keys.failure, events], [undefined, ["jwks_loaded", "jwks_unavailable", "jwks_loaded"]]);
});

Deno.test("ProviderKeys reports the latest failure, but logs only the first", async () => {
  const { clock, server, keys, events } = open();
  for (const [text, failure] of [[undefined, /^down$/], ["<html>", /not a JSON Web Key Set/]] as const) {
    server.text = text;
    clock.advance(jwksPauseMs);
    await keys.reload();
    match(keys.failure!, failure);
  }
  deepStrictEqual(events, ["jwks_unavailable"]);
});
