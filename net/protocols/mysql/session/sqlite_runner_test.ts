import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import { Command } from "../packets/protocol.ts";

const N = "SELECT n FROM t";

Deno.test("a statement of several SQLite statements is atomic, inside and outside a transaction", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run("CREATE TABLE u (m INT CHECK (m < 5))", "INSERT INTO u VALUES (1)");
  for (const begin of ["DO 1", "BEGIN"]) {
    await a.run(begin, "UPDATE t SET n = 11");
    await a.expect("UPDATE t, u SET n = 0, m = 9", 3819);
    await a.expect(N, "11");
    strictEqual(a.commands.isInTransaction, begin === "BEGIN");
  }
  await a.expect("UPDATE t, u SET n = 0, m = 2; SELECT ROW_COUNT()", "2");
  await a.expect(`ROLLBACK; ${N}`, "11");
  await a.expect("CREATE TABLE copy SELECT * FROM t; SELECT ROW_COUNT()", "1");
});

Deno.test("a session reports its counts, IDs, variables and warnings", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.expect("INSERT INTO t (n) VALUES (1), (2); SELECT LAST_INSERT_ID(), ROW_COUNT()", "2,2");
  await a.expect("SELECT SQL_CALC_FOUND_ROWS n FROM t LIMIT 1; SELECT FOUND_ROWS()", "3");
  await a.expect("UPDATE IGNORE t SET n = 'x' WHERE id = 3; SELECT 1; SELECT @@warning_count", "1");
  await a.expect(`${N}; SELECT @@warning_count, FOUND_ROWS(), LAST_INSERT_ID()`, "0,3,2");
  await a.expect("SELECT n INTO @a FROM t", 1172);
  await a.expect("SELECT 1, 2 INTO @a", 1222);
  await a.run("SELECT 9007199254740993, 1e0 INTO @a, @b", "SELECT n INTO @a FROM t WHERE 0");
  await a.expect("SELECT @a, @b", "9007199254740993,1");
  await a.expect("PREPARE s FROM 'SELECT ?'; EXECUTE s", 1210);
  await a.expect("SET wait_timeout = 1", "ok", 1);
  await a.expect("BEGIN; FLUSH PRIVILEGES", "ok", 0);
  await a.expect("BEGIN; DELETE FROM t; FLUSH PRIVILEGES", 1235);
  await a.expect("DO 1", "ok", 0);
  await a.expect("SET @a = NULL; SELECT @a", "NULL");
  await a.expect("SELECT COUNT(*) INTO @a FROM information_schema.TABLES; SELECT @a", "1");
});

Deno.test("settings, read-only transactions and system schemas reject writes", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run("SET sql_safe_updates = 1", "UPDATE t SET n = 1 WHERE id = 1");
  await a.expect("DELETE FROM t", 1175);
  await a.expect("WITH c AS (SELECT 1) DELETE FROM t", 1175);
  await a.run("TRUNCATE t");
  await a.expect("SET auto_increment_increment = 2; INSERT INTO t (n) VALUES (1)", 1235);
  await a.expect("START TRANSACTION READ ONLY; INSERT INTO t VALUES (5, 5)", 1792);
  await a.run(N, "COMMIT");
  await a.expect("CREATE TABLE mysql.own (a INT)", 1044);
  await a.run("CREATE DATABASE mysql", "CREATE TABLE mysql.own (a INT)");
});

Deno.test("a write whose outcome is unknown is not sent again", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  let count = 0;
  sessions.faults.write = () =>
    Promise.reject(new NodeError("commit_unknown", `No response to write ${++count}`));
  for (
    const sql of ["DELETE FROM t", "DROP TABLE IF EXISTS t", "UPDATE t SET n = IF(0, GET_LOCK(1 + 1, 0), 1)"]
  ) await a.expect(sql, 1105);
  strictEqual(count, 3);
});

Deno.test("a waiting write or BEGIN IMMEDIATE can be canceled", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  const { cluster } = sessions;
  await b.run("BEGIN IMMEDIATE");
  for (const sql of ["DELETE FROM t", "BEGIN IMMEDIATE"]) {
    const kill = new AbortController();
    const outcome = a.send(sql, Command.query, kill.signal);
    await cluster.advance(100);
    kill.abort();
    await cluster.finish(a.commands.cancelWrite());
    strictEqual(await cluster.finish(outcome), 1317);
  }
  await b.expect(`COMMIT; ${N}`, "10");
});

Deno.test("a large result arrives whole or fails, and leaves no file", async () => {
  await using sessions = await MysqlSessions.start(1, { limits: { resultBytesMax: 100_000 } });
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run(`INSERT INTO t (n) VALUES ${Array(11).fill("(1)")}`);
  const sql = "SELECT REPEAT('é', 15000) FROM t";
  await a.expect(sql, Array(12).fill("é".repeat(15_000)).join("|"));
  const node = sessions.cluster.node(1);
  sessions.faults.readSpooled = (result, part) =>
    part === 0
      ? node.readSpooled(result, part)
      : Promise.reject(new NodeError("stopping", "The node is stopping"));
  await a.expect(sql, 1053);
  await a.expect(`SET character_set_results = latin1; ${sql}`, 1235);
  await b.expect(`BEGIN IMMEDIATE; ${sql}`, 1153);
  await sessions.cluster.advance(50);
  deepStrictEqual(sessions.cluster.member(1).disk.list("tmp"), []);
});

Deno.test("only a query that needs no database runs while another cluster has main", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(N);
  let details = {};
  sessions.faults.query = (request) =>
    request.database === "main"
      ? Promise.reject(new NodeError("fleet_unavailable", "No response", { database: "main", ...details }))
      : sessions.cluster.node(1).query(request);
  await a.expect("SELECT 1", 1205);
  details = { cluster: "east" };
  await a.expect("SELECT 1", "1");
  for (const sql of [N, "SHOW TABLES"]) await a.expect(sql, 1205);
});

Deno.test("EXPLAIN reports the access to each table", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  match(
    String(await a.query("EXPLAIN SELECT * FROM t ORDER BY n")),
    /^1,SIMPLE,t,NULL,ALL,[^|]*Using filesort$/,
  );
  match(String(await a.query("EXPLAIN SELECT 1")), /^1,SIMPLE,NULL,/);
});
