import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { decodeJsonBody } from "./json_body.ts";
import { readLargeBatch } from "./large_batch.ts";
import { BatchRequestBody } from "./schemas.ts";
import { validate } from "./validate.ts";

const bytesOf = (body: unknown) =>
  new TextEncoder().encode(typeof body === "string" ? body : JSON.stringify(body));

/** Returns a clock that advances by one millisecond on each read. */
function turns() {
  let nowMs = 0;
  return {
    pauses: 0,
    turnMsMax: 2,
    nowMs: () => nowMs++,
    pause() {
      this.pauses++;
      return Promise.resolve();
    },
  };
}

Deno.test("readLargeBatch() matches the results and errors of decodeJsonBody() and validate()", async () => {
  const statement = { sql: "INSERT INTO t VALUES (?, ?)", params: [1, { int64: "9223372036854775807" }] };
  const bodies = [
    { statements: [statement, { sql: "SELECT :a", params: { a: null } }], rows: "objects", timeout_ms: 5 },
    '{"timeout_ms": 1e3, "statements": [{"sql": "SELECT ?", "params": [3.0]}], "foreign_keys": "off"}',
    { statements: [] },
    {},
    [],
    { statements: [statement, { sql: 5 }] },
    { statements: [statement, { sql: "x", params: [[]] }] },
    { statements: [{ sql: "x", parms: [] }] },
    { statements: [statement], row: 1 },
    { statements: statement },
    '{"statements": [{"sql": "x"},]}',
    '{"statements": [{"sql": "x"}]} more',
  ];
  let rejected = 0;
  for (const body of bodies) {
    const bytes = bytesOf(body);
    let expected;
    try {
      expected = validate(BatchRequestBody, decodeJsonBody(bytes));
    } catch (error) {
      rejected++;
      await rejects(readLargeBatch(bytes, turns()), (found) => {
        deepEqual(toErrorRecord(found as NodeError), toErrorRecord(error as NodeError));
        return true;
      });
      continue;
    }
    deepEqual(await readLargeBatch(bytes, turns()), expected);
  }
  equal(rejected, 10);
});

Deno.test("readLargeBatch() yields, and accepts the largest batch with three parameters per statement", async () => {
  const { statementsPerBatchMax: count, batchValuesMax } = LIMITS;
  const bytes = bytesOf({
    statements: Array(count).fill({ sql: "INSERT INTO t VALUES (?,?,?)", params: [1, 2, 3] }),
  });
  throws(
    () => decodeJsonBody(bytes),
    (error) => error instanceof NodeError && error.code === "body_too_large",
  );
  const clock = turns();
  equal((await readLargeBatch(bytes, clock)).statements.length, count);
  ok(clock.pauses > 100, `${clock.pauses}`);
  const more = bytesOf({ statements: Array(count + 1).fill({ sql: "x" }) });
  await rejects(readLargeBatch(more, turns()), /must have at most 100000 items/);
  const values = bytesOf({
    statements: Array(batchValuesMax / 10_000).fill({ sql: "x", params: Array(10_000).fill(0) }),
  });
  await rejects(readLargeBatch(values, turns()), /more than 1000000 values/);
});

Deno.test("readLargeBatch() rejects a duplicate statements field", async () => {
  for (const second of ['["B"]', "[]", "5"]) {
    const bytes = bytesOf(`{"statements":["A"],"statements":${second}}`);
    await rejects(readLargeBatch(bytes, turns()), { code: "bad_request", message: /"statements" twice/ });
  }
});
