import { deepEqual, throws } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { REDEFINE_TABLE, RENAME_INDEX } from "../../sql_text/schema_statements.ts";

const SAME = '[["a", "a"], ["b", "b"]]';

Deno.test("a schema change with invalid arguments names the problem", async () => {
  const database = await SqlDatabase.open();
  database.inside(
    "CREATE TABLE t (a, b)",
    "CREATE INDEX i ON t (a)",
    "CREATE TABLE h (a)",
    "CREATE TEMP TABLE h (a)",
  );
  const cases = [
    [RENAME_INDEX, ["i"], /two names/],
    [RENAME_INDEX, ["i", "walraft_i"], /reserved/],
    [RENAME_INDEX, ["i", "sqlite_i"], /reserved/],
    [RENAME_INDEX, ["i", "T"], /already exists/],
    [REDEFINE_TABLE, ["t", "(a)"], /needs a table name/],
    [REDEFINE_TABLE, ["t", "(a)", '["aa"]'], /as JSON/],
    [REDEFINE_TABLE, ["t", "(a)", '[[1, "a"]]'], /as JSON/],
    [REDEFINE_TABLE, ["walraft_t", "(a)", "[]"], /belongs to walraft/],
    [REDEFINE_TABLE, ["h", "(a)", "[]"], /temporary/],
  ] as const;
  for (const [sql, parameters, message] of cases) throws(() => database.inside({ sql, parameters }), message);
});

Deno.test("a table is copied whenever its stored rows do not fit the new definition", async () => {
  const database = await SqlDatabase.open();
  const cases = [
    ["(a, b)", "(a, b)", '[["a", "b"], ["b", "a"]]', [6, 5]],
    ["(a, b)", "(a, b)", '[["a", "a"]]', [5, null]],
    ["(a, b)", "(a, b)", '[["a", "a"], ["b", null, 7]]', [5, 7]],
    ["(a, b)", "(a, b, c)", '[["a", "a"], ["b", "b"], ["c", "a"]]', [5, 6, 5]],
    ["(a, b)", "(a, b, c DEFAULT (abs(-7)))", SAME, [5, 6, 7]],
    ["(a, b)", "(a, b, c AS (a + b) STORED)", SAME, [5, 6, 11]],
    ["(a, b, c AS (a + b))", "(a, b, c)", '[["a", "a"], ["b", "b"], ["c", "c"]]', [5, 6, 11]],
    ["(a INT PRIMARY KEY, b)", "(a INTEGER PRIMARY KEY, b)", SAME, [5, 6]],
    ["(a INTEGER PRIMARY KEY, b INTEGER)", "(a INTEGER, b INTEGER PRIMARY KEY)", SAME, [5, 6]],
    ["(a PRIMARY KEY, b)", "(a PRIMARY KEY, b) WITHOUT ROWID", SAME, [5, 6]],
    ["(a, b)", "(a, b, UNIQUE (b))", SAME, [5, 6]],
  ] as const;
  for (const [before, after, sources, row] of cases) {
    database.inside(`CREATE TABLE t ${before}`, "INSERT INTO t VALUES (5, 6)");
    database.inside({ sql: REDEFINE_TABLE, parameters: ["t", after, sources] });
    deepEqual(
      database.inside("SELECT * FROM t, pragma_integrity_check").rows,
      [[...row, "ok"]],
      after + sources,
    );
    database.writer.rollBackTransaction();
  }
});

Deno.test("a redefinition that the rows or a view contradict changes nothing", async () => {
  const database = await SqlDatabase.open();
  database.inside(
    "CREATE TABLE t (a, b)",
    "INSERT INTO t VALUES (5, NULL)",
    "CREATE VIEW v AS SELECT b FROM t",
  );
  const cases = [
    ["(a)", '[["a", "a"]]', /no such column/],
    ["(a, b NOT NULL)", SAME, /NULL/],
    ["(a, b, c NOT NULL)", SAME, /NULL/],
    ["(a, b)", '[["a", "missing"]]', /missing/],
  ] as const;
  for (const [definition, sources, message] of cases) {
    throws(() => database.inside({ sql: REDEFINE_TABLE, parameters: ["t", definition, sources] }), message);
    deepEqual(database.inside("SELECT * FROM t, v").rows, [[5, null, null]]);
  }
});
