import { throws } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";

/** Nodes of different versions must compute the same digest. */
const DEFINITIONS = [["t", "e467dda6815c"]] as const;

Deno.test("a statement with definitions fails once its table has changed, although it was cached", async () => {
  const database = await SqlDatabase.open();
  const run = (sql: string) =>
    database.execute(sql, [], {
      statements: [{ sql, parameters: [], options: { definitions: DEFINITIONS } }],
    });
  const statements = ["INSERT INTO t (a) VALUES (NULL)", "SELECT a FROM t"];
  database.batch(["CREATE TABLE t (a)", "CREATE INDEX i ON t (a)", "CREATE TABLE other (a)"]);
  for (const sql of statements) run(sql);
  database.execute("CREATE UNIQUE INDEX u ON t (a + 1)");
  for (const sql of statements) {
    database.execute(sql);
    throws(() => run(sql), /a table has changed/);
  }
  database.close();
});
