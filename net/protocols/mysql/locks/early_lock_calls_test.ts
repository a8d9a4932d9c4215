import { deepStrictEqual, match } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

Deno.test("lock functions never make a concurrent transaction block other writers", async () => {
  await using sessions = await MysqlSessions.start(2);
  const holder = sessions.connect();
  await holder.run("CREATE TABLE u (id INT PRIMARY KEY, m INT)", "INSERT INTO u VALUES (1, 1)");
  await holder.run("PRAGMA concurrent_transactions = ON", "SET innodb_lock_wait_timeout = 1");
  const write = "UPDATE u SET m = 5";
  const cases = [
    [`${write}; UPDATE u SET m = $ + IS_FREE_LOCK('b') WHERE m = 5`, "2"],
    [`${write}; UPDATE u SET m = IF(IS_FREE_LOCK('a'), 0, $ + 2) WHERE m = 5`, "3"],
    [`${write}; UPDATE u SET m = GET_LOCK(LOWER('A'), 60) + 3 WHERE m = 5`, "4"],
    [`${write}; SELECT RELEASE_LOCK('b'), IF(m = 5, $, 0) FROM u WHERE m = 5`, "5"],
    [`${write}; SELECT IF(1, $, 0)`, "5"],
    [`SELECT $ FROM u; ${write}`, "5"],
    [`${write} WHERE id = 1 AND $`, "5"],
  ] as const;
  for (const id of [1, 2]) {
    const client = sessions.connect(id);
    for (const [sql, stored] of cases) {
      await holder.run("UPDATE u SET m = 1", "DO GET_LOCK('a', 0)");
      const sent = client.send(`BEGIN; ${sql.replace("$", "GET_LOCK('a', 60)")}`);
      await sessions.cluster.advance(500);
      const during = await holder.query("UPDATE t SET n = n + 1");
      await holder.run("DO RELEASE_LOCK('a')");
      await sessions.cluster.finish(sent);
      const after = await holder.query("UPDATE t SET n = n + 1");
      const outcome = await client.query("COMMIT; SELECT m, RELEASE_ALL_LOCKS() FROM u");
      deepStrictEqual([sql, during, after, outcome], [sql, "ok", "ok", `${stored},1`]);
    }
  }
});

Deno.test("a write waits for a named lock whose holder has the write lock for a long time", async () => {
  await using sessions = await MysqlSessions.start();
  const holder = sessions.connect();
  const client = sessions.connect();
  await client.run("SET innodb_lock_wait_timeout = 1");
  const writes = [
    "n + 1 WHERE id = 1 AND $",
    "n + 1 WHERE id = 1 AND $ AND RELEASE_LOCK('a')",
    "n + IS_FREE_LOCK('a') + $ WHERE n = 20",
    "n + IF(IS_FREE_LOCK('b'), $, 0)",
    "n + 1 WHERE id = 1 AND RELEASE_LOCK('b') IS NULL AND $",
    "n + IF(IS_USED_LOCK('a') = CONNECTION_ID(), 0, $)",
  ];
  for (const begin of ["DO 1", "BEGIN"]) {
    for (const write of writes) {
      await holder.run("DO GET_LOCK('a', 0)", "BEGIN", "UPDATE t SET n = 20");
      const sent = client.send(`${begin}; UPDATE t SET n = ${write.replace("$", "GET_LOCK('a', 60)")}`);
      await sessions.cluster.advance(2_000);
      await holder.run("COMMIT", "DO RELEASE_LOCK('a')");
      deepStrictEqual([begin, write, await sessions.cluster.finish(sent)], [begin, write, "ok"]);
      await client.expect("COMMIT; DO RELEASE_ALL_LOCKS(); SELECT n FROM t", "21");
    }
  }
});

Deno.test("a statement releases a named lock for which the holder of the write lock waits", async () => {
  await using sessions = await MysqlSessions.start(2);
  const waiter = sessions.connect();
  const client = sessions.connect(2);
  await client.run("SET innodb_lock_wait_timeout = 1");
  const statements = [
    "UPDATE t SET n = n + RELEASE_ALL_LOCKS()",
    "UPDATE t SET n = n + 1 WHERE id = 1 AND $",
    "UPDATE t SET n = n + IF(n > 0, $, 0)",
    "UPDATE t SET n = n + 1 WHERE IS_USED_LOCK('a') = CONNECTION_ID() AND $",
    "UPDATE t SET n = n + $ * GET_LOCK('a', 60)",
    "SELECT $, RAND() FROM t; UPDATE t SET n = n + 1",
    "SELECT IF(RAND() < 2, $, 0); UPDATE t SET n = n + 1",
    "SELECT $ FROM t; UPDATE t SET n = n + 1",
  ];
  for (const begin of ["DO 1", "BEGIN"]) {
    for (const sql of statements) {
      await client.run("DO GET_LOCK('a', 0)");
      await waiter.run("BEGIN", "UPDATE t SET n = 20");
      const waited = waiter.send("DO GET_LOCK('a', 1); COMMIT; SELECT RELEASE_LOCK('a')");
      await client.run(`${begin}; ${sql.replace("$", "RELEASE_LOCK('a')")}; COMMIT`);
      deepStrictEqual([begin, sql, await sessions.cluster.finish(waited)], [begin, sql, "1"]);
      await client.expect("DO RELEASE_ALL_LOCKS(); SELECT n FROM t", "21");
    }
  }
});

Deno.test("a write makes a skipped release only after a long wait for the write lock, and then warns", async () => {
  await using sessions = await MysqlSessions.start();
  const writer = sessions.connect();
  const client = sessions.connect();
  const cases = [
    ["IF(n, 1, $)", 100, "1", /^$/],
    ["IF(n, 1, $)", 500, "0", /RELEASE_LOCK took effect/],
    ["IF(n, 1, RELEASE_LOCK('b'))", 500, "1", /^$/],
    ["IF(n, $, 1)", 500, "0", /^$/],
    ["IF(n, 1, $ + GET_LOCK('a', 0))", 500, "1", /GET_LOCK took effect/],
    ["IF(n, 1, GET_LOCK('a', 0) + IS_FREE_LOCK('a'))", 500, "1", /^$/],
    ["IF(n, 1, $ + IS_FREE_LOCK(LOWER('A')))", 500, "1", /^$/],
  ] as const;
  for (const [value, waitMs, heldCount, warning] of cases) {
    await client.run("DO GET_LOCK('a', 0)");
    await writer.run("BEGIN IMMEDIATE");
    const sent = client.send(`UPDATE t SET n = ${value.replace("$", "RELEASE_LOCK('a')")}; SHOW WARNINGS`);
    await sessions.cluster.advance(waitMs);
    await writer.run("COMMIT");
    match(String(await sessions.cluster.finish(sent)), warning);
    await sessions.cluster.advance(500);
    deepStrictEqual([value, await client.query("SELECT RELEASE_ALL_LOCKS()")], [value, heldCount]);
  }
});

Deno.test("early calls do not change what other lock functions return or release", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  // The client holds lock `h`. Each outcome has `t.n` and the number of locks.
  const cases = [
    ["UPDATE t SET n = IF(0, $, IS_FREE_LOCK('A'))", "1,1"],
    ["UPDATE t SET n = IF(0, $, IS_FREE_LOCK(LOWER('A')))", "1,1"],
    ["UPDATE t SET n = IF(0, $, RELEASE_LOCK('a'))", "NULL,1"],
    ["UPDATE t SET n = IF(0, $, 0) + RELEASE_ALL_LOCKS()", "1,0"],
    ["UPDATE t SET n = RELEASE_LOCK('h') WHERE $", "1,1"],
    ["UPDATE t SET n = $ WHERE IS_FREE_LOCK('a')", "1,2"],
    ["UPDATE t SET n = IS_FREE_LOCK('a') WHERE $", "0,2"],
    ["UPDATE t SET n = IS_FREE_LOCK('a') + $ + IS_FREE_LOCK('a')", "2,2"],
    ["UPDATE t SET n = $ + IS_FREE_LOCK('h') WHERE id = 9", "10,1"],
    ["UPDATE t SET n = RELEASE_LOCK('h') WHERE IS_USED_LOCK('h') = CONNECTION_ID()", "1,0"],
    ["UPDATE t SET n = IF(n > 0, 2, ABS(RELEASE_LOCK('h')))", "2,1"],
    ["UPDATE t SET n = COALESCE(n, RELEASE_ALL_LOCKS())", "10,1"],
    ["UPDATE t SET n = CASE WHEN n > 0 THEN 2 ELSE RELEASE_LOCK('h') END", "2,1"],
    ["UPDATE t SET n = n > 0 OR (RELEASE_LOCK('h'))", "1,1"],
    ["INSERT INTO t (n) VALUES (1) ON DUPLICATE KEY UPDATE id = id, n = RELEASE_LOCK('h')", "10,1"],
    ["EXPLAIN UPDATE t SET id = RAND(), n = RELEASE_LOCK('h')", "10,1"],
    ["UPDATE t SET n = RELEASE_LOCK('h') WHERE id = 9", "10,1"],
    ["SELECT RELEASE_LOCK('h') FROM t WHERE id = 0", "10,1"],
  ] as const;
  for (const begin of ["DO 1", "BEGIN"]) {
    for (const [sql, outcome] of cases) {
      await client.run("DELETE FROM t WHERE id > 1", "UPDATE t SET n = 10", "DO GET_LOCK('h', 0)", begin);
      await client.run(sql.replace("$", "GET_LOCK('a', 0)"), "COMMIT");
      const actual = await client.query("SELECT n, RELEASE_ALL_LOCKS() FROM t WHERE id = 1");
      deepStrictEqual([begin, sql, actual], [begin, sql, outcome]);
    }
  }
});

Deno.test("an early lock outlasts a second translation, but not a failure", async () => {
  await using sessions = await MysqlSessions.start();
  const holder = sessions.connect();
  const client = sessions.connect();
  await holder.run("CREATE TABLE u (m INT)", "INSERT INTO u VALUES (1)", "DO GET_LOCK('a', 0)");
  const first = client.send("BEGIN; UPDATE u SET m = m + GET_LOCK('a', 5); COMMIT; DO RELEASE_LOCK('a')");
  await sessions.cluster.advance(500);
  const second = sessions.connect().send("DO GET_LOCK('a', 60); SELECT m FROM u");
  await holder.run("ALTER TABLE u MODIFY m BIGINT", "DO RELEASE_LOCK('a')");
  deepStrictEqual(await sessions.cluster.finish(Promise.all([first, second])), ["ok", "2"]);

  await holder.run("BEGIN IMMEDIATE");
  await client.expect("SET innodb_lock_wait_timeout = 1; UPDATE u SET m = GET_LOCK('b', 0)", 1205);
  await holder.expect("SELECT IS_FREE_LOCK('b')", "1");
});

Deno.test("a skipped GET_LOCK never waits if its statement takes no snapshot or write lock that lasts", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  await sessions.connect().run("DO GET_LOCK('a', 0)");
  const skipped = "IF(IS_FREE_LOCK('a'), GET_LOCK('a', -1), 2)";
  await client.expect(`SELECT ${skipped} FROM t`, "2");
  await client.expect(`BEGIN; SELECT ${skipped}`, "2");
  await client.expect(`UPDATE t SET n = 1; UPDATE t SET n = ${skipped}; SELECT n FROM t`, "2");
});

Deno.test("a slow statement keeps its lock unless it is the one that waits for the write lock", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  await client.run("DO GET_LOCK('a', 0)", "SELECT n FROM t");
  const writer = sessions.connect();
  await writer.run("BEGIN IMMEDIATE");
  const other = sessions.connect().send("UPDATE t SET n = 2");
  await sessions.cluster.advance(100);
  const gate = Promise.withResolvers<void>();
  sessions.faults.query = async (request) => {
    if (request.database === "main") await gate.promise;
    return await sessions.cluster.node(1).query(request);
  };
  const sent = client.send("SELECT IF(n, 1, RELEASE_LOCK('a')) FROM t");
  await sessions.cluster.advance(1_000);
  gate.resolve();
  await writer.run("COMMIT");
  await sessions.cluster.finish(Promise.all([sent, other]));
  await client.expect("SELECT RELEASE_ALL_LOCKS()", "1");
});

Deno.test("a write with lock calls is not repeated after an unknown outcome or a plain timeout", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  const writer = sessions.connect();
  await writer.run("BEGIN IMMEDIATE");
  const sent = client.send("SET innodb_lock_wait_timeout = 2; UPDATE t SET n = RELEASE_LOCK('a')");
  await sessions.cluster.advance(3_000);
  await writer.run("COMMIT");
  deepStrictEqual(await sessions.cluster.finish(sent), 1205);

  sessions.faults.write = async (request) => {
    await sessions.cluster.node(1).write(request);
    throw new NodeError("commit_unknown", "The leader changed");
  };
  await client.query("UPDATE t SET n = IF(n, n + 1, RELEASE_LOCK('a') + GET_LOCK('a', 0))");
  await writer.expect("SELECT n FROM t", "11");
});

Deno.test("a node that hangs does not delay the release of a blocked write", async () => {
  await using sessions = await MysqlSessions.start(3);
  const waiter = sessions.connect();
  const client = sessions.connect(2);
  await client.run("DO GET_LOCK('a', 0)");
  await waiter.run("BEGIN", "UPDATE t SET n = 20");
  for (const id of [1, 2]) sessions.cluster.network.link(id, 3).delayMs = 5_000;
  const sent = client.send("UPDATE t SET n = n + 1 WHERE id = 1 AND RELEASE_LOCK('a')");
  await sessions.cluster.advance(500);
  await waiter.expect("SELECT IS_FREE_LOCK('a')", "1");
  await waiter.run("COMMIT");
  deepStrictEqual(await sessions.cluster.finish(sent), "ok");
});
