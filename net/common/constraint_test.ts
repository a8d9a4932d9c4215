import { deepStrictEqual } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { toErrorBody } from "./error_body.ts";

Deno.test("a constraint error reports the constraint's kind and columns", async () => {
  const database = await SqlDatabase.open();
  database.batch([
    'CREATE TABLE t (id INTEGER PRIMARY KEY, a, "b, c", n NOT NULL DEFAULT 1, p CONSTRAINT positive CHECK (p > 0), q CHECK (q <> 7), UNIQUE (a, "b, c"))',
    "CREATE UNIQUE INDEX lower_n ON t (lower(n))",
    "CREATE TABLE child (t REFERENCES t)",
    "CREATE TABLE s (k TEXT PRIMARY KEY, i INTEGER) STRICT, WITHOUT ROWID",
    "CREATE TRIGGER no_nine BEFORE INSERT ON t WHEN new.p = 9 BEGIN SELECT raise(ABORT, 'UNIQUE constraint failed: x.y'); END",
    'INSERT INTO t (id, a, "b, c") VALUES (1, 1, 2)',
    "INSERT INTO s VALUES ('x', 1)",
  ]);
  const expected: [string, object | undefined][] = [
    ["INSERT INTO t (id) VALUES (1)", { kind: "unique", columns: ["t.id"] }],
    ['INSERT INTO t (a, "b, c", n) VALUES (1, 2, 3)', { kind: "unique", columns: ["t.a", "t.b, c"] }],
    ["INSERT INTO t (a) VALUES (2)", { kind: "unique", columns: [], name: "lower_n" }],
    ["INSERT INTO t (n) VALUES (NULL)", { kind: "not_null", columns: ["t.n"] }],
    ["INSERT INTO t (n, p) VALUES (5, 0)", { kind: "check", columns: [], name: "positive" }],
    ["INSERT INTO t (n, q) VALUES (5, 7)", { kind: "check", columns: [], name: "q <> 7" }],
    ["INSERT INTO child VALUES (5)", { kind: "foreign_key", columns: [] }],
    ["INSERT INTO s VALUES ('x', 2)", { kind: "unique", columns: ["s.k"] }],
    ["INSERT INTO s VALUES ('y', 'z')", { kind: "datatype", columns: ["s.i"] }],
    ["INSERT INTO t (n, p) VALUES (5, 9)", undefined],
    ["INSERT INTO none VALUES (1)", undefined],
  ];
  for (const [sql, wanted] of expected) {
    for (const run of [() => database.execute(sql), () => database.batch(["SELECT 1", sql])]) {
      deepStrictEqual(constraintIn(run), wanted, sql);
    }
  }
});

function constraintIn(run: () => unknown): object | undefined {
  try {
    run();
  } catch (error) {
    if (error instanceof NodeError) return toErrorBody(error).error.constraint;
    throw error;
  }
  throw new Error("Expected the statement to fail");
}
