/** A scope that is too narrow lets an undo ignore a row that a later trigger would have reached. */
import { deepEqual, equal } from "node:assert/strict";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import type { TableFacts } from "./changed_rows.ts";
import { namesIn, type Scope, scopeOfCondition, scopeOfInsert, scopesOfReads } from "./trigger_scope.ts";

const ALL = "all rows";

function describe(scope: Scope): string {
  return Array.from(scope, ([column, { side, name }]) => `${column} = ${side}.${name}`).join(", ") || ALL;
}

Deno.test("a condition's scope has only the equalities that every row must meet", () => {
  const cases = {
    "a = new.x AND old.y IS t.b": "a = new.x, b = old.y",
    "(a = new.x AND b > 1)": "a = new.x",
    "a = new.x AND b = 1 OR c": ALL,
    "c BETWEEN 1 AND a = new.x": ALL,
    "CASE WHEN c THEN 1 AND a = new.x AND 1 ELSE 1 END": ALL,
    "a = new.x + 1": ALL,
    "a = new.x = 0": ALL,
    "a IS NOT new.x": ALL,
    "a = 1": ALL,
    "other.a = new.x": ALL,
    "a = new + x": ALL,
  };
  for (const [condition, expected] of Object.entries(cases)) {
    equal(describe(scopeOfCondition("t", [...tokensOf(condition)])), expected, condition);
  }
});

Deno.test("an insert's scope has only the values that are in each key that it could violate", () => {
  const scopeOf = (sql: string, ...keys: string[][]): string => {
    const uniqueKeys = keys.map((columns) => ({
      columns,
      parts: columns.map((name) => ({ sql: `"${name}"` })),
    }));
    const facts = { stored: ["a", "B"], uniqueKeys } as unknown as TableFacts;
    return describe(scopeOfInsert([...tokensOf(`INSERT OR IGNORE INTO t ${sql}`)], facts));
  };
  equal(scopeOf("VALUES (new.x, new.y)", ["B"]), "b = new.y");
  equal(scopeOf("(b, a) VALUES (new.x, new.y)", ["B"]), "b = new.x");
  equal(scopeOf("(b) VALUES (new.x)", ["a"], ["B"]), "b = new.x");
  equal(scopeOf("VALUES (new.x, new.y)", ["a"], ["B"]), ALL);
  equal(scopeOf("VALUES (new.x + 1, 2)", ["a", "B"]), ALL);
  equal(scopeOf("VALUES (new.x, 1), (new.y, 2)", ["a"]), ALL);
  equal(scopeOf("(a) SELECT (new.x) + 1", ["a"]), ALL);
});

Deno.test("each read of a table has its own scope, which is limited only by a WHERE that follows it", () => {
  const cases = {
    "(SELECT 1 FROM t WHERE a = new.x) AND b = new.y": ["a = new.x"],
    "(SELECT 1 FROM u WHERE b = new.y) + (SELECT 1 FROM t WHERE a = new.x)": ["a = new.x"],
    "(SELECT 1 FROM t WHERE a = new.x) + (SELECT 1 FROM u JOIN t USING (a))": ["a = new.x", ALL],
    "DELETE FROM t WHERE a = new.x AND b IN (SELECT b FROM t)": [ALL],
    "SELECT 1 FROM t ORDER BY a = new.x": [ALL],
    "SELECT 1 FROM t LIMIT a = new.x": [ALL],
    "SELECT 1 FROM u, t WHERE a = new.x": [ALL],
  };
  for (const [sql, expected] of Object.entries(cases)) {
    deepEqual(scopesOfReads("t", [...tokensOf(sql)]).map(describe), expected, sql);
  }
});

Deno.test("a column of the trigger's own row is not a name of the statement's table", () => {
  deepEqual(namesIn([...tokensOf("A + new.b")]), ["a", "+", "new", "."]);
});
