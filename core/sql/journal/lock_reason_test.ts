import { strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import { LOCK_REASONS, type LockReason, lockReasonOf, needsLock } from "./lock_reason.ts";

Deno.test("lockReasonOf() returns the reason of needsLock(), and `error` for any other error", () => {
  for (const reason of Object.keys(LOCK_REASONS) as LockReason[]) {
    strictEqual(needsLock(reason).code, "read_only");
    strictEqual(lockReasonOf(needsLock(reason)), reason);
  }
  for (const message of ["no such table: t", "toString"]) {
    strictEqual(lockReasonOf(new NodeError("sql_error", message)), "error");
  }
});
