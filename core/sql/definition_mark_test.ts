import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { SqlDatabase } from "../../tests/support/sql_database.ts";
import { definitionDigest, definitionMark, markedDefinitions } from "./definition_mark.ts";

const TABLE = "CREATE TABLE t (a)";
/** Nodes of different versions must compute the same mark. */
const MARK = "/*tables1 t=e467dda6815c */";

Deno.test("definitionMark() keeps its format, and survives any table name", () => {
  strictEqual(definitionMark(new Map([["t", definitionDigest([TABLE])]])), MARK);
  const digests = new Map([["a b+=&*/%é", "1"], ["t", "2"]]);
  deepStrictEqual(markedDefinitions(`SELECT 1;${definitionMark(digests)}`), [...digests]);
  deepStrictEqual(markedDefinitions(`SELECT '${MARK}'`), []);
});

Deno.test("a marked statement fails once its table has changed, although it was cached", async () => {
  const database = await SqlDatabase.open();
  const [write, query] = [`/*mysql*/${MARK}INSERT INTO t (a) VALUES (1)`, `SELECT a FROM t;${MARK}`];
  database.batch([TABLE, "CREATE INDEX i ON t (a)", "CREATE TABLE other (a)"]);
  for (const sql of [write, query]) database.execute(sql);
  database.execute("CREATE UNIQUE INDEX u ON t (a + 1)");
  for (const sql of [write, query]) throws(() => database.execute(sql), /a table has changed/);
  database.close();
});
