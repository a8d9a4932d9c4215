import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { differenceOf, DOCUMENTED, type Outcome } from "./verdict.ts";

const selected = (...values: string[]): Outcome => ({
  result: { columns: [], rows: values.map((value) => [value]) },
});
const stored = (type: string, ...values: string[]): Outcome => ({
  result: { changes: 1, insertId: 0 },
  table: {
    name: "t",
    columns: [{ name: "code", type, edges: [] }],
    keys: ["UNIQUE (code)"],
    rows: values.map((value) => [value]),
  },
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

Deno.test("the documented differences do not cover similar bugs", () => {
  const rowsFor = (expected: Outcome, actual: Outcome): string[] =>
    Object.keys(DOCUMENTED).filter((row) => DOCUMENTED[row]!({ text: "", expected, actual }));
  const outOfRange = { result: { error: 1264, message: "Out of range value" } };
  deepStrictEqual(rowsFor(selected("12345678901234.56"), outOfRange), ["Large numbers"]);
  deepStrictEqual(rowsFor(selected("1234567890123.45"), outOfRange), []);
  deepStrictEqual(rowsFor(selected("12345678901234.56"), selected("12345678901234.6")), []);
  const duplicate = { result: { error: 1062, message: "Duplicate entry" } };
  deepStrictEqual(rowsFor(duplicate, stored("CHAR(8)", "émile", "Émile")), ["Non-ASCII letters"]);
  deepStrictEqual(rowsFor(duplicate, stored("CHAR(8)", "émile", "éMILE")), []);
  deepStrictEqual(rowsFor(duplicate, stored("CHAR(8) COLLATE utf8mb4_0900_bin", "émile", "Émile")), []);
});
