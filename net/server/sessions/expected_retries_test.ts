import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ExpectedRetries } from "./expected_retries.ts";

const FIRST = { sql: "SELECT ?", parameters: [1n] };

Deno.test("ExpectedRetries matches each conflict once, by client, statement and parameters", () => {
  const all = new ExpectedRetries();
  const [own, other] = [all.of(() => "own"), all.of(() => "other")];
  for (const conflicts of [2, 0]) own.add(FIRST, conflicts);
  strictEqual(other.take(FIRST), undefined);
  for (const change of [{ sql: "SELECT -?" }, { parameters: [2n] }]) {
    strictEqual(own.take({ ...FIRST, ...change }), undefined);
  }
  deepStrictEqual([1, 2, 3].map(() => all.of(() => "own").take(FIRST)), [2, 0, undefined]);
});

Deno.test("ExpectedRetries keeps the latest 64 duplicates, and only the start of a large statement", () => {
  const retries = new ExpectedRetries().of(() => "own");
  for (let conflicts = 1; conflicts <= 65; conflicts++) retries.add(FIRST, conflicts);
  strictEqual(retries.take(FIRST), 2);
  for (const [length, expected] of [[1_008, undefined], [1_009, 1]] as const) {
    retries.add({ sql: "x".repeat(length), parameters: [1] }, 1);
    strictEqual(retries.take({ sql: "x".repeat(length), parameters: [2] }), expected);
  }
  for (const [length, expected] of [[1_023, undefined], [1_024, 1]] as const) {
    retries.add({ ...FIRST, sql: `${"x".repeat(length)}a` }, 1);
    strictEqual(retries.take({ ...FIRST, sql: `${"x".repeat(length)}b` }), expected);
  }
});

Deno.test("ExpectedRetries matches other values after three conflicts, until such a transaction commits", () => {
  const retries = new ExpectedRetries().of(() => "own");
  const similar = (value: number) => ({ sql: `SELECT ${value}, ?`, parameters: [value] });
  const counts = [1, 2, 3, 4].map((value) => (retries.add(similar(value), 0), retries.take(similar(9))));
  deepStrictEqual(counts, [undefined, undefined, 1, 2]);
  retries.finish(similar(8));
  strictEqual(retries.take(similar(9)), undefined);
  for (const value of [1, 2, 3]) retries.add(similar(value), 0);
  strictEqual(retries.take(similar(9)), undefined, "overlapping conflicts are not retries of each other");
});
