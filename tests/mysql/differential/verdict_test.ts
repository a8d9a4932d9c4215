import { strictEqual } from "node:assert/strict";
import { documentedRow } from "./documented.ts";
import { clause } from "./statement.ts";
import { differenceOf, hasNewScan, type Outcome } from "./verdict.ts";

const selected = (...values: string[]): Outcome => ({
  result: { columns: [], rows: values.map((value) => [value]) },
});
const stored = (type: string, ...values: string[]): Outcome => ({
  result: { changes: 1, insertId: 0 },
  tables: [{
    name: "t",
    columns: [{ name: "code", type, edges: [] }],
    keys: ["UNIQUE (code)"],
    rows: values.map((value) => [value]),
  }],
});

Deno.test("differenceOf() ignores row order and letter case only where MySQL leaves them open", () => {
  strictEqual(differenceOf({}, selected("a", "b"), selected("b", "a")), undefined);
  strictEqual(differenceOf({ isOrdered: true }, selected("a", "b"), selected("b", "a")), "wrong result");
  strictEqual(differenceOf({}, selected("a"), selected("A")), "wrong result");
  strictEqual(differenceOf({ ignoresCase: true }, selected("a"), selected("A")), undefined);
  strictEqual(differenceOf({ ignoresCase: true }, selected("a"), selected("a", "A")), "wrong result");
  strictEqual(differenceOf({}, selected("0.20"), selected("0.2")), "wrong result");
  strictEqual(differenceOf({}, stored("TEXT", "a"), stored("TEXT", "b")), "wrong stored rows");
});

Deno.test("the documented differences do not cover similar bugs", async () => {
  const rowFor = (
    expected: Outcome,
    actual: Outcome,
    sql = "",
    isEqual = true,
  ): Promise<string | undefined> =>
    documentedRow(
      { statement: { tree: clause(sql) }, tables: [], expected, actual },
      () => Promise.resolve(isEqual),
    );
  const sql = "name < CAST(x'00' AS CHAR)";
  strictEqual(await rowFor(selected("0"), selected("1"), sql), "Collations");
  strictEqual(await rowFor(selected("0"), selected("1"), sql, false), undefined);
  strictEqual(await rowFor(stored("TEXT", "0"), stored("TEXT", "1"), sql), undefined);
  const outOfRange = { result: { error: 1264, message: "Out of range value" } };
  strictEqual(await rowFor(selected("12345678901234.56"), outOfRange), "Large numbers");
  strictEqual(await rowFor(selected("1234567890123.45"), outOfRange), undefined);
  strictEqual(await rowFor(selected("12345678901234.56"), selected("12345678901234.6")), undefined);
  const duplicate = { result: { error: 1062, message: "Duplicate entry" } };
  strictEqual(await rowFor(duplicate, stored("CHAR(8)", "émile", "Émile")), undefined);
  strictEqual(await rowFor(stored("DOUBLE", "-0"), stored("DOUBLE", "0")), "Trailing zeros");
  strictEqual(await rowFor(stored("TEXT", "-0"), stored("TEXT", "0")), undefined);
});

Deno.test("hasNewScan() counts only the scans of stored tables", () => {
  const plan = (
    ...steps: (readonly [table: string, type: string, key: string | null])[]
  ): Outcome["result"] => ({
    columns: [],
    rows: steps.map(([table, type, key]) => ["1", "SIMPLE", table, null, type, key, key]),
  });
  const lookup = plan(["t", "ref", "at"]);
  strictEqual(hasNewScan(lookup, plan(["t", "index", "at"])), true);
  strictEqual(hasNewScan(lookup, plan(["t", "ref", "at"], ["main.u", "ALL", null])), true);
  strictEqual(hasNewScan(lookup, plan(["t", "range", "at"], ["walraft_spellings", "ALL", null])), false);
  strictEqual(hasNewScan(plan(["t", "ALL", null]), lookup), false);
});
