import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

type Client = ReturnType<MysqlSessions["connect"]>;

/** Runs `sql`, where `$` waits for a lock whose holder meanwhile changes `t.n` from 10 to 20. */
async function afterHolder(sessions: MysqlSessions, client: Client, begin: string, sql: string) {
  const holder = sessions.connect();
  await holder.run("SET innodb_lock_wait_timeout = 1", "UPDATE t SET n = 10", "DO GET_LOCK('a', 0)");
  await client.run(begin);
  const sent = client.send(sql.replace("$", "GET_LOCK('a', 60)"));
  await sessions.cluster.advance(200);
  deepStrictEqual([sql, await holder.query("UPDATE t SET n = 20")], [sql, "ok"]);
  await holder.close();
  const outcome = await sessions.cluster.finish(sent);
  await client.run("COMMIT", "SET autocommit = 1", "DO RELEASE_ALL_LOCKS()");
  return outcome;
}

Deno.test("a transaction waits for a named lock before it takes a snapshot or the write lock", async () => {
  await using sessions = await MysqlSessions.start();
  await sessions.connect().run("CREATE TABLE u (m INT)", "INSERT INTO u VALUES (1)");
  const cases = [
    ["SELECT n FROM t WHERE $", "20"],
    ["SELECT n FROM t WHERE GET_LOCK(LOWER('A'), 60)", "20"],
    ["SELECT $, RAND() < 2, n FROM t", "1,1,20"],
    ["DO (SELECT $ FROM t); SELECT n FROM t", "20"],
    ["SELECT n INTO @a FROM t WHERE $; SELECT @a", "20"],
    ["SET @b = (SELECT n FROM t WHERE $); SELECT @b", "20"],
    ["BEGIN; SELECT $ FROM t; UPDATE t SET n = n + 1; COMMIT; SELECT n FROM t", "21"],
    ["UPDATE t SET n = n + 1 WHERE $ AND RELEASE_LOCK('a'); SELECT n, IS_FREE_LOCK('a') FROM t", "21,1"],
    ["UPDATE t SET n = n + IF(IS_FREE_LOCK('a'), 5, $); SELECT n FROM t", "21"],
    ["UPDATE t SET n = n + GET_LOCK(LOWER('A'), 60); SELECT n FROM t", "21"],
    ["UPDATE t, u SET n = n + 1, m = 2 WHERE IS_FREE_LOCK('b') AND $; SELECT n FROM t", "21"],
    ["INSERT INTO u SELECT n FROM t WHERE IS_FREE_LOCK('b') AND $; SELECT MAX(m) FROM u", "20"],
  ] as const;
  for (const [begin, snapshotIsolation] of [["BEGIN", true], ["SET autocommit = 0", false]] as const) {
    const client = sessions.connect(1, { snapshotIsolation });
    for (const [sql, outcome] of cases) {
      deepStrictEqual([sql, await afterHolder(sessions, client, begin, sql)], [sql, outcome]);
    }
  }
});

Deno.test("a transaction that has read, or written concurrently, waits without the write lock", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  const write = "UPDATE u SET m = m + 1 WHERE $ AND RELEASE_LOCK('a')";
  await client.run("CREATE TABLE u (m INT)", "INSERT INTO u VALUES (1)");
  strictEqual(await afterHolder(sessions, client, "BEGIN; SELECT m FROM u", write), "ok");
  await client.run("BEGIN", "SELECT GET_LOCK('b', 0) FROM u");
  await sessions.connect().run("UPDATE t SET n = 0");
  await client.run("UPDATE u SET m = m", "COMMIT");
  await client.run("PRAGMA concurrent_transactions = ON");
  const begin = "BEGIN; UPDATE u SET m = m + 1";
  strictEqual(await afterHolder(sessions, client, begin, write), "ok");
  strictEqual(await afterHolder(sessions, client, begin, "SELECT $ FROM u WHERE m = 5"), "1");
  strictEqual(await afterHolder(sessions, client, begin, "UPDATE u SET m = m + $ WHERE m = 6"), "ok");
  await client.expect("SELECT m FROM u", "7");
});

Deno.test("a probe leaves no rows, and no lock that the transaction does not reach", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  const other = sessions.connect();
  await other.run("DO GET_LOCK('a', 0)");
  await client.run("SET innodb_lock_wait_timeout = 1", "BEGIN");
  await client.expect("SELECT IF(n > 0, n, GET_LOCK('a', -1)) FROM t", "10");
  await other.run("UPDATE t SET n = 11");
  await client.expect("SELECT GET_LOCK(LOWER('B'), 0), RELEASE_ALL_LOCKS() FROM t WHERE n = 11", "");
  await client.run("DO GET_LOCK('b', 0)");
  await client.expect("SELECT GET_LOCK('b', 0), RELEASE_LOCK('b'), GET_LOCK('c', 0) FROM t WHERE n = 11", "");
  await client.expect("SELECT RELEASE_ALL_LOCKS()", "1");
  await client.run("BEGIN");
  await client.expect("SELECT GET_LOCK(UUID(), 0) FROM t; SELECT RELEASE_ALL_LOCKS()", "1");

  const insert = "INSERT INTO t (n) VALUES (IF(IS_FREE_LOCK('a'), GET_LOCK(LOWER('A'), -1), 5))";
  await client.run("BEGIN", insert, "COMMIT");
  await client.expect("SELECT id, n FROM t", "1,11|2,5");
  await client.run(
    "BEGIN",
    "SET @n = 'x'",
    "PREPARE s FROM 'UPDATE t SET n = ? WHERE 0 AND GET_LOCK(1 + 1, 0)'",
  );
  await client.run("EXECUTE s USING @n", "COMMIT");

  await other.run("BEGIN IMMEDIATE");
  await client.expect(`BEGIN; SELECT n FROM t; ${insert}`, 1205);
  await client.expect("SELECT n FROM t", "11|5");
  await client.expect(`START TRANSACTION READ ONLY; ${insert}`, 1792);
  await client.expect("SELECT GET_LOCK('b', 0) FROM information_schema.TABLES LIMIT 1", "1");
});

Deno.test("a probe never waits for its own connection's write lock", async () => {
  await using sessions = await MysqlSessions.start(2);
  const starts = [
    "BEGIN; UPDATE t SET n = 1",
    // A failed statement keeps the write lock.
    "BEGIN; INSERT INTO t VALUES (1, 1)",
    "BEGIN; SELECT RAND() FROM missing",
    "BEGIN; UPDATE t SET n = 3; SELECT n FROM missing",
    "COMMIT; BEGIN IMMEDIATE",
    "SET autocommit = 0; LOCK TABLES t WRITE",
  ];
  for (const [id, mode] of [[1, "OFF"], [2, "OFF"], [2, "ON"]] as const) {
    await sessions.connect().run(`PRAGMA concurrent_transactions = ${mode}`);
    for (const snapshotIsolation of [true, false]) {
      const client = sessions.connect(id, { snapshotIsolation });
      await client.run("SET innodb_lock_wait_timeout = 1");
      for (const start of starts) {
        await client.query(start);
        const outcome = await client.query("UPDATE t SET n = 2 WHERE GET_LOCK('a', 0) AND RELEASE_LOCK('a')");
        deepStrictEqual([id, snapshotIsolation, start, outcome], [id, snapshotIsolation, start, "ok"]);
      }
      await client.close();
    }
  }
});

Deno.test("a wait that timed out before the transaction's own run is not repeated", async () => {
  await using sessions = await MysqlSessions.start();
  const holder = sessions.connect();
  const client = sessions.connect();
  await client.run("SET innodb_lock_wait_timeout = 2");
  const cases = [
    ["SELECT GET_LOCK('a', 2) FROM t", "0"],
    ["SELECT GET_LOCK(LOWER('A'), 2) FROM t", "0"],
    ["UPDATE t SET n = GET_LOCK('a', 2); SELECT n FROM t", "0"],
    ["UPDATE t SET n = GET_LOCK(LOWER('A'), 2)", 1205],
  ] as const;
  for (const [sql, outcome] of cases) {
    await client.run("BEGIN");
    await holder.run("DO GET_LOCK('a', 0)", "BEGIN IMMEDIATE");
    const sent = client.send(sql);
    await sessions.cluster.advance(3_000);
    await holder.run("DO RELEASE_LOCK('a')", "COMMIT");
    deepStrictEqual([sql, await sessions.cluster.finish(sent)], [sql, outcome]);
    await client.run("ROLLBACK");
  }
});

Deno.test("a probe never commits a query that turns out to write", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  const node = sessions.cluster.node(1);
  let writeCount = 0;
  await client.run("SELECT n FROM t", "BEGIN");
  sessions.faults.query = () => Promise.reject(new NodeError("read_only", "The statement writes"));
  sessions.faults.write = (request) => {
    writeCount += 1;
    return node.write(request);
  };
  await client.expect("SELECT IF(n > 0, n, GET_LOCK('a', 0)) FROM t", "10");
  strictEqual(writeCount, 0);
});

Deno.test("a transaction whose wait for the write lock failed still waits for a named lock first", async () => {
  await using sessions = await MysqlSessions.start(2);
  const writer = sessions.connect();
  const waits = [["SELECT n FROM t FOR UPDATE NOWAIT", 3572], ["DELETE FROM t", 1205]] as const;
  for (const id of [1, 2]) {
    const client = sessions.connect(id);
    for (const [sql, error] of waits) {
      await writer.run("BEGIN", "DELETE FROM t");
      await client.expect(`SET innodb_lock_wait_timeout = 1; BEGIN; ${sql}`, error);
      await writer.run("ROLLBACK");
      strictEqual(await afterHolder(sessions, client, "SET autocommit = 0", "SELECT n FROM t WHERE $"), "20");
    }
  }
});

Deno.test("a schema change between two waits does not make the second one hold the write lock", async () => {
  await using sessions = await MysqlSessions.start(2);
  const client = sessions.connect(2);
  const holder = sessions.connect();
  await holder.run(
    "CREATE TABLE u (m INT)",
    "INSERT INTO u VALUES (1)",
    "DO GET_LOCK('a', 0), GET_LOCK('b', 0)",
  );
  const sent = client.send(
    "BEGIN; UPDATE u SET m = m + 1 WHERE GET_LOCK('a', 60) AND GET_LOCK(LOWER('B'), 60)",
  );
  await sessions.cluster.advance(500);
  await holder.run("ALTER TABLE u MODIFY m BIGINT", "DO RELEASE_LOCK('a')");
  await sessions.cluster.advance(500);
  await holder.run("SET innodb_lock_wait_timeout = 1", "UPDATE u SET m = 2", "DO RELEASE_LOCK('b')");
  strictEqual(await sessions.cluster.finish(sent), "ok");
  await client.expect("COMMIT; SELECT m, RELEASE_ALL_LOCKS() FROM u", "3,2");
});
