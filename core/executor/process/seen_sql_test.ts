import { deepStrictEqual } from "node:assert/strict";
import { CHECKS_MAX } from "../inline/run_guard.ts";
import { SeenSql } from "./seen_sql.ts";

Deno.test("SeenSql asks for an inspection after one run in any database, until one fails", () => {
  const seen = new SeenSql();
  const asked = [false, false, true, false].map((isApproved) => {
    seen.record("q", isApproved);
    return seen.isWorthInspecting("q");
  });
  deepStrictEqual(asked, [true, false, true, true]);
});

Deno.test("SeenSql discounts the CPU time only of inline SQL that did little work", () => {
  const seen = new SeenSql();
  seen.record("inline", true);
  seen.record("other", false);
  const costOf = (sql: string, checkCount: number): number => seen.costMs([{ sql }], checkCount, 9);
  deepStrictEqual([costOf("inline", 1), costOf("inline", CHECKS_MAX + 1), costOf("other", 1)], [0.5, 9, 9]);
});

Deno.test("SeenSql reports the full CPU time of a slow statement that polled only a few times", () => {
  const seen = new SeenSql();
  seen.record("inline", true);
  deepStrictEqual(seen.costMs([{ sql: "inline" }], 1, 3_000), 3_000);
});

Deno.test("SeenSql discounts a new session's first run, unless it did much work or took long", () => {
  const costOf = (checkCount: number, usedMs: number): number =>
    new SeenSql().costMs([{ sql: "new" }], checkCount, usedMs, true);
  deepStrictEqual([costOf(5, 3), costOf(5_000, 3), costOf(5, 30)], [0.5, 3, 30]);
});
