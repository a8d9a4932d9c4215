import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { PendingResponses } from "./pending_responses.ts";

const KIB = 1024;

Deno.test("PendingResponses rejects requests only when it exceeds its budget", () => {
  const responses = new PendingResponses({ responsesBytesMax: 1_000 });
  responses.bytes = 1_000;
  strictEqual(responses.refusal(), undefined);
  responses.bytes++;
  deepStrictEqual(responses.refusal()?.details, { limit: { name: "responses_bytes", value: 1_000 } });
});

Deno.test("PendingResponses always admits short results, and gives large ones half of the budget", () => {
  const responses = new PendingResponses();
  const half = LIMITS.responsesBytesMax / 2;
  const cases = [
    [half, 64 * KIB, 0, undefined],
    [half, 64 * KIB + 1, 0, "queue_full"],
    [half, 1, 64 * KIB - 1, undefined],
    [half, 1, 64 * KIB, "queue_full"],
    [half - 100 * KIB, 100 * KIB, KIB, undefined],
    [half - 100 * KIB, 100 * KIB + 1, 0, "queue_full"],
    [0, half + 1, 0, "queue_full"],
  ] as const;
  for (const [buffered, bytes, heldBytes, code] of cases) {
    responses.bytes = buffered;
    strictEqual(responses.queryRejection(bytes, heldBytes)?.code, code);
  }
});
