import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { boundedNamesOf, ordersRows, summarizes, timeColumnsOf } from "./row_order.ts";

Deno.test("boundedNamesOf() finds quoted and non-ASCII names, and skips comments", () => {
  const cases = {
    "5 > t.id": "id",
    "5 >= номер": "номер",
    '5 > "my t" . "My id"': "my id",
    "5 > /* a */ [id]": "id",
    "id -- a\n < 5": "id",
    "sum(a) OVER (ORDER BY /* a */ `é`)": "é",
    "a > 'id' /* id < 5 */": "",
  };
  for (const [sql, names] of Object.entries(cases)) equal(boundedNamesOf(sql).join(), names, sql);
});

Deno.test("ordersRows() recognizes quoted functions, and names that end in a keyword", () => {
  const ordering = ["knot BETWEEN 1 AND 2", '"max"(id)', "a /* NOT */ BETWEEN 1 AND 2"];
  deepStrictEqual(ordering.filter(ordersRows), ordering);
  deepStrictEqual(
    ["'a < b'", '"order", "max"', "a /* < b */", "a NOT BETWEEN 1 AND 2"].filter(ordersRows),
    [],
  );
});

Deno.test("summarizes() and timeColumnsOf() are not misled by strings, quoted names or comments", () => {
  for (const list of ["sum(a), 'select'", 'sum(a) AS "select"', "sum /* a */ (a)", '"sum"(a)']) {
    ok(summarizes(`SELECT ${list} FROM t`, new Set(["t"])), list);
  }
  deepStrictEqual([...timeColumnsOf("done /* a */ IS /* b */ NULL").nullTested], ["done"]);
});
