import { deepEqual, equal, match, ok } from "node:assert/strict";
import { webRuntime } from "./runtime.ts";

Deno.test("idempotency keys are distinct UUIDs that start with the time", () => {
  const startMs = Date.now();
  const keys = Array.from({ length: 1_000 }, webRuntime().newIdempotencyKey);
  equal(new Set(keys).size, keys.length);
  for (const key of keys) {
    match(key, /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    const keyMs = parseInt(key.replace("-", "").slice(0, 12), 16);
    ok(keyMs >= startMs && keyMs <= Date.now(), key);
  }
});

Deno.test("requests use the current global fetch, and bypass its cache if the runtime has that option", async () => {
  const { fetch, Request } = globalThis;
  const [current, older] = [webRuntime(), webRuntime()];
  const modes: unknown[] = [];
  try {
    globalThis.fetch = (_, init) => {
      modes.push((init as RequestInit).cache);
      return Promise.resolve(new Response());
    };
    await current.fetch("http://a", {});
    globalThis.Request = class {
      constructor() {
        throw new Error("The 'cache' field is not implemented");
      }
    } as never;
    await older.fetch("http://a", {});
  } finally {
    Object.assign(globalThis, { fetch, Request });
  }
  deepEqual(modes, ["no-store", undefined]);
});

Deno.test("requests set no cache mode during a static export of Next.js", async () => {
  const { fetch } = globalThis;
  let seen: unknown;
  const patched = (_: unknown, init: unknown): Promise<Response> => {
    seen = init;
    return Promise.resolve(new Response());
  };
  try {
    globalThis.fetch = Object.assign(patched, { __nextPatched: true });
    Deno.env.set("__NEXT_CONFIG_OUTPUT", "export");
    await webRuntime().fetch("http://a", {});
  } finally {
    globalThis.fetch = fetch;
    Deno.env.delete("__NEXT_CONFIG_OUTPUT");
  }
  deepEqual(seen, {});
});
