import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { answer } from "../../../tests/support/scripted_node.ts";
import { Client } from "../client.ts";

const RESULT = { cols: [], rows: [], affected_row_count: 0 };

/** Returns a transaction whose statements succeed, except for `failing`, and the SQL of each of its requests. */
async function begin(failing?: string) {
  const requests: string[][] = [];
  const runtime = new ManualRuntime();
  runtime.fetch = (_url, { body }) => {
    const sent: string[] = JSON.parse(String(body)).requests[0].batch.steps.map((
      { stmt }: { stmt: { sql: string } },
    ) => stmt.sql);
    requests.push(sent);
    const error = { error: { code: "forbidden", message: "Cannot write", retry: "never" } };
    const result = {
      step_results: sent.map(() => RESULT),
      step_errors: sent.map((sql) => sql === failing ? error : null),
    };
    return Promise.resolve(answer({ baton: "b", results: [{ response: { result } }] }));
  };
  return {
    tx: await new Client("http://a", { discover: false }, runtime).database("main").begin(),
    requests,
  };
}

Deno.test("after a failed BEGIN, a transaction sends no further statement, which would autocommit", async () => {
  const { tx, requests } = await begin("BEGIN IMMEDIATE");
  for (const sql of ["DELETE FROM a", "DELETE FROM b"]) await rejects(tx.execute(sql), { code: "forbidden" });
  equal(requests.length, 1);
});

Deno.test("a batch gets a savepoint if a query calls a procedure, but not if it only mentions a call", async () => {
  const { tx, requests } = await begin();
  for (const sql of ["SELECT call('cart.add', 1)", "SELECT 'SELECT call(' -- SELECT call("]) {
    await tx.batch([sql, "SELECT 1"]);
  }
  deepStrictEqual(requests.map((sent) => sent.includes("SAVEPOINT _walraft_batch")), [true, false]);
});
