import { deepEqual, equal, ok } from "node:assert/strict";
import { ERROR_CODES, type ErrorCode, NodeError } from "../../../../core/base/errors.ts";
import { TupleError } from "../tuple/tuple_error.ts";
import { FailureError } from "./failure.ts";
import { FAILURE, failureAfterCommit, FailureCode, failureOf, isRetriedByClients } from "./failure_codes.ts";

const CODES = Object.keys(ERROR_CODES) as ErrorCode[];
/** The codes that go-dqlite treats as a broken connection, causing the statement to be retried (promise 5). */
const REPEATED = [0, 12, 8202, 8458, 10250, 10506];

Deno.test("failureOf() never gives a write with an unknown outcome a retryable code: promise 5", () => {
  const unknown = CODES.filter((code) => ERROR_CODES[code].mayHaveCommitted);
  deepEqual(unknown, ["response_not_stored", "commit_unknown"]);
  for (const code of unknown) {
    for (const sqlite_code of [undefined, ...REPEATED]) {
      const details = sqlite_code === undefined ? {} : { sqlite_code };
      deepEqual(failureOf(new NodeError(code, "Cannot say", details)), {
        code: 51210,
        message: "Cannot say",
      });
    }
  }
  equal(51210 & 0xff, 10, "the primary code is SQLITE_IOERR");
});

Deno.test("failureOf() returns a retryable code only for errors that are safe to retry: promise 5", () => {
  for (const code of CODES) {
    for (const sqlite_code of [undefined, ...REPEATED]) {
      const failure = failureOf(
        new NodeError(code, "Cannot", sqlite_code === undefined ? {} : { sqlite_code }),
      );
      if (REPEATED.includes(failure.code)) {
        equal(ERROR_CODES[code].retry, "safe", code);
        deepEqual(failure, { code: 10250, message: "not leader" });
      }
    }
  }
  for (const code of ["not_leader", "no_leader", "stopping"] as const) {
    equal(failureOf(new NodeError(code, "Cannot")).code, FailureCode.notLeader);
  }
  for (const code of REPEATED) ok(isRetriedByClients(code));
  ok(!isRetriedByClients(FailureCode.commitUnknown));
});

/** A retry for a database that has moved would reach the same cluster, and never succeed. */
function mayRetry(code: ErrorCode): boolean {
  return ERROR_CODES[code].retry === "safe" && code !== "database_moved";
}

Deno.test("failureOf() starts a message with 'database is locked' exactly if the application may retry", () => {
  for (const code of CODES) {
    const { message } = failureOf(new NodeError(code, "Cannot"));
    if (message === "not leader") continue;
    equal(message, mayRetry(code) ? "database is locked: Cannot" : "Cannot", code);
  }
  const lost = new NodeError("sql_error", "Cannot run the statement: rolled back", { sqlite_code: 516 });
  deepEqual(failureOf(lost), { code: 516, message: "database is locked: rolled back" });
  equal(failureOf(new NodeError("transaction_conflict", "Cannot")).code, 517);
  ok(!failureOf(new NodeError("commit_unknown", "Lost: database is locked")).message.includes("locked"));
});

Deno.test("failureAfterCommit() replaces every retryable failure: promise 5", () => {
  for (const code of CODES.filter(mayRetry)) {
    const failure = failureAfterCommit(new NodeError(code, "Cannot"));
    equal(failure?.code, FailureCode.commitUnknown, code);
    ok(!failure.message.includes("locked"), code);
  }
  equal(failureAfterCommit(new NodeError("constraint_failed", "Cannot")), undefined);
});

Deno.test("failureOf() preserves SQLite's code and message", () => {
  const error = new NodeError(
    "constraint_failed",
    "Statement 2 of 3: Cannot run the statement: UNIQUE constraint failed: t.i",
    { sqlite_code: 2067, statement_index: 1 },
  );
  deepEqual(failureOf(error), { code: 2067, message: "UNIQUE constraint failed: t.i" });
  const syntax = new NodeError("sql_error", "Cannot run the statement: no such table: t", { sqlite_code: 1 });
  deepEqual(failureOf(syntax), { code: 1, message: "no such table: t" });
});

Deno.test("failureOf() returns the primary code if clients would misinterpret the extended code", () => {
  const codeOf = (sqlite_code: number) =>
    failureOf(new NodeError("sql_error", "Cannot", { sqlite_code })).code;
  // Older dqlite versions used the values of SQLITE_IOERR_DATA and SQLITE_IOERR_CORRUPTFS for "not leader"
  // and "leadership lost".
  equal(codeOf(8202), 10);
  equal(codeOf(8458), 10);
  equal(codeOf(12), 1);
  equal(codeOf(0), 1);
  equal(codeOf(-1), 1);
  equal(codeOf(779), 779);
});

Deno.test("failureOf() converts malformed requests and internal errors", () => {
  deepEqual(failureOf(new TupleError("Cannot read", 8, "type")), { code: 1, message: "bind parameters" });
  deepEqual(failureOf(new TupleError("Cannot read a text", 8)), {
    code: 1005,
    message: "Cannot read a text",
  });
  deepEqual(failureOf(new FailureError(FAILURE.requestTypeUnknown)), FAILURE.requestTypeUnknown);
  deepEqual(failureOf(new Error("defect")), { code: 2, message: "Error: defect" });
});
