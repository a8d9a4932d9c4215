import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const CREATE = "CREATE TEMPORARY TABLE t (d DECIMAL(5, 2))";

Deno.test("a temporary table is rejected wherever it would be lost early", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("shop");
  await a.expect(CREATE, 1235);
  for (const sql of ["USE shop", "LOCK TABLES t READ"]) {
    await sessions.connect().expect(`${CREATE}; ${sql}; DO 1`, 1235);
  }
  await a.run(`${CREATE}; CREATE TABLE kept (a INT); DROP TABLE t`, "BEGIN");
  await a.expect("CREATE TEMPORARY TABLE shop.u (a INT)", 1235);
  await a.run(CREATE);
  await a.expect("CREATE TABLE u (a INT)", 1235);
  await a.expect("INSERT INTO t VALUES (1.239); SELECT d FROM t", "1.24");
  await a.run("SAVEPOINT s", "DROP TABLE t", "ROLLBACK TO s");
  await a.expect("SELECT * FROM t", "1,10");
});

Deno.test("statements for a discarded temporary table never reach the permanent one", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run("CREATE DATABASE shop", "BEGIN", CREATE, "COMMIT", "USE shop", "USE main");
  for (const sql of ["DELETE FROM t", "TRUNCATE t", "ALTER TABLE t ADD c INT"]) await a.expect(sql, 1146);
  await a.run("SET autocommit = 0", "DROP TABLE t");
  await b.run("UPDATE t SET n = 11");
  await a.expect("SELECT * FROM t", "1,11");
});

Deno.test("a rollback keeps the other temporary tables, and a discarded one is protected from any database", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run("CREATE DATABASE shop", "BEGIN", CREATE, "SAVEPOINT s", "ROLLBACK TO s");
  await a.expect("SELECT d FROM t", "");
  await a.run("COMMIT", "BEGIN", CREATE, "INSERT INTO t VALUES (1)", "COMMIT", "USE shop");
  await a.expect("ALTER TABLE main.t DROP n", 1146);
  await b.expect("SELECT * FROM t", "1,10");
});
