import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import { Command } from "../packets/protocol.ts";

Deno.test("neither a prepare nor a statement without tables starts a snapshot", async () => {
  await using sessions = await MysqlSessions.start(2);
  const writer = sessions.connect();
  let n = 10;
  for (const snapshotIsolation of [true, false]) {
    const client = sessions.connect(snapshotIsolation ? 2 : 1, { snapshotIsolation });
    for (const begin of ["BEGIN", "START TRANSACTION READ ONLY", "SET autocommit = 0"]) {
      await client.run(begin, "SELECT NOW(), UUID() FROM DUAL", "DO GET_LOCK('from here', 0)", "SET @a = 1");
      await client.run("SELECT * FROM (SELECT 1) d", "SHOW VARIABLES LIKE 'port'", "SHOW WARNINGS");
      strictEqual(await client.query(`SELECT n + ${n} FROM t WHERE id = ?`, Command.prepare), "ok");
      await writer.run(`UPDATE t SET n = ${++n}`);
      await client.expect("SELECT n FROM t", String(n));
      await writer.run("UPDATE t SET n = 0");
      await client.expect("SELECT n FROM t", String(n));
      await client.run("COMMIT");
    }
  }
});

Deno.test("every way of reading a table starts the snapshot", async () => {
  await using sessions = await MysqlSessions.start();
  await sessions.cluster.execute("CREATE VIEW ids AS SELECT id FROM t");
  await sessions.cluster.execute("CREATE VIRTUAL TABLE words USING fts5 (word)");
  const client = sessions.connect();
  for (
    const sql of [
      "SET @a = (SELECT n FROM t)",
      "SELECT 1 IN ids",
      "SELECT * FROM words('a')",
      "CHECKSUM TABLE t",
    ]
  ) {
    await client.run("UPDATE t SET n = 10", "BEGIN", sql);
    await sessions.cluster.execute("UPDATE t SET n = 11");
    await client.expect("SELECT n FROM t", "10");
    await client.run("COMMIT");
  }
});

Deno.test("a lock function runs once if its statement evaluates it, and otherwise has no effect", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  const cases: readonly (readonly [sql: string, outcome: string | number, heldCount: number])[] = [
    ["SELECT IF(1, 2, $), IFNULL(3, $), COALESCE(NULL, 4, $), CASE WHEN 0 THEN $ END", "2,3,4,NULL", 0],
    ["SELECT 0 AND $, 1 OR $, 1 && 0 && $, 1 || $", "0,1,0,1", 0],
    ["SELECT 1 AND $, 0 OR $, NULL AND $, NULL OR $", "1,1,NULL,1", 4],
    ["SELECT $ OR $ OR $", "1", 1],
    ["SELECT $, IF(IS_USED_LOCK('a') = CONNECTION_ID(), 2, $)", "1,2", 1],
    ["SELECT IF($, IF(GET_LOCK('b', 0), 1, RELEASE_LOCK('a') - 1), 0)", "1", 2],
    ["SELECT IF(1, RELEASE_LOCK('a'), 0)", "NULL", 0],
    ["SELECT $ FROM t WHERE n = 0", "", 0],
    // MySQL evaluates a condition without columns before it reads any row.
    ["SELECT n FROM t WHERE n = 0 AND $", "", 1],
    ["SELECT n FROM t WHERE IS_USED_LOCK('a') > 0 AND $", "", 0],
    ["SELECT n FROM t WHERE IS_FREE_LOCK('a') OR $", "10", 0],
    ["SELECT n, $ AS got FROM t ORDER BY got", "10,1", 1],
    ["SELECT SQL_CALC_FOUND_ROWS $", "1", 1],
    ["SELECT ABS(IF(1, 2, $))", "2", 0],
    ["SELECT GET_LOCK(5 - 3, -1)", "1", 1],
    ["CREATE VIEW v AS SELECT $", 1235, 0],
    [`SELECT 0 AND ${Array(500).fill("$").join(" AND ")}`, "0", 0],
    [`SELECT ${"1 AND (0 OR ".repeat(15)}$${")".repeat(15)}`, "1", 1],
    ["SELECT $ AND NULL AND 0, NOT $ OR NULL OR 0, $ AND 0.5 AND '2x', NOT ($ AND 0)", "0,NULL,1,1", 4],
    ["SELECT $ LIMIT 0", "", 0],
    ["SELECT $ FROM missing", 1146, 0],
    ["SET @a = IF(1, $, 0), @b = IF(1, 0, $)", "ok", 1],
    ["UPDATE t SET n = $ WHERE id = 9", "ok", 0],
    ["BEGIN; INSERT INTO t (n) VALUES (5), (IF(1, $, 0)); COMMIT; SELECT n FROM t", "10|5|1", 1],
  ];
  for (const [sql, outcome, heldCount] of cases) {
    await client.expect(sql.replaceAll("$", "GET_LOCK('a', 0)"), outcome);
    deepStrictEqual([sql, await client.query("SELECT RELEASE_ALL_LOCKS()")], [sql, String(heldCount)]);
  }
  await client.run("EXPLAIN SELECT GET_LOCK('a', 0)");
  await client.expect("SELECT IS_FREE_LOCK('a')", "1");
});

Deno.test("a lock's name is its text, however the client gives it", async () => {
  await using sessions = await MysqlSessions.start();
  const holder = sessions.connect();
  const other = sessions.connect();
  await holder.run("SET @bytes = x'6162'", "PREPARE s FROM 'DO GET_LOCK(?, 0)'", "EXECUTE s USING @bytes");
  await holder.run("DO GET_LOCK(9007199254740993, 0), GET_LOCK(CONCAT(DATABASE(), '.é'), 1 + 1)");
  await holder.run("DO GET_LOCK(REPEAT('€', 64), 0)");
  for (const name of ["ab", "9007199254740993", "MAIN.é", "€".repeat(64)]) {
    await other.expect(`SELECT GET_LOCK('${name}', 0)`, "0");
  }
  for (const name of ["''", "NULL", "REPEAT('a', 65)"]) await other.expect(`DO GET_LOCK(${name}, 0)`, 3057);
  await other.expect("SELECT GET_LOCK(CONCAT('row', id), 0) FROM t", 1235);
  await holder.close();
  await other.expect("SELECT GET_LOCK('ab', 0)", "1");
});

Deno.test("the request that closes a cycle of named locks fails with 3058, and the others keep waiting", async () => {
  await using sessions = await MysqlSessions.start(2);
  const { cluster } = sessions;
  const clients = [1, 2, 1].map((id) => sessions.connect(id));
  for (const [at, client] of clients.entries()) await client.run(`DO GET_LOCK('${at}', 0)`);
  const waits = [0, 1].map((at) => clients[at]!.send(`SELECT GET_LOCK('${at + 1}', -1)`));
  await cluster.advance(500);
  await clients[2]!.expect("SELECT GET_LOCK('0', 0)", "0");
  await clients[2]!.expect("SELECT GET_LOCK('0', 5)", 3058);
  await clients[2]!.expect("SELECT RELEASE_ALL_LOCKS()", "1");
  strictEqual(await cluster.finish(waits[1]), "1");
  await clients[1]!.run("DO RELEASE_LOCK('1')");
  strictEqual(await cluster.finish(waits[0]), "1");
  const both = [clients[0]!.send("SELECT GET_LOCK('2', 1)"), clients[1]!.send("SELECT GET_LOCK('0', 1)")];
  deepStrictEqual((await cluster.finish(Promise.all(both))).sort(), ["0", 3058]);
});

Deno.test("a transaction's first write waits for a named lock before it takes the write lock", async () => {
  await using sessions = await MysqlSessions.start();
  const holder = sessions.connect();
  const client = sessions.connect();
  for (const begin of ["BEGIN", "SET autocommit = 0"]) {
    await holder.run("DO GET_LOCK('a', 0)");
    await client.run(begin);
    const update = client.send("UPDATE t SET n = n + 1 WHERE id = 1 AND GET_LOCK('a', 60)");
    await sessions.cluster.advance(500);
    await holder.run("UPDATE t SET n = 20", "DO RELEASE_LOCK('a')");
    strictEqual(await sessions.cluster.finish(update), "ok");
    await client.expect("COMMIT; SELECT n, RELEASE_ALL_LOCKS() FROM t", "21,1");

    await client.run(begin, "UPDATE t SET n = IF(n > 0, 1, GET_LOCK('a', 60))", "COMMIT");
    await client.run(begin, "UPDATE t SET n = IF(n > 0, 1, GET_LOCK('', 60))", "COMMIT", begin);
    await client.expect("UPDATE t SET n = GET_LOCK('', 60)", 3057);
    await client.run("COMMIT");
    await holder.expect("SELECT GET_LOCK('a', 0)", "1");
    await client.run(begin, "UPDATE t SET n = IF(IS_FREE_LOCK('a'), GET_LOCK('a', 1), 2)", "COMMIT");
    await holder.expect("SELECT RELEASE_ALL_LOCKS()", "1");
  }
});
