import { strictEqual } from "node:assert/strict";
import { normalizedText } from "./normalized_text.ts";

Deno.test("normalized text has no values, comments or repeated list items", () => {
  const cases = [
    [`/* 7 */ SELECT "a 1", t2.b\n FROM t2 -- 'x'\n;`, `SELECT "a 1", t2.b FROM t2`],
    ["SELECT 'it''s', X'0a', 1.5e-7, 0x1F, -3, a-3, ?2, :n, TRUE", "SELECT ?, ?, ?, ?, ?, a-?, ?, ?, ?"],
    ["SELECT a IN(1, -2, ')', ?), b IN (c, 1) ORDER BY 1", "SELECT a IN (?), b IN (c, ?) ORDER BY 1"],
    ["INSERT INTO t VALUES (1, NULL), ('a', 2) RETURNING a", "INSERT INTO t VALUES (?, ?) RETURNING a"],
    ["INSERT INTO t VALUES (1, abs(2)), (3, abs(4))", "INSERT INTO t VALUES (?, abs(?))"],
    ["SELECT 'a' AS `a`, b + 1 AS `b + 1`, c AS `d`", 'SELECT ? AS "?", b + ? AS "?", c AS `d`'],
    [
      "SELECT `a`, `b+1` FROM (SELECT ('a') AS `a`, b+1 AS `b+1`)",
      'SELECT "?", "?" FROM (SELECT (?) AS "?", b+? AS "?")',
    ],
    // A no-break space is part of a name. If it also matched as white space, this would take exponential time.
    [`a IN (${":a\u00a0,".repeat(60)}b)`, `a IN (${"?,".repeat(60)}b)`],
    [`INSERT INTO t VALUES ${"(1, 'abc'), ".repeat(20_000)}(1, 2)`, "INSERT INTO t VALUES (?, ?)…"],
    [`SELECT ${"a".repeat(5_000)}`, `SELECT ${"a".repeat(3_993)}…`],
  ];
  for (const [sql, text] of cases) strictEqual(normalizedText(sql!, "exact"), text);
});

Deno.test("text that may be a value is hidden if the statement did not compile", () => {
  strictEqual(normalizedText(`SELECT "t"."a", "Ann" FROM "t"`, "ambiguous"), `SELECT "t"."a", "?" FROM "t"`);
  strictEqual(normalizedText("SELECT 'O\\'Brien' FROM t", "broken"), "SELECT ?…");
  strictEqual(normalizedText("SELECT 'Ann", "broken"), "SELECT ?");
  strictEqual(normalizedText("SELECT [a, Ann", "broken"), 'SELECT "?"');
});
