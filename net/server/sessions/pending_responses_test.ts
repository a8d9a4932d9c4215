import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { PendingResponses } from "./pending_responses.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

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
    responses.add("main", buffered - responses.bytes);
    strictEqual(responses.queryRejection("main", bytes, heldBytes)?.code, code);
  }
});

Deno.test("PendingResponses admits a database's results while other databases have used up their shares", () => {
  const responses = new PendingResponses();
  for (const database of ["a", "b", "c"]) {
    while (responses.queryRejection(database, MIB) === undefined) responses.add(database, MIB);
  }
  deepStrictEqual([...responses.byDatabase.values()], [256 * MIB, 128 * MIB, 64 * MIB]);
  strictEqual(responses.queryRejection("quiet", 32 * MIB), undefined);
});

Deno.test("PendingResponses rejects only the requests of a database whose write results exceed the budget", () => {
  const responses = new PendingResponses();
  responses.add("busy", 2 * responses.bytesMax);
  strictEqual(responses.refusal("busy")?.code, "queue_full");
  strictEqual(responses.refusal() ?? responses.refusal("quiet"), undefined);
  strictEqual(responses.queryRejection("quiet", 32 * MIB), undefined);
  responses.add("second", responses.bytesMax);
  strictEqual(responses.refusal()?.code, "queue_full");
});
