import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import type { TransactionRunOptions } from "../../../core/service/sql.ts";
import { RecordingSql } from "../../../tests/support/recording_sql.ts";
import { UncheckedTransaction } from "./unchecked_transaction.ts";

const [READ, WRITE] = ["select * from t", "DELETE FROM t"];
const OPTIONS = {
  format: "json",
  rowShape: "arrays",
  timeoutMs: 9,
  signal: new AbortController().signal,
} as const;
const BEGIN = { timeoutMs: 100, mayBeMissing: true, activityId: "id" };

function open(isolation: "repeatable_read" | "read_committed", access: "read" | "deferred" = "deferred") {
  const node = new RecordingSql();
  const transaction = new UncheckedTransaction(node, "main", { ...BEGIN, access }, isolation);
  const run = async (sql: string, options: Partial<TransactionRunOptions> = {}) => {
    const own = { ...OPTIONS, needsWriter: sql === WRITE, ...options };
    strictEqual(await transaction.run({ sql, parameters: [7] }, own), node.fields);
    return node.takeCalls();
  };
  return { node, transaction, run };
}

Deno.test("a read-committed transaction reads the latest data until its first write takes the lock", async () => {
  const { node, transaction, run } = open("read_committed");
  deepStrictEqual(await run(READ), [`query ${READ}`]);
  const request = { ...OPTIONS, database: "main", sql: READ, parameters: [7], mayBeMissing: true };
  deepStrictEqual(node.queries, [{ ...request, level: "linearizable", isDescribed: undefined }]);
  deepStrictEqual(await run(WRITE, { noWait: true }), ["begin write", `run ${WRITE}`]);
  const { database, options } = node.transaction;
  deepStrictEqual(
    [database, options],
    ["main", {
      ...BEGIN,
      access: "write",
      timeoutMs: 9,
      signal: OPTIONS.signal,
      noWait: true,
    }],
  );
  for (const sql of [READ, WRITE]) deepStrictEqual(await run(sql), [`run ${sql}`]);
  deepStrictEqual(
    [transaction.isOpen, transaction.isReadOnly, transaction.isProvisional],
    [true, false, false],
  );
  deepStrictEqual(node.transaction.runs.map(({ needsWriter }) => needsWriter), [true, false, true]);
  node.transaction.isProvisional = true;
  strictEqual(transaction.isProvisional, true);
  node.fail("commit", new NodeError("constraint_failed", "a deferred foreign key"));
  await rejects(transaction.commit(5), { code: "constraint_failed" });
  strictEqual(transaction.isOpen, true);
  deepStrictEqual(
    [await transaction.commit(6), node.transaction.commitMs, transaction.isOpen],
    [{ index: 2 }, 6, false],
  );
});

Deno.test("a repeatable-read transaction keeps the snapshot of its first table read until it has the lock", async () => {
  const { node, transaction, run } = open("repeatable_read");
  deepStrictEqual(await run("SELECT fromage"), ["query SELECT fromage"]);
  deepStrictEqual(
    [await run(READ, { isDescribed: true }), node.queries[1]?.isDescribed],
    [[`query ${READ}`], true],
  );
  deepStrictEqual(await run(READ), ["begin read", `run ${READ}`]);
  node.fail("begin write", new NodeError("timeout", "locked"));
  await rejects(run(WRITE), { code: "timeout" });
  deepStrictEqual(await run(READ), ["begin write", `run ${READ}`]);
  deepStrictEqual(await run(WRITE), ["begin write", "rollback", `run ${WRITE}`]);
  deepStrictEqual(node.transactions.map(({ isOpen }) => isOpen), [false, true]);
  await transaction.rollback(5);
  deepStrictEqual([node.takeCalls(), node.transaction.rollbackMs], [["rollback"], 5]);
});

Deno.test("a read-only unchecked transaction never takes the write lock", async () => {
  const { transaction, run } = open("read_committed", "read");
  strictEqual(transaction.isReadOnly, true);
  deepStrictEqual([await run(WRITE), await run(WRITE)], [["begin read", `run ${WRITE}`], [`run ${WRITE}`]]);
});

Deno.test("an unchecked transaction can end before it has begun anything, or while it waits for the lock", async () => {
  const unused = open("read_committed").transaction;
  deepStrictEqual([unused.isOpen, await unused.commit(5), unused.isOpen], [true, { index: 0 }, false]);
  const { node, transaction, run } = open("read_committed");
  node.before("begin write", () => transaction.rollback());
  await rejects(run(WRITE), { code: "cancelled" });
  deepStrictEqual([node.takeCalls(), transaction.isOpen], [["begin write", "rollback"], false]);
});
