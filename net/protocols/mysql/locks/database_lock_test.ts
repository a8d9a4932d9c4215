import { match, ok, rejects } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { replacing } from "../../../../core/base/replacing.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import { DatabaseLock } from "./database_lock.ts";

/** Fails with 3572 if another connection holds the write lock. */
const PROBE = "SELECT 1 FROM t LIMIT 1 FOR UPDATE NOWAIT";
const N = "SELECT n FROM t";

Deno.test("LOCK TABLES keeps the write lock across commits, rollbacks and failed statements", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await a.run(
    "CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES t (id))",
    "LOCK TABLES t WRITE, c READ",
    "UPDATE t SET n = 11",
  );
  await b.expect(N, "11");
  await a.expect("INSERT INTO c VALUES (9)", 1452);
  await a.run(N, "SET foreign_key_checks = 0", "INSERT INTO c VALUES (9)", "PRAGMA user_version = 3");
  await b.expect("PRAGMA user_version", "3");
  await a.run("SET autocommit = 0", "UPDATE t SET n = 12", "UPDATE t SET n = 13", "ROLLBACK");
  await a.expect(N, "11");
  await b.expect(PROBE, 3572);
  await a.run("UPDATE t SET n = 14", "UNLOCK TABLES", "LOCK TABLES t WRITE", "DELETE FROM t");
  await a.close();
  await b.expect(`${PROBE}; ${N}`, "14");
});

Deno.test("LOCK TABLES takes all of its locks or none, and a read lock rejects writes", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await sessions.createDatabase("shop");
  await a.expect("LOCK TABLES t WRITE, shop.missing WRITE", 1146);
  await a.expect("LOCK TABLES t WRITE, none.t WRITE", 1049);
  await a.expect("LOCK TABLES none.t READ", 1049);
  await b.run(PROBE, "DELETE FROM shop.t");
  await a.run("LOCK TABLES t READ LOCAL, shop.t WRITE, mysql.user READ", "INSERT INTO shop.t VALUES (1, 1)");
  await b.run("UPDATE t SET n = 11");
  await a.expect(N, "10");
  await a.expect("DELETE FROM t", 1099);
  await a.expect("UNLOCK TABLES; SET TRANSACTION READ ONLY; LOCK TABLES t WRITE", 1792);
});

Deno.test("after a leader change, nothing runs under a lost table lock or in a lost transaction", async () => {
  await using sessions = await MysqlSessions.start(2);
  const { cluster } = sessions;
  await sessions.createDatabase("shop");
  const a = sessions.connect(2);
  const b = sessions.connect(2);
  await a.run("LOCK TABLES t WRITE");
  await b.run("USE shop", "BEGIN", "UPDATE t SET n = 11");
  cluster.crash(1);
  await cluster.restart(1);
  await cluster.until(() => cluster.leader !== undefined);
  for (const client of [a, b]) {
    match(String(await client.query("DELETE FROM t")), /^12(?:13|90)$/);
    await client.expect("DELETE FROM t", 1213);
    await client.expect(N, 1213);
  }
  match(a.message, /table locks on main were lost/);
  await a.expect(`UNLOCK TABLES; ${N}`, "10");
  await b.expect(`BEGIN; ${N}`, "10");
});

Deno.test("changes that cannot be undone are discarded together with the lock", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  sessions.faults.beginTransaction = async (database, options) => {
    const real = await sessions.cluster.node(1).beginTransaction(database, options);
    return replacing(real, {
      run: (statement, how) =>
        statement.sql.startsWith("ROLLBACK TO")
          ? Promise.reject(new NodeError("timeout", "No response"))
          : real.run(statement, how),
    });
  };
  await a.run("SET autocommit = 0", "LOCK TABLES t WRITE", "DELETE FROM t", "ROLLBACK");
  await a.expect(N, 1213);
  await b.expect(PROBE, "1");
});

Deno.test("a transaction under LOCK TABLES ends with its commit, or when the lock is lost", async () => {
  await using sessions = await MysqlSessions.start();
  const node = sessions.cluster.node(1);
  const options = { ...AS_ROWS, access: "write", timeoutMs: 1_000, needsWriter: true } as const;
  const lock = await sessions.cluster.finish(DatabaseLock.take(node, "main", options));
  const committed = await lock.beginTransaction("main", options);
  await committed.commit(1_000);
  ok(!committed.isOpen);
  await (await lock.beginTransaction("main", options)).rollback();
  const lost = await lock.beginTransaction("main", options);
  await sessions.cluster.finish(lost.run({ sql: "DELETE FROM t", parameters: [] }, options));
  await lock.release();
  ok(!lost.isOpen);
  await rejects(lost.commit(1_000), /were lost/);
});
