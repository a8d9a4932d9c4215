import { deepEqual } from "node:assert/strict";
import { TransactionCounts } from "./transaction_counts.ts";

Deno.test("TransactionCounts follows truncations and checkpoints", () => {
  const counts = new TransactionCounts();
  const from = (first: number): number[] =>
    [2, 3, 4, 5, 6].filter((at) => at >= first).map((at) => counts.at(at));
  [0, 1, 1, 3, 0].forEach((count, at) => counts.append(2 + at, count));
  counts.forgetBefore(1);
  deepEqual(from(2), [0, 1, 1, 3, 0]);
  counts.dropFrom(5);
  counts.append(5, 1);
  counts.append(6, 2);
  counts.forgetBefore(4);
  deepEqual(from(4), [1, 1, 2]);
});
