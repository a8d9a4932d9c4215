import { match, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

Deno.test("a schema change commits the open transaction first", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  for (const [n, sql] of ["CREATE TABLE u (a INT)", "ALTER DATABASE main COLLATE utf8mb4_bin"].entries()) {
    await a.run("BEGIN", `UPDATE t SET n = ${n}`, sql, "ROLLBACK");
    await a.expect("SELECT n FROM t", String(n));
  }
  match(String(await a.query("SHOW CREATE DATABASE main")), /utf8mb4_bin/);
});

Deno.test("IF EXISTS and foreign keys decide whether a table changes", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    "CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES t (id))",
    "CREATE VIEW v AS SELECT 1",
    "DROP TABLE IF EXISTS v",
  );
  await a.expect("CREATE TABLE IF NOT EXISTS t SELECT 2 AS id, 20 AS n; SELECT n FROM t", "10");
  await a.expect("DROP TABLE t", 3730);
  await a.expect("TRUNCATE t", 1701);
  await a.expect(
    "SET foreign_key_checks = 0; TRUNCATE t; INSERT INTO t (n) VALUES (5); SELECT * FROM t",
    "1,5",
  );
  await a.run("CREATE DATABASE plain", "CREATE TABLE plain.u (a INT)", "TRUNCATE plain.u");
});

Deno.test("database statements report every failure except the one that their condition names", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("CREATE DATABASE main", 1007);
  await a.expect("ALTER DATABASE missing COLLATE utf8mb4_bin", 1049);
  await a.expect("DROP DATABASE missing", 1008);
  await a.run("DROP DATABASE IF EXISTS missing", "CREATE DATABASE IF NOT EXISTS main COLLATE utf8mb4_bin");
  await a.expect("CREATE TABLE u (s TEXT); INSERT INTO u VALUES ('a'); SELECT s = 'A' FROM u", "1");
  sessions.faults.dropDatabase = () => Promise.reject(new NodeError("commit_unknown", "No response"));
  await a.expect("DROP DATABASE IF EXISTS main", 1105);
  sessions.faults.listDatabases = () => Promise.reject(new NodeError("no_leader", "There is no leader"));
  await a.run("CREATE DATABASE committed");
});

Deno.test("KILL rejects a malformed or unknown ID", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("KILL 'x'", 1064);
  await a.expect("KILL 99", 1094);
  await a.expect("KILL QUERY '1-99'", 1305);
});

Deno.test("ANALYZE TABLE keeps no lock, and reports a failure as a row unless it was canceled", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  const report = async (client = a): Promise<string> => String(await client.query("ANALYZE TABLE t"));
  match(
    await report(
      sessions.connect(1, {
        principal: { id: "reader", role: "client", grants: [{ database: "*", right: "read" }] },
      }),
    ),
    /write permission/,
  );
  await a.run("START TRANSACTION READ ONLY");
  match(await report(), /Not analyzed: .*READ ONLY/);
  await a.run("BEGIN");
  match(await report(), /^main.t,analyze,status,OK$/);
  await b.run("DELETE FROM t");
  sessions.faults.write = () => Promise.reject(new NodeError("disk_full", "The disk is full"));
  match(await report(), /Error,The disk is full.*Operation failed/);
  sessions.faults.write = () => Promise.reject(new NodeError("cancelled", "Canceled"));
  await a.expect("ANALYZE TABLE t", 1317);
});

Deno.test("ANALYZE TABLE uses the client's table lock, and fails if that lock is lost", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  const { cluster } = sessions;
  await a.run("LOCK TABLES t WRITE", "DELETE FROM t");
  await a.expect("ANALYZE TABLE t", "main.t,analyze,status,OK");
  // A waiting writer ends the idle transaction.
  await b.run("SET innodb_lock_wait_timeout = 60", "SET walraft_statement_timeout = 60000");
  const write = b.send("UPDATE t SET n = 11");
  await cluster.advance(LIMITS.transactionIdleMsMax + 1_000, 1_000);
  strictEqual(await cluster.finish(write), "ok");
  strictEqual(typeof await a.query("ANALYZE TABLE t"), "number");
});

Deno.test("a rejected schema change commits nothing", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("START TRANSACTION READ ONLY; DROP TABLE t", 1792);
  await a.run("BEGIN", "DELETE FROM t", "CREATE TEMPORARY TABLE scratch (a INT)", "TRUNCATE scratch");
  await a.expect("CREATE TABLE u (a INT)", 1235);
  await a.expect("ROLLBACK; SELECT n FROM t", "10");
  await a.run("CREATE DATABASE plain", "CREATE TABLE plain.u (a INT, UNIQUE KEY k (a))");
  await a.expect("INSERT INTO plain.u VALUES (1), (1)", 1062);
});

Deno.test("a view that was stored with * keeps its columns when its table is altered", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  // The columns of a missing table are unknown, so this view is stored with *.
  await a.run("CREATE VIEW v AS SELECT * FROM later");
  const statements = [{ sql: "CREATE TABLE later AS SELECT 1 AS n", parameters: [] }];
  const request = { database: "main", kind: "batch", statements, timeoutMs: 1_000, ...AS_ROWS } as const;
  await sessions.cluster.finish(sessions.cluster.node(1).write(request));
  await a.run("ALTER TABLE later ADD secret INT DEFAULT 2");
  await a.expect("SELECT * FROM v", "1");
});
