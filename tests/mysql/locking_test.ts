/** Tests locking reads, LOCK TABLES and isolation levels with two connections. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient, type Result } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const TOKEN = "a token for the administrator";
const N = "SELECT n FROM t WHERE id = 1";
/** This query fails with error 3572 if and only if another connection holds the write lock. */
const PROBE = "SELECT count(*) > 0 FROM t FOR UPDATE NOWAIT";

type Connect = (user?: string, password?: string) => Promise<PacketClient>;

function withPair(
  use: (a: PacketClient, b: PacketClient, connect: Connect) => Promise<void>,
  mysqlSnapshotIsolation = true,
): Promise<void> {
  const serve = async (port: number): Promise<void> => {
    const clients: PacketClient[] = [];
    const connect: Connect = async (user = "admin", password = TOKEN) => {
      const client = await PacketClient.connect(port);
      clients.push(client);
      strictEqual(await client.logIn(user, password), 0);
      return client;
    };
    const [a, b] = [await connect(), await connect()];
    await a.run("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 10), (2, 10)");
    await use(a, b, connect);
    for (const client of clients) client.close();
  };
  return withServer(TOKEN, serve, undefined, undefined, { mysqlSnapshotIsolation });
}

/** Returns the error number, the rows as text, or `ok`. */
function summaryOf(result: Result): number | string {
  return "error" in result ? result.error : "rows" in result ? result.rows.join("|") : "ok";
}

async function expect(client: PacketClient, sql: string, expected: number | string): Promise<void> {
  const result = await client.query(sql);
  strictEqual(summaryOf(result), expected, `${sql}: ${JSON.stringify(result)}`);
}

/** Resolves once some statement is queued for the write lock. */
async function untilWaiting(observer: PacketClient): Promise<void> {
  while (!/waits.for.writer/.test(summaryOf(await observer.query("SHOW PROCESSLIST")).toString()));
}

Deno.test("every form of locking read holds the write lock until the transaction ends", () =>
  withPair(async (a, b) => {
    await a.run(`PREPARE s FROM '${N} FOR UPDATE'`);
    const forms = [
      `${N} FOR UPDATE`,
      `${N} for share`,
      `${N} LOCK IN SHARE MODE`,
      `${N} FOR UPDATE OF t SKIP LOCKED`,
      `(${N} FOR UPDATE) UNION (SELECT 1)`,
      `SELECT * FROM (${N} FOR UPDATE) x`,
      `WITH x AS (${N} FOR UPDATE) SELECT * FROM x`,
      `${N} INTO @n FOR UPDATE`,
      `SET @m = 1, @n = (${N} FOR UPDATE)`,
      "EXECUTE s",
    ];
    for (const begin of [["BEGIN"], ["BEGIN", N], ["SET autocommit = 0"]]) {
      for (const sql of forms) {
        await a.run(...begin, sql);
        strictEqual(summaryOf(await b.query(PROBE)), 3572, sql);
        await expect(b, N, "10");
        await a.run("COMMIT");
        await expect(b, PROBE, "1");
      }
    }
    await (await a.prepare("SELECT n FROM t WHERE id = ? FOR UPDATE"))("1");
    await expect(b, `${N} FOR SHARE OF main.t NOWAIT`, 3572);
    await expect(b, `INSERT INTO t SELECT 3, n FROM t LIMIT 1 FOR UPDATE NOWAIT`, 3572);
    await expect(b, `${N} FOR UPDATE NO WAIT`, 1064);
    await a.run("COMMIT", `EXPLAIN ${N} FOR UPDATE`, "SELECT 'FOR UPDATE' FROM t");
    await expect(b, PROBE, "1");
  }));

Deno.test("a locking read waits for the lock holder and then reads its changes", () =>
  withPair(async (a, b) => {
    for (const [at, begin] of ["BEGIN", "DO 1"].entries()) {
      await a.run("BEGIN", `${N} FOR UPDATE`);
      await b.run(begin);
      const waiting = b.query(`${N} FOR UPDATE SKIP LOCKED`);
      await untilWaiting(a);
      await a.run("UPDATE t SET n = n + 1", "COMMIT");
      strictEqual(summaryOf(await waiting), String(11 + at));
      await b.run("COMMIT");
    }
  }));

Deno.test("a lock wait that fails leaves the transaction usable", () =>
  withPair(async (a, b, connect) => {
    const c = await connect();
    await a.run("BEGIN", `${N} FOR UPDATE`);
    await b.run("SET innodb_lock_wait_timeout = 1", "BEGIN", N);
    await c.run("SET lock_wait_timeout = 1, innodb_lock_wait_timeout = 1073741824");
    await expect(b, PROBE, 3572);
    await Promise.all([expect(b, `${N} FOR UPDATE`, 1205), expect(c, "LOCK TABLES t WRITE", 1205)]);
    await a.run("COMMIT");
    await b.run(`${N} FOR UPDATE`, "UPDATE t SET n = 0", "ROLLBACK");
    await expect(c, N, "10");
  }));

Deno.test("writes under LOCK TABLES commit one by one, and no other writer gets in between", () =>
  withPair(async (a, b, connect) => {
    const observer = await connect();
    await a.run("LOCK TABLES t AS x READ, t WRITE");
    const waiting = b.query("UPDATE t SET n = n + 5");
    await untilWaiting(observer);
    await a.run("UPDATE t SET n = 11");
    await expect(observer, N, "11");
    await expect(a, "INSERT INTO t VALUES (3, 0), (1, 0)", 1062);
    await a.run("ALTER TABLE t DISABLE KEYS", "ALTER TABLE t ADD m INT FIRST", "UPDATE t SET n = n * 2");
    await a.run("SET autocommit = 0", "UPDATE t SET n = 0", "ROLLBACK", "UPDATE t SET n = n + 1", "COMMIT");
    await a.run("UPDATE t SET n = n + 1");
    await expect(observer, "SELECT n FROM t", "23|23");
    await a.run("UNLOCK TABLES");
    strictEqual(summaryOf(await waiting), "ok");
    await expect(observer, N, "29");
  }));

Deno.test("LOCK TABLES commits and releases locks when MySQL does", () =>
  withPair(async (a, b, connect) => {
    await a.run("BEGIN", "UPDATE t SET n = 1", "UNLOCK TABLES", "ROLLBACK");
    await expect(b, N, "10");
    await a.run("BEGIN", "UPDATE t SET n = 2", "LOCK TABLE t WRITE", "ROLLBACK", "COMMIT");
    await expect(b, N, "2");
    await expect(b, PROBE, 3572);
    for (const sql of ["BEGIN", "LOCK TABLES t READ", "LOCK TABLES t WRITE, missing READ"]) {
      await a.run("LOCK TABLES t WRITE");
      await expect(a, sql, sql.includes("missing") ? 1146 : "ok");
      await expect(b, PROBE, "1");
    }
    await expect(a, "LOCK TABLES t", 1064);
    const leaving = await connect();
    await leaving.run("SET autocommit = 0", "LOCK TABLES t WRITE", "UPDATE t SET n = 3");
    strictEqual(await leaving.ask(0x1f), 0);
    await expect(b, `${N} FOR UPDATE NOWAIT`, "2");
  }));

Deno.test("LOCK TABLES keeps insert ids, foreign key settings and other databases working", () =>
  withPair(async (a, b) => {
    await a.run(
      "CREATE TABLE c (id INT AUTO_INCREMENT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id))",
    );
    await a.run("LOCK TABLES c WRITE", "INSERT INTO c (p) VALUES (1), (2)", N);
    await expect(a, "INSERT INTO c (p) VALUES (9)", 1452);
    await a.run(N, "SET foreign_key_checks = 0", "INSERT INTO c (p) VALUES (9)");
    await expect(a, "SELECT LAST_INSERT_ID()", "3");
    await a.run("UNLOCK TABLES", "INSERT INTO c (p) VALUES (9)", "CREATE DATABASE other", "USE other");
    await a.run("LOCK TABLES main.t WRITE", "UPDATE main.t SET n = 1", "USE main", "UPDATE t SET n = n + 1");
    await expect(b, PROBE, 3572);
    await a.run("USE other", "UNLOCK TABLES");
    await expect(a, "SELECT n FROM main.t FOR UPDATE", "2|2");
    await a.run("BEGIN");
    await expect(a, "SELECT n FROM main.t FOR UPDATE", 1235);
  }));

Deno.test("statements fail after a table lock is lost, until the client unlocks", () =>
  withPair(async (a, b) => {
    await a.run("LOCK TABLES t WRITE");
    await expect(a, "INSERT OR ROLLBACK INTO t VALUES (1, 0)", 1062);
    await b.run("UPDATE t SET n = 15");
    await expect(a, "UPDATE t SET n = 11", 1213);
    await a.run("UNLOCK TABLES");
    await expect(a, N, "15");
  }));

Deno.test("the locks of mysqldump pin a snapshot and block no writer", () =>
  withPair(async (a, b) => {
    await a.run("LOCK TABLES `t` READ /*!32311 LOCAL */");
    await b.run("UPDATE t SET n = 11");
    await expect(a, `${N} FOR SHARE`, "10");
    await expect(a, `${N} FOR UPDATE`, 1099);
    await expect(a, "DELETE FROM t", 1099);
    await a.run("START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */", "UNLOCK TABLES", "SAVEPOINT sp");
    await b.run(PROBE, "UPDATE t SET n = 12");
    await expect(a, N, "11");
    await a.run("ROLLBACK TO SAVEPOINT sp", "RELEASE SAVEPOINT sp");
    await expect(a, "ROLLBACK TO sp", 1305);
  }));

Deno.test("read-only users and transactions never take the write lock", () =>
  withPair(async (a, b, connect) => {
    await a.run("CREATE USER r IDENTIFIED BY 'r'", "GRANT SELECT ON main.* TO r");
    const reader = await connect("r", "r");
    for (const level of ["SERIALIZABLE", "READ COMMITTED"]) {
      await reader.run(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`);
      for (const sql of ["BEGIN", "LOCK TABLES t WRITE"]) {
        await reader.run(sql, `${N} FOR UPDATE`);
        await expect(b, PROBE, "1");
      }
      await reader.run("UNLOCK TABLES");
    }
    await a.run("START TRANSACTION READ ONLY", `${N} FOR SHARE`);
    await expect(a, `${N} FOR UPDATE`, 1792);
    await expect(b, PROBE, "1");
  }));

Deno.test("the retry after error 1213 reserves the write lock at its first query", () =>
  withPair(async (a, b) => {
    await a.run("BEGIN", N);
    await b.run("UPDATE t SET n = 20");
    await expect(a, "UPDATE t SET n = 11", 1213);
    await a.run("ROLLBACK", "START TRANSACTION READ ONLY", N);
    strictEqual(/transaction|BEGIN/.test(summaryOf(await b.query("SHOW PROCESSLIST")).toString()), false);
    await a.run("BEGIN", N);
    strictEqual(/transaction|BEGIN/.test(summaryOf(await b.query("SHOW PROCESSLIST")).toString()), true);
    await expect(b, PROBE, "1");
    await a.run("UPDATE t SET n = 21", "COMMIT");
  }));

Deno.test("the isolation settings determine what a transaction reads and whether it conflicts", () =>
  withPair(async (_, b, connect) => {
    const cases: [settings: string, reported: string, reread: string, write: number | string][] = [
      ["@a = 1", "SERIALIZABLE", "10", 1213],
      ["SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "REPEATABLE-READ", "10", 1213],
      ["SESSION TRANSACTION READ WRITE, ISOLATION LEVEL READ COMMITTED", "READ-COMMITTED", "20", "ok"],
      ["TRANSACTION ISOLATION LEVEL READ COMMITTED", "SERIALIZABLE", "20", "ok"],
      ["tx_isolation = 'read-uncommitted'", "READ-UNCOMMITTED", "20", "ok"],
      ["innodb_snapshot_isolation = OFF", "REPEATABLE-READ", "10", "ok"],
      ["innodb_snapshot_isolation = 0, transaction_isolation = 'SERIALIZABLE'", "SERIALIZABLE", "10", 1213],
    ];
    for (const [settings, reported, reread, write] of cases) {
      const a = await connect();
      await a.run("SET autocommit = 0", "SELECT @@version", `SET ${settings}`);
      await b.run("UPDATE t SET n = 10");
      await expect(a, "SELECT @@transaction_isolation, @@tx_isolation", `${reported},${reported}`);
      await expect(a, N, "10");
      await b.run("UPDATE t SET n = 20");
      await expect(a, N, reread);
      await expect(a, "UPDATE t SET n = n + 1", write);
      await a.run("COMMIT");
      await expect(b, N, write === "ok" ? "21" : "20");
    }
    await expect(b, "SET transaction_isolation = 'READ COMMITTED'", 1231);
    await expect(b, "SET innodb_snapshot_isolation = maybe", 1231);
    await b.run("BEGIN");
    await expect(b, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED", 1568);
  }));

Deno.test("READ COMMITTED takes the write lock only to write or lock, and keeps earlier savepoints", () =>
  withPair(async (a, b) => {
    await a.run("SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN", "SAVEPOINT x", "SAVEPOINT `y z`");
    await a.run("SELECT * FROM t ORDER BY RAND()");
    await b.run(PROBE, "UPDATE t SET n = 11");
    await expect(a, `${N} FOR UPDATE`, "11");
    await expect(b, PROBE, 3572);
    await a.run(
      "UPDATE t SET n = 0",
      "ROLLBACK TO `y z`",
      "UPDATE t SET n = n + 1",
      "RELEASE SAVEPOINT x",
      "COMMIT",
    );
    await a.run("BEGIN", N);
    await b.run("UPDATE t SET n = n + 1");
    await expect(a, N, "12");
  }));

Deno.test("with snapshot isolation off for the listener, transactions that count and then insert all succeed", () =>
  withPair(async (a, _, connect) => {
    const clients = await Promise.all(Array.from({ length: 6 }, () => connect()));
    for (const client of clients) await client.run("BEGIN", "SELECT count(*) FROM t");
    await Promise.all(
      clients.map((client, at) => client.run(`INSERT INTO t VALUES (${at + 3}, 0)`, "COMMIT")),
    );
    await expect(a, "SELECT count(*), @@innodb_snapshot_isolation FROM t", "8,0");
    await a.run("SET TRANSACTION READ ONLY", "COMMIT", "BEGIN", "SELECT 1");
    await clients[0]!.run("UPDATE t SET n = 20");
    await expect(a, N, "20");
    await a.run("DELETE FROM t WHERE id > 2", "COMMIT AND CHAIN", "DELETE FROM t", "ROLLBACK");
    await expect(a, "SELECT count(*) FROM t", "2");
    await a.run("SET innodb_snapshot_isolation = ON");
    deepStrictEqual(await a.rows("SHOW VARIABLES LIKE 'tx_isolation'"), [["tx_isolation", "SERIALIZABLE"]]);
  }, false));
