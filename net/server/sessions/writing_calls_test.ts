import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { recordedSession } from "../../../tests/support/recorded_session.ts";
import { WritingCalls } from "./writing_calls.ts";

Deno.test("a writing procedure is tried as a query once per thousand calls, and a read-only one every time", async () => {
  const calls = new WritingCalls();
  const ways: string[] = [];
  const run = (procedure: string, writes: boolean) =>
    calls.run("main", `CALL shop.${procedure}(?)`, () => {
      ways.push("query");
      if (writes) throw new NodeError("read_only", "it may write");
    }, () => Promise.resolve(void ways.push("write")));
  await run("buy", true);
  await Promise.all(Array.from({ length: 1_032 }, () => run("buy", true)));
  assert.deepEqual(ways, ["query", ...Array(1_001).fill("write"), "query", ...Array(32).fill("write")]);
  ways.length = 0;
  for (let i = 0; i < 3; i++) await run("stock", false);
  assert.deepEqual(ways, ["query", "query", "query"]);
});

Deno.test("an error other than read_only fails the call without a write attempt", async () => {
  const failed = new NodeError("procedure_failed", "shop.stock failed: no");
  const write = () => Promise.reject(new Error("must not run"));
  await assert.rejects(
    new WritingCalls().run("main", "CALL shop.stock()", () => Promise.reject(failed), write),
    failed,
  );
});

Deno.test("WritingCalls remembers each procedure of each database separately, until it stops writing", async () => {
  const calls = new WritingCalls();
  const run = (database: string, name: string, query: () => unknown = () => "query") =>
    calls.run(database, `CALL ${name}()`, query, () => Promise.resolve("write"));
  await run("main", "shop.buy", () => Promise.reject(new NodeError("read_only", "it may write")));
  const others = [run("other", "shop.buy"), run("main", "bank.buy"), run("main", "shop.list")];
  assert.deepEqual(await Promise.all(others), ["query", "query", "query"]);
  for (let i = 0; i < 1_000; i++) assert.equal(await run("main", "shop.buy"), "write");
  assert.deepEqual(await Promise.all([run("main", "shop.buy"), run("main", "shop.buy")]), ["query", "write"]);
  assert.equal(await run("main", "shop.buy"), "query");
});

Deno.test("the query that finds a procedure to be a write counts toward the call's timeout", async () => {
  let nowMs = 0;
  const { node, run } = recordedSession({ calls: new WritingCalls({ nowMs: () => nowMs }) });
  const call = (sql: string, queryMs: number) => {
    node.before(`query ${sql}`, () => {
      nowMs += queryMs;
      throw new NodeError("read_only", "it may write");
    });
    return run(sql);
  };
  await call("CALL shop.buy(?)", 10_000);
  await assert.rejects(call("CALL shop.sell(?)", 30_000), { code: "timeout", mayHaveCommitted: false });
  assert.deepEqual(node.writes.map(({ timeoutMs }) => timeoutMs), [20_000]);
});
