/** Runs statements as MySQL applications write them, and compares the results with MySQL's results. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const TABLES = [
  "CREATE TABLE a (id INT PRIMARY KEY AUTO_INCREMENT, t VARCHAR(20) DEFAULT 'none', n INT DEFAULT 7, KEY kt (t)) ENGINE=InnoDB, DEFAULT CHARSET=utf8mb4",
  "CREATE TABLE b (id INT PRIMARY KEY, a_id INT, v INT)",
  "INSERT INTO a (t, n) VALUES ('Ann', 1), ('Bob', 2), ('Cid', 3)",
  "INSERT INTO b VALUES (1, 1, 5), (2, 1, 6), (3, 2, 7)",
];

/** Runs each query and compares its rows with a string such as `1 Ann|2 Bob`. */
async function responses(client: PacketClient, cases: Readonly<Record<string, string>>): Promise<void> {
  for (const [sql, expected] of Object.entries(cases)) {
    const rows = await client.rows(sql);
    strictEqual(rows.map((row) => row.map((value) => value ?? "NULL").join(" ")).join("|"), expected, sql);
  }
}

/** Runs a write and returns its row count. If the response has no row count, returns the serialized response. */
async function changed(client: PacketClient, sql: string): Promise<number | string> {
  const response = await client.query(sql);
  return "changes" in response ? response.changes : JSON.stringify(response);
}

Deno.test("queries support MySQL's ordering, joins, hints, options and operators", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    await responses(client, {
      "SELECT a.id FROM a ORDER BY `a`.`n` DESC, `a`.`id`": "3|2|1",
      "SELECT a.id FROM a ORDER BY a.t = 'Ann' DESC, a.id": "1|2|3",
      "SELECT x.id, y.id FROM a x, b AS y WHERE x.id = y.a_id ORDER BY y.id": "1 1|1 2|2 3",
      "SELECT a.id FROM a STRAIGHT_JOIN b ON a.id = b.a_id ORDER BY b.id": "1|1|2",
      "SELECT /*! STRAIGHT_JOIN */ a.id FROM a, b ORDER BY a.id LIMIT 1": "1",
      "SELECT x.id FROM a x USE INDEX FOR ORDER BY (kt) JOIN b FORCE KEY (`PRIMARY`) ON x.id = b.a_id WHERE b.id = 3":
        "2",
      "SELECT id FROM a ORDER BY id LIMIT 1, 18446744073709551615": "2|3",
      "SELECT id FROM a WHERE id = 1 FOR UPDATE SKIP LOCKED": "1",
      "SELECT SQL_SMALL_RESULT DISTINCTROW a_id FROM b ORDER BY a_id LOCK IN SHARE MODE": "1|2",
      "(SELECT id FROM a ORDER BY id DESC LIMIT 1) UNION ALL (SELECT id FROM b WHERE id = 1)": "3|1",
      "SELECT UPPER(t) AS t FROM a WHERE n < 3 HAVING t LIKE 'A%'": "ANN",
      "SELECT id FROM a WHERE id = ANY (SELECT a_id FROM b) ORDER BY id": "1|2",
      "SELECT id FROM a WHERE id <> ALL (SELECT a_id FROM b)": "3",
      "SELECT 1 XOR 1, 1 XOR 0, 1 OR 1 XOR 1, !1, !n, 7 DIV 2 * 2, 7 MOD 4 FROM a WHERE id = 1":
        "0 1 1 0 0 6 3",
      "SELECT CASE WHEN 1 THEN 0 END XOR 1, 1 XOR CASE 2 WHEN 2 THEN 1 END OR 0": "1 0",
      "SELECT a.t FROM a JOIN (SELECT '9' AS s) x ON s < 10 AND a.id = 1": "Ann",
      "SELECT EXTRACT(MONTH FROM x.d), x.d - INTERVAL 1 DAY FROM (SELECT '2020-03-01' AS d) x":
        "3 2020-02-29",
      "SELECT TRIM(LEADING 'A' FROM a.t), SUBSTRING(a.t FROM 2 FOR 1), POSITION('n' IN a.t) FROM a WHERE id = 1":
        "nn n 2",
      "SELECT GROUP_CONCAT(t ORDER BY n DESC SEPARATOR ';') FROM a": "Cid;Bob;Ann",
      "SELECT t FROM a WHERE MATCH (t) AGAINST ('+ann -bob' IN BOOLEAN MODE)": "Ann",
      "SELECT t FROM a WHERE MATCH (t) AGAINST (LOWER('BOB')) OR MATCH (t) AGAINST ('-bob' IN BOOLEAN MODE)":
        "Bob",
      "SELECT 1 FROM DUAL WHERE 1 = 1": "1",
    });
  });
});

Deno.test("UPDATE and DELETE support joins, ORDER BY, LIMIT and multiple target tables", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    strictEqual(
      await changed(client, "UPDATE b INNER JOIN a ON a.id = b.a_id SET b.v = a.n * 10 WHERE a.id = 1"),
      2,
    );
    strictEqual(
      await changed(client, "UPDATE a, b SET a.n = b.v, b.v = a.n WHERE a.id = b.a_id AND b.id = 3"),
      2,
    );
    await client.run(
      "UPDATE a, (SELECT a_id, SUM(v) AS s FROM b GROUP BY a_id) s SET t = s.s WHERE a.id = s.a_id",
    );
    await client.run("UPDATE a LEFT JOIN b ON a.id = b.a_id SET a.t = 'alone' WHERE b.id IS NULL");
    await responses(client, {
      "SELECT * FROM a ORDER BY id": "1 20 1|2 2 7|3 alone 3",
      "SELECT v FROM b ORDER BY id": "10|10|2",
    });
    strictEqual(await changed(client, "UPDATE a SET n = 0 ORDER BY id DESC LIMIT 2"), 2);
    strictEqual(await changed(client, "DELETE FROM b WHERE v > 0 ORDER BY id DESC LIMIT 1"), 1);
    strictEqual(await changed(client, "DELETE b FROM b INNER JOIN a ON a.id = b.a_id WHERE b.id = 1"), 1);
    await client.run("INSERT INTO b VALUES (9, 3, 0)", "BEGIN");
    // A multi-table DELETE also works inside the client's transaction.
    strictEqual(await changed(client, "DELETE FROM a, b USING a JOIN b ON a.id = b.a_id WHERE a.id = 3"), 2);
    await responses(client, { "SELECT id, n FROM a": "1 1|2 0", "SELECT id FROM b": "2" });
    match(String(await changed(client, "DELETE a, b FROM a JOIN b ON missing")), /1054/);
    await client.run("ROLLBACK", "DELETE x, y FROM a x, a y WHERE x.id = 1 AND y.id = 2");
    await responses(client, { "SELECT id, n FROM a": "3 0", "SELECT id FROM b": "2|9" });
  });
});

Deno.test("INSERT supports per-row defaults, row aliases and upserts from a query", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    deepStrictEqual(await client.query("INSERT INTO a (id, t) VALUES (50, DEFAULT), (51, 'x')"), {
      changes: 2,
      insertId: 51,
    });
    deepStrictEqual(await client.query("INSERT a VALUES (DEFAULT, 'é', 1), (70, 'q', DEFAULT)"), {
      changes: 2,
      insertId: 52,
    });
    await client.run(
      "INSERT INTO b VALUES ROW(4, 4, 4), ROW(5, 5, 5)",
      "INSERT INTO b (id, v) VALUES (4, 9) AS new ON DUPLICATE KEY UPDATE a_id = new.v, v = a_id + 1",
      "INSERT INTO b (id, v) VALUES (5, 9) AS new(i, w) ON DUPLICATE KEY UPDATE v = w + i",
      "INSERT INTO b (id, v) SELECT id, n FROM a WHERE id < 3 ON DUPLICATE KEY UPDATE v = VALUES(v) * 100",
      "INSERT INTO b (id, v) SELECT a.id, a.n FROM a WHERE id = 1 ON DUPLICATE KEY UPDATE v = b.v + a.n",
      "REPLACE b SET id = 3, v = 0",
    );
    await responses(client, {
      "SELECT * FROM a WHERE id > 3 ORDER BY id": "50 none 7|51 x 7|52 é 1|70 q 7",
      "SELECT * FROM b ORDER BY id": "1 1 101|2 1 200|3 NULL 0|4 9 10|5 5 14",
    });
    match(String(await changed(client, "INSERT INTO nowhere VALUES (DEFAULT, 1)")), /1146/);
    await client.run(
      "CREATE TABLE `wörd` (id INT PRIMARY KEY, `é` VARCHAR(9) NOT NULL DEFAULT 'ü', n INT)",
      "INSERT INTO `wörd` VALUES (1, 'a', 1), (2, 'b', 2)",
      "UPDATE `wörd` AS w SET w.`é` = DEFAULT, n = DEFAULT WHERE id = 1",
      "INSERT INTO `wörd` VALUES (2, 'c', 3) ON DUPLICATE KEY UPDATE n = VALUES(n), `é` = DEFAULT",
    );
    await responses(client, { "SELECT * FROM `wörd`": "1 ü NULL|2 ü 3" });
  });
});

Deno.test("SET assigns columns from left to right", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, c INT)",
      "INSERT INTO t VALUES (1, 1, 2, 3)",
      "UPDATE t SET a = b, b = a, c = t.a + 1",
    );
    await responses(client, { "SELECT * FROM t": "1 2 2 3" });
    await client.run("UPDATE t x SET a = a + 1, b = a * 10, c = (SELECT 1) + x.b");
    await responses(client, { "SELECT * FROM t": "1 3 30 31" });
    await client.run("INSERT INTO t (id, a) VALUES (1, 7) ON DUPLICATE KEY UPDATE a = VALUES(a), b = a + 1");
    await responses(client, { "SELECT a, b FROM t": "7 8" });
    match(String(await changed(client, "UPDATE t SET a = RANDOM(), b = a")), /1235/);
  });
});

Deno.test("user variables hold values of any type and are bound as parameters", async () => {
  await withClient(async (client) => {
    await client.run(
      ...TABLES,
      "SET @a = 5, @b := 'it''s', @c = x'00ff', @big = 9007199254740993, @`odd` = NULL",
    );
    await responses(client, {
      "SELECT @a + 1, @b, HEX(@c), @big, @nothing": "6 it's 00FF 9007199254740993 NULL",
    });
    await client.run(
      "SET @a = @a * 2, @max = (SELECT MAX(id) FROM a)",
      "SELECT t, n INTO @t, @n FROM a WHERE id = 2",
    );
    await responses(client, {
      "SELECT @a, @max, @t, @n": "10 3 Bob 2",
      "SELECT id FROM a WHERE id = @n": "2",
    });
    const add = await client.prepare("INSERT INTO b (id, v) VALUES (?, @a)");
    await add("10");
    await client.run("SET @a = 11");
    await add("11");
    await responses(client, { "SELECT v FROM b WHERE id > 9 ORDER BY id": "10|11" });
    match(JSON.stringify(await client.query("SELECT id INTO @x FROM a")), /1172/);
    match(JSON.stringify(await client.query("SELECT id, t INTO @x FROM a LIMIT 1")), /1222/);
    match(JSON.stringify(await client.query("SELECT @n := @n + 1 FROM a")), /1235.*@a := /);
    // Scripts restore their settings when they finish.
    await client.run(
      "SET @old = @@sql_mode, sql_mode = 'PIPES_AS_CONCAT'",
      "SET @log = @@sql_log_bin, sql_log_bin = 0",
    );
    await responses(client, { "SELECT 0 || 2, @@sql_mode": "02 PIPES_AS_CONCAT" });
    await client.run("SET sql_mode = @old", "SET sql_log_bin = @log");
    await responses(client, { "SELECT 0 || 2": "1" });
  });
});

Deno.test("PREPARE and EXECUTE run dynamic SQL by name", async () => {
  await withClient(async (client) => {
    const addOnce =
      "SET @s = (SELECT IF((SELECT COUNT(*) FROM INFORMATION_SCHEMA.COLUMNS WHERE table_name = 'a' " +
      "AND table_schema = DATABASE() AND column_name = 'extra') > 0, 'SELECT 1', 'ALTER TABLE a ADD extra TEXT DEFAULT \\'é\\';'))";
    await client.run(...TABLES);
    for (let run = 0; run < 2; run += 1) {
      await client.run(addOnce, "PREPARE once FROM @s", "EXECUTE once", "DEALLOCATE PREPARE once");
    }
    await client.run(
      "PREPARE `find` FROM 'SELECT t, extra FROM a WHERE id = ? OR n = ?'",
      "SET @id = 1, @n = 3",
    );
    await responses(client, { "EXECUTE `find` USING @id, @n": "Ann é|Cid é" });
    match(JSON.stringify(await client.query("EXECUTE find USING @id")), /1210/);
    match(JSON.stringify(await client.query("EXECUTE once")), /1243/);
  });
});

Deno.test("FOUND_ROWS() counts the last query's rows, ignoring LIMIT with SQL_CALC_FOUND_ROWS", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    await responses(client, {
      "SELECT SQL_CALC_FOUND_ROWS a.t FROM a LEFT JOIN b ON a.id = b.a_id GROUP BY a.id ORDER BY a.id DESC LIMIT 0, 1":
        "Cid",
      "SELECT FOUND_ROWS()": "3",
      "SELECT id FROM a LIMIT 2": "1|2",
      "SELECT FOUND_ROWS() AS n": "2",
    });
    const page = await client.prepare("SELECT SQL_CALC_FOUND_ROWS id FROM b WHERE id > ? LIMIT ?");
    await page("1", "1");
    await responses(client, { "SELECT FOUND_ROWS()": "2" });
  });
});

Deno.test("tables and views can be copied, replaced, renamed and dropped in bulk", async () => {
  await withClient(async (client) => {
    await client.run(
      ...TABLES,
      "CREATE OR REPLACE VIEW v AS SELECT id FROM a",
      "CREATE OR REPLACE ALGORITHM=MERGE DEFINER=`root`@`localhost` SQL SECURITY DEFINER VIEW v (x) AS (SELECT t FROM a)",
      "CREATE TABLE copy LIKE a",
      "INSERT INTO copy (t) VALUES ('é')",
      "CREATE TABLE filled SELECT id, CONCAT(t, '!') AS u FROM a WHERE id = 1",
      "CREATE TABLE d (k CHAR(36) BINARY) DEFAULT CHARSET=binary",
      "RENAME TABLE d TO e, filled TO d",
      "CREATE INDEX i ON a (t(10), n)",
      "DROP INDEX i ON a",
      "ALTER TABLE a ADD x INT, ADD y INT, ADD UNIQUE KEY u (t)",
      "ALTER TABLE a DROP x, DROP COLUMN y, DROP KEY u",
    );
    await responses(client, {
      "SELECT x FROM v ORDER BY x": "Ann|Bob|Cid",
      "SELECT * FROM copy": "1 é 7",
      "SELECT INDEX_NAME FROM information_schema.STATISTICS WHERE TABLE_NAME = 'copy' ORDER BY 1":
        "PRIMARY|kt",
      "SELECT * FROM d": "1 Ann!",
    });
    await client.run("DROP TABLE IF EXISTS d, e, missing", "DROP VIEW v");
    await responses(client, { "SHOW TABLES": "a|b|copy" });
  });
});

Deno.test("an error for unsupported syntax names the clause and the word", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    const cases: Readonly<Record<string, RegExp>> = {
      "SELECT n FROM a GROUP BY n WITH ROLLUP": /ROLLUP/,
      "CREATE TEMPORARY TABLE x (a INT)": /temporary table .*START TRANSACTION/,
      "SELECT id INTO OUTFILE 'x' FROM a": /OUTFILE/,
      "CREATE TABLE x (a INT) SPEED=9": /option SPEED/,
      "INSERT INTO a (t) VALUES ('x') AND 1": /Unexpected AND after VALUES/,
      "DELETE FROM a, b WHERE a.id = b.id": /DELETE a FROM a JOIN b/,
      "SELECT id FROM a WHERE id > ALL (SELECT id FROM b)": /> ALL/,
      "UPDATE a SET": /SET/,
      "SELECT (1": /unclosed "\("/,
    };
    for (const [sql, expected] of Object.entries(cases)) {
      const response = await client.query(sql);
      match("error" in response ? response.message : "", expected, sql);
    }
  });
});
