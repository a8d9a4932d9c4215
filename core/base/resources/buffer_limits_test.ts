import { deepStrictEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import {
  type BufferLimits,
  bufferLimits,
  byteBudget,
  connectionCountOf,
  requestRejection,
} from "./buffer_limits.ts";
import { LIMITS } from "../limits.ts";
import { divideMemory, MEMORY_BYTES_MIN } from "./memory_budget.ts";

const MIB = 1024 * 1024;

Deno.test("bufferLimits() fits the client limits in their share, and never raises a limit", () => {
  for (let total = MEMORY_BYTES_MIN; total < 2 ** 40; total = Math.ceil(total * 1.3)) {
    const shares = divideMemory(total, 19);
    const limits = bufferLimits(shares);
    for (const name of Object.keys(limits) as (keyof BufferLimits)[]) {
      ok(Number.isInteger(limits[name]) && limits[name] >= 1 && limits[name] <= LIMITS[name], name);
    }
    const results = limits.transactionResultsBytesMax === 1 ? 0 : limits.transactionResultsBytesMax;
    const sum = limits.requestBodiesBytesMax + limits.responsesBytesMax + limits.strangersBytesMax +
      limits.keptBytesMax + limits.queuedWritesBytesMax + limits.queuedFailuresBytesMax +
      limits.liveQueriesBytesMax + results +
      connectionCountOf(shares) * LIMITS.connectionBufferBytes;
    ok(sum <= shares.clientBufferBytes, `${sum} of ${shares.clientBufferBytes} bytes`);
    ok(limits.requestBodiesBytesMax > LIMITS.statementBytesMax, "the longest statement fits");
  }
});

Deno.test("bufferLimits() keeps as many errors of queued writes as release 0.6.0", () => {
  equal(bufferLimits(divideMemory(512 * MIB, 2)).queuedFailuresBytesMax, MIB);
});

Deno.test("requestRejection() names --memory only if it lowered the limit, and allows a retry only if it can succeed", () => {
  const lowered = byteBudget(bufferLimits(divideMemory(512 * MIB, 2)), "requestBodiesBytesMax");
  const errors = [lowered.bytesMax, lowered.bytesMax + 1].map((bytes) => requestRejection(lowered, bytes));
  deepStrictEqual(errors.map(({ code }) => code), ["queue_full", "body_too_large"]);
  for (const { message } of errors) match(message, /8388608 bytes.*raise --memory/);
  const fixed = requestRejection(byteBudget(bufferLimits(undefined), "requestBodiesBytesMax"), 2 ** 30);
  equal(fixed.code, "queue_full");
  doesNotMatch(fixed.message, /--memory/);
});
