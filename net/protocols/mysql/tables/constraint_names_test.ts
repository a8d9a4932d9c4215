import { deepStrictEqual } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

Deno.test("generated constraint names follow a rename, which copies no rows", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    "CREATE TABLE c (p INT CHECK (p > 0), g INT AS (p + 1) STORED, CHECK (p < 9), CONSTRAINT own_chk_7 CHECK (p <> 5))",
  );
  await a.run(
    "ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES t (id)",
    "INSERT INTO c (p) VALUES (1)",
    "CREATE TABLE n LIKE c",
  );
  const rootOf = (table: string): Promise<unknown> =>
    sessions.cluster.rows(1, `SELECT rootpage FROM sqlite_schema WHERE name = '${table}'`);
  const root = await rootOf("c");
  await a.run("RENAME TABLE c TO o, n TO c");
  deepStrictEqual(await rootOf("o"), root);
  await a.expect("INSERT INTO o (p) VALUES (2)", 1452);
  await a.run("ALTER TABLE c DROP CHECK c_chk_2", "ALTER TABLE o DROP CHECK o_chk_1, RENAME TO w");
  await a.run("ALTER TABLE w DROP CHECK w_chk_2, DROP CHECK own_chk_7, DROP FOREIGN KEY w_ibfk_1");
  await a.expect("INSERT INTO w (p) VALUES (9); SELECT g FROM w", "2|10");
});
