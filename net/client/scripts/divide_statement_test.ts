import assert from "node:assert/strict";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import * as fc from "fast-check";
import type { SqlStatement } from "../mod.ts";
import { requestBytesOf } from "./script_statement.ts";
import { divideStatement } from "./divide_statement.ts";

const run = (db: DatabaseSync, { sql, params = [] }: SqlStatement) =>
  db.prepare(sql).run(...params as SQLInputValue[]);

Deno.test("divideStatement() splits an INSERT between rows without changing the result", async () => {
  const value = fc.oneof(
    fc.constantFrom(
      "NULL",
      "1",
      "'a),(b'",
      "'it''s'",
      "x'00ff'",
      '"c"',
      "(1 + (2))",
      "abs(-3)",
      "/* ), */ 4",
    ),
    fc.integer({ min: 0, max: 2_000 }).map((length) => `'${"é'';)".repeat(length / 5)}'`),
    fc.integer({ min: 0, max: 1_000 }).map((length) => `X'${"0aF".repeat(2 * length)}'`),
  );
  const row = fc.tuple(value, value).map((values) => `(${values})`);
  const tails = ["", " ON CONFLICT DO NOTHING", " -- end\n RETURNING a, 'x'"];
  const heads = [
    "INSERT INTO t(a, b) VALUES ",
    'REPLACE INTO "t" values\n',
    "WITH v AS (VALUES (1)) INSERT INTO t VALUES",
    "INSERT INTO t SELECT count(*), 2 FROM t UNION SELECT 3, 4 union /* */ all VALUES ",
    "INSERT INTO t WITH v AS (SELECT 1) SELECT *, 2 FROM v UNION ALL VALUES ",
  ];
  const script = fc.record({
    head: fc.constantFrom(...heads),
    rows: fc.array(row, { minLength: 1, maxLength: 12 }),
    between: fc.constantFrom(",", " ,\n", ", -- next (\n"),
    tail: fc.constantFrom(...tails),
  });
  const db = new DatabaseSync(":memory:");
  db.exec("CREATE TABLE t(a, b); CREATE TABLE whole(a, b); CREATE TABLE c(c)");
  const all = () => db.prepare("SELECT quote(a) AS a, quote(b) AS b FROM t ORDER BY rowid").all();
  await fc.assert(
    fc.property(script, ({ head, rows, between, tail }) => {
      // The quoted identifier "c" is not a valid value, so replace it with a number.
      const sql = (head + rows.join(between) + tail).replaceAll('"c"', "7");
      db.exec("DELETE FROM t");
      run(db, { sql });
      const expected = all();
      db.exec("DELETE FROM t");
      const statements = divideStatement(sql, 3_000);
      for (const statement of statements) run(db, statement);
      assert.deepEqual(all(), expected);
      const rest = head.length + tail.length + Math.max(...rows.map((each) => 2 * each.length));
      for (const statement of statements) assert.ok(requestBytesOf(statement) <= 3_000 + 2 * rest);
    }),
    { seed: 1, numRuns: 200 },
  );
  db.close();
});

Deno.test("divideStatement() does not split a statement whose meaning would change", () => {
  const long = `'${"x".repeat(5_000)}'`;
  for (
    const sql of [
      `INSERT INTO t VALUES (${long}), (2) UNION ALL SELECT 3`,
      `INSERT INTO t SELECT 3 UNION VALUES (${long}), (2)`,
      `INSERT INTO t SELECT ALL ${long}`,
      `INSERT INTO t VALUES (${long}), ((SELECT count(*) FROM t))`,
      `INSERT INTO t SELECT * FROM (VALUES (${long}), (2))`,
      `UPDATE t SET a = ${long} WHERE b IN (VALUES (1), (2))`,
    ]
  ) {
    const [first, ...others] = divideStatement(sql, 10);
    assert.deepEqual(others, [], sql);
    assert.deepEqual(first, { sql: sql.replace(long, "?"), params: ["x".repeat(5_000)] });
  }
  const view = `CREATE VIEW v AS SELECT ${long}`;
  assert.deepEqual(divideStatement(view, 10), [{ sql: view, params: [] }]);
});
