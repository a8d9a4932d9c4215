import { deepEqual, equal } from "node:assert/strict";
import { hasSeveral, selectedStatements, statementAt, statementsIn } from "./script.ts";

const TEXT = "SELECT 1;\n-- a comment\nSELECT 1 ;;  SELECT ';' -- end";

Deno.test("statementsIn() finds the offset of each statement, including duplicates", () => {
  deepEqual(statementsIn(TEXT).map(({ start, text }) => [start, text]), [
    [0, "SELECT 1"],
    [23, "SELECT 1"],
    [36, "SELECT ';' -- end"],
  ]);
});

Deno.test("hasSeveral() ignores empty statements", () => {
  deepEqual(["", "SELECT 1;;", TEXT].map(hasSeveral), [false, false, true]);
});

Deno.test("statementAt() returns the statement at or before the cursor", () => {
  const statements = statementsIn(TEXT);
  equal(statementAt(statements, 3)?.start, 0);
  equal(statementAt(statements, 12)?.start, 0);
  equal(statementAt(statements, 23)?.start, 23);
  equal(statementAt(statementsIn("  -- first\nSELECT 1"), 0)?.start, 11);
  equal(statementAt([], 0), undefined);
});

Deno.test("selectedStatements() returns the selection, or else the statement at the cursor", () => {
  deepEqual(selectedStatements(TEXT, { from: 0, to: 33 }).map(({ start }) => start), [0, 23]);
  deepEqual(selectedStatements(TEXT, { from: 30, to: 30 }).map(({ start }) => start), [23]);
  deepEqual(
    selectedStatements(TEXT, { from: 9, to: 10 }).map(({ start }) => start),
    [0],
    "only whitespace is selected",
  );
});
