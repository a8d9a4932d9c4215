import { deepEqual, ok } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { isPlan, toPlanSteps } from "./query_plan.ts";

Deno.test("toPlanSteps() builds a tree from a real plan and flags full scans", () => {
  const db = new DatabaseSync(":memory:");
  db.exec("CREATE TABLE a (id INTEGER PRIMARY KEY, b)");
  const plan = db.prepare("EXPLAIN QUERY PLAN SELECT * FROM a WHERE id = 1 UNION SELECT * FROM a");
  plan.setReadBigInts(true);
  ok(isPlan(plan.columns().map(({ name }) => name)));
  const steps = toPlanSteps(plan.all().map((row) => Object.values(row) as [bigint, bigint, bigint, string]));
  deepEqual(steps.map(({ text }) => text), ["MERGE (UNION)"]);
  const scans = steps[0]?.steps.flatMap((each) => each.steps).filter(({ isScan }) => isScan);
  deepEqual(scans?.map(({ text }) => text), ["SCAN a"]);
});
