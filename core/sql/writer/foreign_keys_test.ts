import { deepEqual, equal, match, throws } from "node:assert/strict";
import { codeOf, errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ACCEPTED, KEPT, REBUILD_CASES, SCHEMA, STATE } from "../../../tests/support/rebuild_cases.ts";
import { CHECK_ORPHANS, modeStatement } from "../../sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../base/limits.ts";

const DELETE = "DELETE FROM author WHERE id = 1";

async function open(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  return database;
}

Deno.test("DROP TABLE changes no other table, and succeeds only after a full copy", async () => {
  const accepted: string[] = [];
  for (const [name, { before = [], script, intended }] of Object.entries(REBUILD_CASES)) {
    const database = await open();
    for (const sql of before) database.execute(sql);
    try {
      database.inside(...script);
      database.commitTransaction();
      accepted.push(name);
    } catch (error) {
      match(String(error), /Cannot drop the table|would be duplicated|no such table: main.author/, name);
      database.writer.rollBackTransaction();
    }
    deepEqual(await database.rows(STATE), [[accepted.includes(name) ? intended : KEPT]], name);
  }
  deepEqual(accepted, ACCEPTED);
});

Deno.test("a lone DROP TABLE fails while rows refer to the table, unless foreign keys are off", async () => {
  const database = await open();
  throws(() => database.execute("DROP TABLE author"), /rows of book refer to it.*one transaction or batch/);
  database.execute("EXPLAIN DROP TABLE author");
  database.execute("DROP TABLE author", [], { client: { foreignKeys: false } });
  database.execute("DROP TABLE IF EXISTS author");
  // These rows are orphans already, so they do not keep an empty table from being dropped.
  database.batch([SCHEMA[0]!, "DROP TABLE author"]);
  deepEqual(await database.rows(STATE), [[KEPT]]);
});

Deno.test("the mode guarded runs no action, and its commit fails on new orphans", async () => {
  const database = await open();
  database.inside(modeStatement("guarded"), DELETE, modeStatement("on"));
  throws(() => database.commitTransaction(), /FOREIGN KEY constraint failed/);
  database.inside("INSERT INTO author (id) VALUES (1)");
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
