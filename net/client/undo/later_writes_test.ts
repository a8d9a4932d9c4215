import { deepEqual, equal, rejects } from "node:assert/strict";
import { readLaterWrites, rowId } from "./later_writes.ts";
import type { History } from "./log_entries.ts";

/** Returns a history in which the middle entry deletes a row, and all others insert one. */
function historyOf(count: number): History {
  return {
    async *pages() {
      yield Array.from({ length: count }, (_, at) => ({ index: count - at }));
    },
    async *changes(index: number) {
      yield [{ op: index === count / 2 ? "delete" : "insert", table: "T", key: { id: index } }];
    },
    read: () => Promise.resolve([]),
  } as unknown as History;
}

Deno.test("an undo examines an hour of 20 writes per second, and refuses beyond its limit", async () => {
  const { deleted, updated } = await readLaterWrites(historyOf(72_000), ["t"], 0, 72_000);
  deepEqual([...deleted], [rowId("t", [36_000])]);
  equal(updated.size, 0);
  await rejects(readLaterWrites(historyOf(100_001), ["t"], 0, 100_001), /more than 100,000 log entries/);
});

Deno.test("beyond the limit, a search for fired triggers names the options that avoid it", async () => {
  const remedies = [{ option: "restore", table: "cache" }] as const;
  const filter = { table: "t", event: "INSERT", columns: undefined, operands: [], remedies } as const;
  await rejects(readLaterWrites(historyOf(100_001), ["t"], 0, 100_001, [filter]), {
    message: /100,000 log entries .* triggers/,
    remedies,
  });
});
