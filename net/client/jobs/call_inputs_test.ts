import assert from "node:assert/strict";
import { toCacheInput, toJobInput } from "./call_inputs.ts";

Deno.test("signal and timeoutMs are accepted and ignored", () => {
  const shared = { signal: new AbortController().signal, timeoutMs: 5_000 };
  assert.deepEqual(toJobInput("a", 1, { ...shared, priority: 1 }), toJobInput("a", 1, { priority: 1 }));
  assert.deepEqual(toCacheInput("k", 1, { ...shared, ttlMs: 1 }), toCacheInput("k", 1, { ttlMs: 1 }));
});
