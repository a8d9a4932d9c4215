import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeError } from "../../base/errors.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { Transaction } from "../../service/sql.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { ConcurrentDatabases } from "../concurrent/concurrent_databases.ts";
import type { ReadPath } from "../reads/read_path.ts";
import { DeferredTransaction } from "./deferred_transaction.ts";
import type { WritePath } from "./write_path.ts";

const OPTIONS = { format: "json", rowShape: "arrays" } as const;

function rows(text: string): EncodedFields {
  return { format: "json", count: 1, bytes: new TextEncoder().encode(text) };
}

const budget = () => ({ bytes: 0, bytesMax: 1_000_000 });

Deno.test("DeferredTransaction does not report another write's unknown outcome as its own (promise 5)", async () => {
  let rollbacks = 0;
  const writer = { rollback: () => Promise.resolve(void rollbacks++) } as unknown as Transaction;
  const view = { database: {}, index: 1, requireRetained: () => {}, close: () => {} };
  const reads = {
    reach: () => Promise.resolve(),
    copied: () => Promise.resolve(),
    openView: () => view,
  } as unknown as ReadPath;
  const pool = { readInTurn: () => undefined, read: () => Promise.resolve(rows("1")) } as unknown as SqlPool;
  const writes = {
    beginTransaction: () => Promise.resolve(writer),
    gate: { admitted: new Set() },
    isPublished: () => false,
    barrier: () => Promise.reject(new NodeError("commit_unknown", "no majority")),
  } as unknown as WritePath;
  const keptResults = budget();
  const transaction = new DeferredTransaction(
    "main",
    { access: "deferred" },
    {
      reads,
      pool,
      writes,
      clock: new ManualClock(),
      concurrent: { isOn: () => false, leave: () => {} } as unknown as ConcurrentDatabases,
      budgets: { results: keptResults, statements: budget() },
    },
  );
  const run = (needsWriter: boolean) =>
    transaction.run({ sql: "a", parameters: [] }, { ...OPTIONS, needsWriter, timeoutMs: 1_000 });
  await run(false);
  await rejects(Promise.resolve(run(true)), { code: "timeout", mayHaveCommitted: false });
  deepStrictEqual([rollbacks, transaction.isOpen], [1, true]);
  ok(keptResults.bytes > 0);
  await transaction.rollback();
  strictEqual(keptResults.bytes, 0);
});
