import assert from "node:assert/strict";
import { messageOf } from "../../../../core/base/thrown.ts";
import { SqlDatabase } from "../../../../tests/support/sql_database.ts";
import { adviceForError } from "./script_origin.ts";

Deno.test("turning foreign keys off is advised for an early row, but not for a rejected drop", async () => {
  const db = await SqlDatabase.open();
  db.batch(["CREATE TABLE p (id PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p)"]);
  db.batch(["INSERT INTO p VALUES (1)", "INSERT INTO c VALUES (1)"]);
  const errorOf = (sql: string) => Promise.try(() => db.execute(sql)).then(() => "", messageOf);
  assert.match(adviceForError(await errorOf("INSERT INTO c VALUES (2)"))!, /foreign_keys=OFF/);
  const rejection = await errorOf("DROP TABLE p");
  assert.match(rejection, /FOREIGN KEY constraint failed/);
  assert.equal(adviceForError(rejection), undefined);
  db.close();
});
