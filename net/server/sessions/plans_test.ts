import { deepStrictEqual, notStrictEqual, strictEqual, throws } from "node:assert/strict";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { checkPlans, PLANNED_LENGTH_MAX, plannedByText, VersionedPlan } from "./plans.ts";
import { plannedStatementsOf } from "./statement_plan.ts";

Deno.test("a plan is reused while its version holds, or while it is still valid", () => {
  const source: { version: number | undefined } = { version: 1 };
  const plan = new VersionedPlan(source);
  const decide = () => ({});
  const first = plan.get(decide);
  strictEqual(plan.get(decide, () => false), first);
  source.version = 2;
  strictEqual(plan.get(decide, () => true), first);
  source.version = 3;
  const second = plan.get(decide, () => false);
  notStrictEqual(second, first);
  source.version = undefined;
  notStrictEqual(plan.get(decide), plan.get(decide));
});

Deno.test("a failed decision does not renew the old plan", () => {
  const source = { version: 1 };
  const plan = new VersionedPlan(source);
  plan.get(() => ({ limit: 1 }));
  source.version = 2;
  throws(() => plan.get(() => JSON.parse("{")), SyntaxError);
  deepStrictEqual(plan.get(() => ({ limit: 2 })), { limit: 2 });
});

Deno.test("the test mode reports a change that the version missed", () => {
  checkPlans();
  const plan = new VersionedPlan({ version: 1 });
  plan.get(() => ({ names: new Set(["a"]) }));
  throws(() => plan.get(() => ({ names: new Set(["b"]) })), /A plan is stale/);
  throws(() => plan.get(() => JSON.parse("{")), /A plan is stale.*SyntaxError/);
  let limit = 1;
  const planned = plannedByText(() => ({ limit }));
  planned("SELECT 1");
  limit = 2;
  throws(() => planned("SELECT 1"), /A plan is stale/);
});

Deno.test("only short SQL is kept, and only a limited amount", () => {
  const planned = plannedByText(() => ({}));
  const [short, long] = ["x".repeat(PLANNED_LENGTH_MAX), "x".repeat(PLANNED_LENGTH_MAX + 1)];
  const first = planned(short);
  strictEqual(planned(short), first);
  notStrictEqual(planned(long), planned(long));
  for (let number = 0; number < 10_000; number++) planned(`SELECT ${number}`);
  notStrictEqual(planned(short), first);
});

Deno.test("planned statements are the scanned ones", () => {
  for (const sql of ["", " ;", "-- a\nSELECT ?2;", "BEGIN; SELECT 1", "SELECT 1; SELECT 2; SELECT 3;"]) {
    for (const _ of [1, 2]) deepStrictEqual([...plannedStatementsOf(sql)], [...statementsOf(sql)]);
  }
});
