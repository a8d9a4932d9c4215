import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { NodeError } from "../../core/base/errors.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { meansEveryRow } from "../../core/sql_text/every_row.ts";
import { requireWhere } from "./change_guard.ts";

Deno.test("meansEveryRow() detects an UPDATE or DELETE without a top-level WHERE clause", () => {
  const texts = [
    "DELETE FROM t",
    "delete\nfrom t;",
    "UPDATE t SET a = 1",
    "UPDATE OR IGNORE t SET a = (SELECT b FROM u WHERE u.id = t.id)",
    "DELETE FROM t -- WHERE id = 1",
    "/* WHERE */ DELETE FROM t /* WHERE id = 1 */",
    "UPDATE t SET a = ' WHERE '",
    'UPDATE t SET "where" = 1, [where] = 2, `where` = 3',
    "UPDATE t SET a = :where, b = $where",
    "WITH old AS (SELECT id FROM t WHERE a = 1) DELETE FROM t",
    "WITH replace AS (SELECT 1) UPDATE t SET a = 1",
    "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 9) DELETE FROM t",
    'DELETE FROM t RETURNING (SELECT 1 WHERE true) AS "where"',
    "UPDATE t SET a = u.a FROM u",
  ];
  for (const sql of texts) assert.ok(meansEveryRow(sql), sql);
});

Deno.test("meansEveryRow() is false for all other statements", () => {
  const texts = [
    "DELETE FROM t WHERE id = 1",
    "UPDATE t SET a = 'x''y' WHERE true RETURNING a",
    "UPDATE t SET a = (1)where(id = 1)",
    "WITH old AS (SELECT 1) DELETE FROM t WHERE id IN old",
    "WITH x AS (SELECT 1) REPLACE INTO t SELECT * FROM x",
    "WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x WHERE true ON CONFLICT DO UPDATE SET a = 1",
    "INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1",
    "SELECT 'DELETE FROM t'",
    "EXPLAIN DELETE FROM t",
    "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM u; END",
    "CALL orders.clean()",
    "DROP TABLE t",
    "",
  ];
  for (const sql of texts) assert.ok(!meansEveryRow(sql), sql);
});

Deno.test("the guard error gives the statement and a fix without revealing values", () => {
  const statements = [{ sql: "DELETE FROM t WHERE id = 1" }, { sql: "UPDATE person SET name = 'Ada'" }];
  assert.throws(() => requireWhere(statements), (error: NodeError) => {
    assert.equal(error.code, "statement_refused");
    assert.equal(error.details.statement_index, 1);
    assert.match(error.message, /statement 2 of 2, UPDATE person SET name = \?: .*write WHERE true/);
    return true;
  });
  requireWhere(statements.slice(0, 1));
});

/** SQLite is the oracle: a statement lacks an effective WHERE clause if and only if it changes every row. */
Deno.test("meansEveryRow() agrees with SQLite on random statements", () => {
  const random = new SeededRandom(7);
  const pick = <T>(items: readonly T[]): T => random.pick(items);
  using database = new DatabaseSync(":memory:");
  database.exec('CREATE TABLE t(id INTEGER PRIMARY KEY, a, "where")');
  const gaps = [" ", "\n", "/* WHERE id = 9 */", " -- WHERE id = 9\n"];
  const values = [
    "1",
    "' WHERE id = 9'",
    "(SELECT 1 WHERE true)",
    '"where"',
    "(SELECT max(id) FROM t WHERE id > 0)",
  ];
  let rejected = 0;
  for (let run = 0; run < 300; run++) {
    const tables = pick(["", "WITH old AS (SELECT 1 AS id WHERE true)", "WITH replace AS (SELECT 2)"]);
    const change = pick([
      "DELETE FROM t",
      `UPDATE t SET a = ${pick(values)}`,
      `UPDATE t SET "where" = ${pick(values)}`,
    ]);
    const condition = pick(["", `${pick(["WHERE", "where"])}${pick(gaps)}id = 1`]);
    const sql = [tables, change, condition, pick(["", "RETURNING id"])].join(pick(gaps));
    database.exec("DELETE FROM t; INSERT INTO t(id) VALUES (1), (2), (3)");
    const changed = database.prepare(sql).all().length ||
      Number(database.prepare("SELECT changes() AS n").get()?.n);
    assert.equal(meansEveryRow(sql), changed === 3, sql);
    rejected += changed === 3 ? 1 : 0;
  }
  assert.ok(rejected > 50 && rejected < 250, `${rejected} of 300 statements changed every row`);
});
