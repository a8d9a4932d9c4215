import { ok, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { replacing } from "../../../../core/base/replacing.ts";
import type { Location } from "../../../../core/service/fleet.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

/** Fails with 3572 if another connection holds the write lock. */
const PROBE = "SELECT 1 FROM t LIMIT 1 FOR UPDATE NOWAIT";
const N = "SELECT n FROM t";

Deno.test("autocommit, BEGIN and AND CHAIN begin and commit transactions as in MySQL", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run("SAVEPOINT s", "SET autocommit = 0", "SELECT 1");
  ok(!a.commands.isInTransaction);
  await a.run("UPDATE t SET n = 11", "SET autocommit = 0");
  await b.expect(N, "10");
  await a.run("SET autocommit = 1");
  await b.expect(N, "11");
  await a.run(
    "BEGIN",
    "UPDATE t SET n = 12",
    "BEGIN",
    "UPDATE t SET n = 13",
    "SET autocommit = 1",
    "ROLLBACK",
  );
  await b.expect(N, "12");
  await a.run("START TRANSACTION READ ONLY", "COMMIT AND CHAIN");
  await a.expect("DELETE FROM t", 1792);
  await a.expect("DROP TABLE t", 1792);
  await a.expect(PROBE, 1792);
  await a.expect("SELECT n FROM t FOR SHARE", "12");
  await a.run("COMMIT", "UPDATE t SET n = 14");
  ok(!a.commands.isInTransaction);
});

Deno.test("SET TRANSACTION applies once, and invalid settings are rejected", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run("SET TRANSACTION READ ONLY", "BEGIN");
  await a.expect("DELETE FROM t", 1792);
  await a.expect("SET TRANSACTION READ WRITE", 1568);
  await a.run("BEGIN", "UPDATE t SET n = 11", "COMMIT");
  await a.run("SET TRANSACTION READ ONLY", N, "UPDATE t SET n = 12");
  await a.run("SET TRANSACTION READ ONLY", "COMMIT", "UPDATE t SET n = 13");
  await a.run(
    "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ WRITE",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY",
    "BEGIN",
    N,
  );
  await b.run("UPDATE t SET n = 14");
  await a.expect(N, "14");
  await a.expect("DELETE FROM t", 1792);
  await b.expect("SET TRANSACTION READ SOMETIMES", 1064);
  await b.run("SET NAMES utf8mb4", "SET sql_mode = ''");
  await b.expect("SET NAMES gbk", 1115);
  await b.expect("SET sql_mode = 'NO_BACKSLASH_ESCAPES'", 1231);
  const reader = sessions.connect(1, {
    principal: { id: "reader", role: "client", grants: [{ database: "*", right: "read" }] },
  });
  const limit = await reader.query("SELECT @@walraft_statement_timeout");
  strictEqual(typeof await reader.query("SET walraft_statement_timeout = 999999999"), "number");
  await reader.expect("SELECT @@walraft_statement_timeout", limit);
  await b.run("SET walraft_statement_timeout = 1234");
  await b.expect("PRAGMA statement_timeout", "1234");
});

Deno.test("USE and qualified names never drop a write or a lock", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await sessions.createDatabase("shop");
  await a.expect("USE missing", 1049);
  for (const sql of ["UPDATE t SET n = 11", PROBE, "PRAGMA user_version = 1"]) {
    await a.run("BEGIN", sql, "USE main");
    await a.expect("USE shop", 1235);
    await a.expect("UPDATE shop.t SET n = 0", 1235);
    await a.expect("SELECT n FROM shop.t FOR UPDATE", 1235);
    await b.expect(PROBE, 3572);
    await a.run("ROLLBACK");
  }
  await a.expect("BEGIN IMMEDIATE; USE shop", 1235);
  await a.expect("ROLLBACK; SET autocommit = 0; LOCK TABLES t WRITE; DELETE FROM t; USE shop", 1235);
  await a.run(
    "ROLLBACK",
    N,
    "USE shop",
    "UNLOCK TABLES",
    "SET autocommit = 1",
    "BEGIN",
    "USE main",
    "DELETE FROM t",
    "ROLLBACK",
  );
  await b.expect(N, "10");
});

Deno.test("a locking read blocks writers until its client ends it, unless the client cannot write", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  const reader = sessions.connect(1, {
    principal: { id: "reader", role: "client", grants: [{ database: "*", right: "read" }] },
  });
  await reader.run("BEGIN", PROBE);
  await b.run(PROBE);
  await reader.run("LOCK TABLES t WRITE");
  await a.run("SET autocommit = 0", PROBE);
  await b.expect(PROBE, 3572);
  await b.expect("SET innodb_lock_wait_timeout = 1; DELETE FROM t", 1205);
  await a.close();
  await b.expect(PROBE, "1");
});

Deno.test("foreign_key_checks follows SET, PRAGMA and hints, even after a failed statement", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run("CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES t (id))");
  const hint = "/*+ SET_VAR(foreign_key_checks = 0) */";
  await a.run(`INSERT ${hint} INTO c VALUES (9)`);
  await a.expect(`INSERT ${hint} INTO c VALUES (missing)`, 1054);
  await a.expect("INSERT INTO c VALUES (9)", 1452);
  await a.run(
    "LOCK TABLES c WRITE",
    "SELECT 1",
    "PRAGMA foreign_keys = OFF",
    "BEGIN",
    "INSERT INTO c VALUES (9)",
    "COMMIT",
  );
  await a.expect("SELECT @@foreign_key_checks", "0");
});

Deno.test("a commit with an unknown outcome fails its statement, and still releases the table locks", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  let fails = false;
  sessions.faults.beginTransaction = async (database, options) => {
    const real = await sessions.cluster.node(1).beginTransaction(database, options);
    return replacing(real, {
      commit: (ms) =>
        fails ? Promise.reject(new NodeError("commit_unknown", "No response")) : real.commit(ms),
    });
  };
  await a.run("SET autocommit = 0", "LOCK TABLES t WRITE", "DELETE FROM t");
  fails = true;
  await a.expect("UNLOCK TABLES", 1105);
  await b.expect(PROBE, "1");
  await a.expect("LOCK TABLES t WRITE", 1105);
  await b.expect(PROBE, "1");
  await a.run("SET autocommit = 1");
  for (const sql of ["COMMIT", "BEGIN", "DROP TABLE t", "COMMIT AND CHAIN"]) {
    await a.run("BEGIN", "DELETE FROM t");
    await a.expect(sql, 1105);
    await a.run("ROLLBACK");
  }
  await a.expect(N, "10");
});

Deno.test("a client without a database gets main, or else the first one, even if it has moved", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("app");
  const selected = async (): Promise<unknown> => {
    const client = sessions.connect(1, {
      principal: { id: "reader", role: "client", grants: [{ database: "*", right: "read" }] },
    });
    await sessions.cluster.finish(client.commands.begin());
    return await client.query("SELECT DATABASE()");
  };
  strictEqual(await selected(), "main");
  await a.run("DROP DATABASE main");
  sessions.faults.listMoved = () => Promise.resolve(["main"]);
  sessions.faults.locate = () => Promise.resolve({ state: "unowned" });
  strictEqual(await selected(), "app");
  sessions.faults.locate = () => Promise.resolve({ state: "away" } as Location);
  strictEqual(await selected(), "main");
});

Deno.test("without autocommit, a savepoint begins the transaction, and locked tables stay usable in it", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await sessions.createDatabase("shop");
  await a.run(
    "SET autocommit = 0",
    "SAVEPOINT s",
    "DELETE FROM t",
    "ROLLBACK TO s",
    "LOCK TABLES shop.t WRITE",
  );
  ok(a.commands.isInTransaction);
  await a.expect("SELECT n FROM shop.t FOR UPDATE", "10");
  await a.run("UNLOCK TABLES");
});

Deno.test("SKIP LOCKED and WAIT take the write lock even in a concurrent transaction", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run("PRAGMA concurrent_transactions = ON", "CREATE TABLE u (a INT)");
  await b.run("SET innodb_lock_wait_timeout = 1");
  for (const [option, outcome] of [["", "ok"], ["SKIP LOCKED", 1205], ["WAIT 5", 1205]] as const) {
    await a.run("BEGIN", `${N} FOR UPDATE ${option}`);
    await b.expect("INSERT INTO u VALUES (1)", outcome);
    await a.run("ROLLBACK");
  }
});

Deno.test("the time to load a table's definition counts toward a write's timeout", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run("SET walraft_statement_timeout = 50");
  const node = sessions.cluster.node(1);
  sessions.faults.query = (request) => {
    // Table lookups are timed with the real clock.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60);
    return node.query(request);
  };
  await a.expect("INSERT INTO t VALUES (2, 20)", 1205);
  await a.run("SET walraft_statement_timeout = 30000");
  await a.expect("SELECT count(*) FROM t", "1");
});
