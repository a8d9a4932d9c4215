import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { TokenBucket } from "./token_bucket.ts";

Deno.test("TokenBucket allows a one-second burst and then one request per refilled token", () => {
  const bucket = new TokenBucket();
  const taken = Array.from({ length: 12 }, () => bucket.take(10, 5_000));
  deepStrictEqual(taken, [...Array(10).fill(true), false, false]);
  deepStrictEqual([5_099, 5_100, 5_100].map((nowMs) => bucket.take(10, nowMs)), [false, true, false]);
});

Deno.test("TokenBucket keeps to its rate over a long period", () => {
  const bucket = new TokenBucket();
  let taken = 0;
  for (let nowMs = 0; nowMs < 60_000; nowMs += 3) if (bucket.take(7, nowMs)) taken++;
  ok(taken >= 7 * 60 && taken <= 7 * 61, String(taken));
});

Deno.test("TokenBucket applies a changed rate immediately", () => {
  const bucket = new TokenBucket();
  deepStrictEqual([bucket.take(1, 0), bucket.take(1, 0)], [true, false]);
  strictEqual(bucket.take(1_000, 1), true);
  strictEqual(bucket.take(1, 2), false);
});
