import { deepEqual, equal, throws } from "node:assert/strict";
import { codeOf, errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { KEPT, SCHEMA, STATE } from "../../../tests/support/rebuild_cases.ts";
import { CHECK_ORPHANS, modeStatement } from "../../sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../base/limits.ts";

const DELETE = "DELETE FROM author WHERE id = 1";

async function open(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  return database;
}

Deno.test("a guarded statement is undone if it runs an action, but may fire triggers", async () => {
  const database = await open();
  const client = { foreignKeys: true, guardsForeignKeys: true };
  database.batch([
    "CREATE TABLE tree (id PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE)",
    "INSERT INTO tree VALUES (1, NULL), (2, 1)",
    "CREATE TRIGGER logged AFTER INSERT ON author BEGIN INSERT INTO log VALUES (1); END",
  ]);
  for (const sql of [DELETE, "DELETE FROM tree WHERE id = 1"]) {
    throws(() => database.execute(sql, [], { client }), /action would change rows/);
  }
  throws(() => database.inside(modeStatement("guarded"), DELETE), /action would change rows/);
  database.inside("INSERT INTO author (id) VALUES (3)", "DELETE FROM author WHERE id = 3");
  database.commitTransaction();
  deepEqual(await database.rows(STATE), [[KEPT]]);
});

Deno.test("CHECK_ORPHANS finds a transaction's new orphans, and the next request has foreign keys again", async () => {
  const database = await open();
  database.inside(modeStatement("off"), CHECK_ORPHANS, DELETE);
  equal(codeOf(() => database.inside(CHECK_ORPHANS)), "constraint_failed");
  database.writer.rollBackTransaction();
  database.execute(DELETE);
  deepEqual(await database.rows(STATE), [["3:2:b1 / null"]]);
});

Deno.test("a commit whose late actions fail undoes them, and reports their own error", async () => {
  for (const raise of ["FAIL", "ROLLBACK"]) {
    const database = await open();
    database.execute(`CREATE TRIGGER stop AFTER UPDATE ON note BEGIN SELECT RAISE(${raise}, 'stop'); END`);
    database.inside(
      "CREATE TABLE n (id PRIMARY KEY, name, email)",
      "INSERT INTO n SELECT * FROM author WHERE id = 2",
      "DROP TABLE author",
      "ALTER TABLE n RENAME TO author",
    );
    throws(() => database.commitTransaction(), /stop/);
    equal(database.writer.hasTransaction, raise === "FAIL");
    deepEqual(database.inside(STATE).rows, [[KEPT]]);
  }
});

Deno.test("a rebuild or a checked batch fails if there are too many orphans to remember", async () => {
  const database = await open();
  const value = LIMITS.foreignKeyViolationsMax;
  const series = `WITH RECURSIVE n (i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n LIMIT ${value + 1})`;
  database.execute(`${series} INSERT INTO book (author) SELECT i FROM n`, [], {
    client: { foreignKeys: false },
  });
  for (const first of ["PRAGMA foreign_keys = OFF", "CREATE TABLE b AS SELECT * FROM author"]) {
    equal(errorOf(() => database.batch([first, "DROP TABLE author"])).details.limit?.value, value);
  }
});
