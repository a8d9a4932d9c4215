import assert from "node:assert/strict";
import { canBeDeeperThan, expressionDepth as depthUpTo } from "./expression_depth.ts";

const expressionDepth = (sql: string) => depthUpTo(sql, Infinity);

Deno.test("a chain of one operator is as deep as it is long", () => {
  assert.equal(expressionDepth("SELECT 1"), 1);
  assert.equal(expressionDepth(`SELECT 1${"+1".repeat(4_000)}`), 4_001);
  assert.equal(expressionDepth(`SELECT 'a'${" || 'a'".repeat(50)}`), 51);
  assert.equal(expressionDepth(`SELECT a IS DISTINCT FROM b${" IS DISTINCT FROM c".repeat(99)}`), 101);
});

Deno.test("runs of different operators are counted separately, and list items do not accumulate", () => {
  const terms = Array.from({ length: 500 }, (_, index) => `a = ${index}`);
  assert.equal(expressionDepth(`SELECT * FROM t WHERE ${terms.join(" OR ")}`), 501);
  assert.equal(
    expressionDepth(`SELECT * FROM t WHERE a IN (${terms.map((_, index) => `-${index}`).join(", ")})`),
    4,
  );
  assert.equal(expressionDepth(`INSERT INTO t VALUES ${terms.map(() => "(1 + 2, 'x')").join(", ")}`), 3);
});

Deno.test("nesting adds to the depth of the enclosing chain", () => {
  // Each parenthesis counts as a level, because it may be a function call.
  assert.equal(expressionDepth("SELECT 1 + (2 + (3 + 4 + 5))"), 7);
  assert.equal(expressionDepth("SELECT CASE WHEN a THEN 1 + 2 ELSE 3 END + 4"), 4);
  const nested = Array.from({ length: 10 }).reduce((inner: string) => `(${inner}${"+1".repeat(400)})`, "1");
  assert.ok(expressionDepth(`SELECT ${nested}`) > 4_000);
});

Deno.test("operators inside literals, names and comments do not count", () => {
  const noise = `'1+1+1' "a+b" [c+d] \`e+f\` /* 1+1 */ x'00' 1.5 -- 2+2\n`;
  assert.equal(expressionDepth(`SELECT ${noise}`), 1);
  assert.equal(expressionDepth("SELECT 'it''s + it' + 1"), 2);
  assert.equal(expressionDepth("SELECT 'never closed + 1"), 1);
});

Deno.test("literals in a list hide no operator", () => {
  for (const literals of ["1, 2.5,NULL, x'00', 'a'',b',", "',', '(', '+',", "1,".repeat(200)]) {
    assert.equal(expressionDepth(`SELECT 0, ${literals} 1 + 'a' || 'b', 2`), 3);
    assert.equal(expressionDepth(`SELECT 0, ${literals} 'a, 1 + 1', 2`), 1);
  }
});

Deno.test("unbalanced SQL is scanned without error and left for SQLite to reject", () => {
  for (const text of [")))", "(((", "CASE CASE", "END END", "", "/*", "'"]) {
    assert.ok(expressionDepth(text) >= 1);
  }
});

Deno.test("scanning stops when nesting exceeds the limit", () => {
  for (const open of ["(", "CASE ", "f("]) {
    assert.equal(depthUpTo(`SELECT ${open.repeat(400_000)}`, 1_000), 1_001);
  }
  assert.equal(depthUpTo(`SELECT ${"(".repeat(990)}1${")".repeat(990)}`, 1_000), 991);
});

Deno.test("short SQL needs no scan", () => {
  const deepest = `SELECT 1${"+1".repeat(1_000)}`;
  assert.ok(expressionDepth(deepest) > 1_000 && canBeDeeperThan(1_000, deepest.length));
  assert.equal(canBeDeeperThan(1_000, 1_999), false);
});
