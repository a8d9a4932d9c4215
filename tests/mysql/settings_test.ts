import { deepStrictEqual, match } from "node:assert/strict";
import { type Program, runProgram } from "./upgrade_programs.ts";
import { withClient } from "./with_server.ts";

/** These results were checked against MySQL 8.4. */
const AS_IN_MYSQL: Readonly<Record<string, Program>> = {
  "time_zone in views": [
    ["CREATE TABLE e (id INT, ts TIMESTAMP NULL, dt DATETIME)"],
    ["INSERT INTO e VALUES (1, '2026-01-01 23:00:00', '1970-01-02')"],
    ["CREATE VIEW days AS SELECT DATE(ts), COUNT(*) AS n FROM e WHERE ts > '2026-01-02' GROUP BY 1"],
    ["CREATE VIEW nested (day) AS SELECT `DATE(ts)` FROM e, (SELECT * FROM days) d"],
    ["CREATE VIEW plain AS SELECT * FROM e"],
    ["CREATE VIEW latest AS WITH c AS (SELECT ts FROM plain) SELECT MAX(ts) AS at FROM c"],
    ["CREATE VIEW twice AS SELECT * FROM e UNION SELECT * FROM e"],
    ["CREATE VIEW seconds AS SELECT UNIX_TIMESTAMP(dt) FROM e"],
    ["CREATE VIEW clock AS SELECT NOW() AS at"],
    ["SET time_zone = '+02:00'"],
    ["SELECT * FROM days", "2026-01-02|1"],
    ["WITH e AS (SELECT 1 WHERE 0) SELECT nested.day FROM nested", "2026-01-02"],
    ["SELECT l.at FROM latest l JOIN plain p ON p.ts = l.at", "2026-01-02 01:00:00"],
    ["SELECT ts FROM twice", "2026-01-02 01:00:00"],
    ["SELECT * FROM seconds", "79200"],
    ["SELECT at = NOW() FROM clock", "1"],
    ["SELECT /*+ SET_VAR(time_zone = '-01:00') */ at FROM latest", "2026-01-01 22:00:00"],
  ],
  SET_VAR: [
    ["CREATE TABLE h (id INT PRIMARY KEY, up INT, c CHAR(1), FOREIGN KEY (up) REFERENCES h (id) ON DELETE CASCADE)"],
    ["INSERT /*+ SET_VAR(sql_mode = 'NO_ZERO_DATE') */ INTO h VALUES (1, NULL, 'ab'), (2, 1, 'c')"],
    ["BEGIN"],
    ["REPLACE /*+ SET_VAR(foreign_key_checks=OFF) */ INTO h VALUES (1, NULL, 'd')"],
    ["INSERT /*+ SET_VAR(foreign_key_checks=0) */ INTO h VALUES (1, 9, 'e')", 1062],
    ["INSERT INTO h VALUES (3, 9, 'e')", 1452],
    ["COMMIT"],
    ["DELETE /*+ SET_VAR(sql_safe_updates = ON) */ FROM h", 1175],
    [
      "SELECT /*+ BKA(h) set_var(sql_select_limit = 1) SET_VAR(sql_select_limit = 2) */ c FROM h ORDER BY c",
      "c",
    ],
    ["SELECT 1 / 3, (SELECT /*+ SET_VAR(div_precision_increment = 1) */ 1)", "0.3|1"],
    ["SELECT 1 / 3 /*+ SET_VAR(div_precision_increment = 1) */", "0.3333"],
    ["SELECT /*+ SET_VAR(group_concat_max_len = 2K) */ @@group_concat_max_len", "2048"],
    ["SELECT /*+ SET_VAR(sql_mode = 'PIPES_AS_CONCAT') */ 1 || 2", "1"],
    ["SELECT /*+ SET_VAR(autocommit = 0) SET_VAR(time_zone = 'none') */ @@autocommit", "1"],
  ],
  time_zone: [
    ["CREATE TABLE e (id INT PRIMARY KEY, ts TIMESTAMP NULL, dt DATETIME, KEY (ts))"],
    ["SET time_zone = '+02:00'"],
    ["INSERT INTO e VALUES (1, '2026-01-02 01:00:00', '2026-01-02 01:00:00')"],
    ["INSERT INTO e VALUES (2, '2026-01-02 01:00:00-01:00', '2026-01-02 01:00:00-01:00')"],
    ["INSERT INTO e SELECT 3, dt + INTERVAL 1 DAY, ts FROM e WHERE ts = '2026-01-02 01:00:00'"],
    [
      "SELECT * FROM (SELECT * FROM e) d WHERE ts = dt ORDER BY ts DESC LIMIT 1",
      "2|2026-01-02 04:00:00|2026-01-02 04:00:00",
    ],
    ["SELECT id FROM e WHERE ts BETWEEN '2026-01-02' AND '2026-01-02 03:00:00'", "1"],
    ["SELECT id FROM e WHERE ts >= DATE '2026-01-03' OR dt = '2026-01-02 02:00:00+00:00' ORDER BY id", "2;3"],
    ["SELECT DAY(ts), COUNT(*), HOUR(MAX(ts)) FROM e GROUP BY 1 ORDER BY 1", "2|2|4;3|1|1"],
    ["SELECT ts FROM e WHERE id = 1 UNION SELECT dt FROM e WHERE id = 3 ORDER BY ts", "2026-01-02 01:00:00"],
    ["SELECT ts AS a, -id AS ts FROM e ORDER BY a LIMIT 1", "2026-01-02 01:00:00|-1"],
    ["SELECT ts FROM e GROUP BY ts HAVING ts < '2026-01-02 02:00:00'", "2026-01-02 01:00:00"],
    [
      "SELECT UNIX_TIMESTAMP(ts), UNIX_TIMESTAMP(dt), UNIX_TIMESTAMP(DATE(ts)) FROM e WHERE id = 1",
      "1767308400|1767308400|1767304800",
    ],
    [
      "SELECT FROM_UNIXTIME(0), UNIX_TIMESTAMP('1970-01-02'), TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP, NOW())",
      "1970-01-01 02:00:00|79200|2",
    ],
    [
      "SELECT CURDATE() = DATE(NOW()), CURTIME(3) = TIME(NOW(3)), UNIX_TIMESTAMP(NOW()) = UNIX_TIMESTAMP()",
      "1|1|1",
    ],
    ["UPDATE e SET ts = ts + INTERVAL 1 HOUR, dt = ts WHERE id = 2"],
    ["INSERT INTO e (id, ts) VALUES (3, 20260102070000) ON DUPLICATE KEY UPDATE ts = VALUES(ts), dt = VALUES(ts)"],
    ["UPDATE e a JOIN e b ON b.id = 3 SET a.ts = b.dt, a.dt = b.ts WHERE a.id = 1"],
    ["ALTER TABLE e MODIFY ts TIMESTAMP(3) NULL"],
    ["UPDATE e SET ts = '1970-01-01 01:00:00'", 1292],
    ["CREATE TABLE c SELECT id, ts FROM e"],
    ["SET time_zone = '+00:00'"],
    ["SELECT HOUR(ts) FROM c ORDER BY id", "5;3;5"],
    ["SELECT HOUR(ts), HOUR(dt) FROM e ORDER BY id", "5|7;3|5;5|7"],
    ["SET time_zone = 'Mars/Olympus'", 1298],
  ],
  "time_zone in defaults": [
    ["CREATE TABLE d (n INT, ts TIMESTAMP DEFAULT NOW() ON UPDATE NOW(), dt DATETIME DEFAULT NOW() ON UPDATE NOW())"],
    ["SET time_zone = '-08:00'"],
    ["INSERT INTO d (n) VALUES (1)"],
    ["INSERT INTO d VALUES (2, DEFAULT, DEFAULT), (3, NULL, NULL), (4, NULL, NULL), (5, NOW(), NOW()), (6, NULL, NULL)"],
    ["INSERT INTO d VALUES ()"],
    ["UPDATE d SET n = n + 10 WHERE n IN (3, 5)"],
    ["UPDATE d SET n = 20 + RAND() WHERE n = 6"],
    ["UPDATE d SET ts = DEFAULT, dt = DEFAULT WHERE n = 4"],
    ["SELECT DISTINCT TIMESTAMPDIFF(HOUR, ts, NOW()), TIMESTAMPDIFF(HOUR, dt, NOW()) FROM d", "0|0"],
  ],
  sql_mode: [
    ["CREATE TABLE o (n INT UNSIGNED, total DECIMAL(6,2), at DATETIME, t TIME(1))"],
    ["INSERT INTO o VALUES (0, 5, NULL, NULL)"],
    ["SET sql_mode = TRADITIONAL"],
    ["UPDATE o SET total = total / 0", 1365],
    ["UPDATE o SET n = 7 DIV n", 1365],
    ["INSERT INTO o (n) SELECT MOD(1.5e0, n) FROM o", 1365],
    ["DELETE FROM o WHERE total % n", 1365],
    ["UPDATE o SET at = STR_TO_DATE('x', '%Y-%m-%d')", 1411],
    ["UPDATE o SET at = '2026-00-10'", 1292],
    ["UPDATE o SET total = IF(n = 0, total / (total / 2), 1 / n), at = NULL / n"],
    ["UPDATE o SET total = 1 / 0 WHERE n = 1"],
    ["INSERT INTO o (n) SELECT AVG(n) FROM o WHERE n = 1"],
    ["UPDATE IGNORE o SET total = 1 / 0 WHERE n IS NULL"],
    ["SELECT total, total / 0 FROM o WHERE n = 0", "2.00|null"],
    ["SET sql_mode = 'NO_UNSIGNED_SUBTRACTION,HIGH_NOT_PRECEDENCE,TIME_TRUNCATE_FRACTIONAL'"],
    ["UPDATE o SET at = '2026-01-02 03:04:05.9', t = CONCAT('01:02:03.', 49)"],
    ["SELECT n - 1, NOT 1 BETWEEN -5 AND 5, at, t FROM o WHERE n = 0", "-1|1|2026-01-02 03:04:05|01:02:03.4"],
    ["SET sql_mode = 'STRICT_TRANS_TABLE'", 1231],
  ],
  ONLY_FULL_GROUP_BY: [
    ["CREATE TABLE g (id INT PRIMARY KEY, a INT, b INT)"],
    ["SET sql_mode = ONLY_FULL_GROUP_BY"],
    ["SELECT a, b FROM g GROUP BY a", 1055],
    ["SELECT * FROM g GROUP BY a, b", 1055],
    ["SELECT a FROM g GROUP BY a + 1", 1055],
    ["SELECT a FROM g GROUP BY 1 ORDER BY b", 1055],
    ["SELECT h.b FROM g JOIN g h ON h.a = g.id GROUP BY g.id", 1055],
    ["SELECT a + COUNT(*) FROM g", 1140],
    ["SELECT DISTINCT a FROM g ORDER BY b", 3065],
    ["SELECT DISTINCT a FROM g WHERE b = 1 ORDER BY a + 1", ""],
    ["SELECT DISTINCT id FROM g ORDER BY b", 3065],
    ["SELECT g.*, h.b FROM g LEFT JOIN g h ON h.id = g.a GROUP BY g.id", ""],
    ["SELECT h.b FROM g JOIN g h USING (id) GROUP BY id", ""],
    ["SELECT a + 1 AS x, ANY_VALUE(id), SUM(b) b FROM g GROUP BY x ORDER BY b", ""],
    ["SELECT a, SUM(b) b FROM g GROUP BY a ORDER BY -b", 1055],
    ["SELECT b, COUNT(*) FROM g WHERE id = 1 ORDER BY a", "null|0"],
    ["SELECT (SELECT g.b + COUNT(*) FROM g h) FROM g", ""],
  ],
  "time_zone in triggers and subqueries": [
    ["CREATE TABLE o (id INT PRIMARY KEY, n INT, ts TIMESTAMP NULL, dt DATETIME, KEY (ts))"],
    ["CREATE TABLE audit (at TIMESTAMP NULL, was TIMESTAMP NULL)"],
    ["CREATE TRIGGER g AFTER UPDATE ON o FOR EACH ROW INSERT INTO audit VALUES (NOW(), OLD.ts)"],
    ["SET time_zone = '+08:00'"],
    ["INSERT INTO o VALUES (1, 1, '2026-01-02 03:00:00', '2026-01-02 03:00:00')"],
    ["UPDATE o SET n = 2"],
    ["SELECT TIMESTAMPDIFF(HOUR, at, NOW()), was FROM audit", "0|2026-01-02 03:00:00"],
    [
      "SELECT id FROM o WHERE ts IN (SELECT was FROM audit) AND ts IN (SELECT dt FROM o) AND dt IN (SELECT ts FROM o)",
      "1",
    ],
    ["SELECT id FROM o WHERE ts = 20260102030000 AND ts = CONCAT(dt) AND (ts, n) = (dt, 2)", "1"],
    [
      "WITH c (a) AS (SELECT ts FROM o) SELECT HOUR(a), d.* FROM (SELECT * FROM c) d",
      "3|2026-01-02 03:00:00",
    ],
  ],
  "statements that a setting does not change": [
    ["CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY, n INT, u INT, d DATE)"],
    ["INSERT INTO o (n, u, d) VALUES (1, 1, '2026-01-02')"],
    ["SET sql_mode = ONLY_FULL_GROUP_BY, lc_time_names = de_DE, character_set_results = latin1"],
    ["SELECT id FROM o WHERE id IN (SELECT DISTINCT u FROM o ORDER BY n)", "1"],
    ["SELECT id FROM o WHERE id IN (SELECT u FROM o GROUP BY u ORDER BY n)", "1"],
    ["SELECT id FROM o WHERE EXISTS (SELECT * FROM o GROUP BY u)", "1"],
    ["SELECT 1 UNION (SELECT DISTINCT u FROM o ORDER BY n)", "1"],
    ["PREPARE q FROM 'SELECT DATE_FORMAT(d, ?), NULL FROM o'"],
    ["SET @format = '%d.%m.%Y %%M', explicit_defaults_for_timestamp = 0"],
    ["EXECUTE q USING @format", "02.01.2026 %M|null"],
    ["CREATE TABLE s (a TIMESTAMP NULL DEFAULT NULL, b TIMESTAMP DEFAULT NOW())"],
    [
      "SELECT is_nullable FROM information_schema.columns WHERE table_name = 's' ORDER BY column_name",
      "YES;NO",
    ],
  ],
  sql_auto_is_null: [
    ["CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY)"],
    ["CREATE TABLE p (id INTEGER PRIMARY KEY)"],
    ["SET sql_auto_is_null = 1"],
    ["INSERT INTO p VALUES (1), (2)"],
    ["INSERT INTO o VALUES ()"],
    ["SELECT p.id FROM p LEFT JOIN o ON o.id = p.id WHERE o.id IS NULL", "2"],
    ["SELECT p.id FROM o RIGHT JOIN p ON o.id = p.id WHERE o.id IS NULL", "2"],
    ["SELECT id FROM p WHERE id IS NULL", ""],
    ["SELECT id FROM o WHERE id IS NULL OR id = 5", ""],
    ["SELECT id, id IS NULL FROM o WHERE id IS NULL", "1|0"],
  ],
  "other variables": [
    ["SET div_precision_increment = 12, default_week_format = 3, group_concat_max_len = 4"],
    [
      "SELECT 1 / 7, WEEK('2027-01-01'), EXTRACT(WEEK FROM '2027-01-01'), GROUP_CONCAT('abcé')",
      "0.142857142857|53|53|abc",
    ],
    ["CREATE TABLE v (a VARCHAR(5))"],
    ["INSERT INTO v VALUES ('a')"],
    ["SET NAMES utf8mb4 COLLATE utf8mb4_bin"],
    ["SELECT 'a' = 'A', 'a' LIKE 'A', UPPER('a') IN ('a'), a = 'A', a LIKE 'A' FROM v", "0|0|0|1|1"],
    ["SET NAMES utf8mb4, completion_type = 1"],
    ["COMMIT"],
    ["DELETE FROM v"],
    ["ROLLBACK AND NO CHAIN"],
    ["SELECT 'a' = 'A' FROM v", "1"],
    ["SET sql_require_primary_key = ON, cte_max_recursion_depth = 1000000000"],
    ["CREATE TABLE w (a INT)", 3750],
    ["SET lower_case_table_names = 1", 1238],
    ["SET max_execution_time = 50"],
    [
      "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 2e7) SELECT COUNT(*) FROM r",
      3024,
    ],
  ],
};

for (const [name, program] of Object.entries(AS_IN_MYSQL)) {
  Deno.test(`settings take effect: ${name}`, () => withClient((client) => runProgram(client, program)));
}

Deno.test("a named time zone follows daylight saving time, and a TIMESTAMP keeps its index", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE e (ts TIMESTAMP, n INT, KEY k (ts))");
    const insert = await client.prepare("INSERT INTO e (ts) VALUES (?)");
    await insert("2026-10-25 01:30:00");
    await client.run("SET time_zone = 'Europe/Paris'");
    for (const time of ["2026-01-01 12:00:00", "2026-10-25 02:30:00"]) await insert(time);
    const plan = await client.rows("EXPLAIN SELECT * FROM e WHERE ts > NOW() - INTERVAL 1 DAY ORDER BY ts");
    match(String(plan), /^(?!.*(?:TEMP|filesort)).*(?:SEARCH|range)/);
    await runProgram(client, [
      ["UPDATE e SET ts = ts, n = HOUR(ts)"],
      ["SET time_zone = SYSTEM"],
      ["SELECT HOUR(ts), n FROM e ORDER BY ts", "11|12;0|2;1|2"],
    ]);
  });
});

Deno.test("with a time zone, a write fails if its trigger would use a time in UTC", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (n INT PRIMARY KEY, ts TIMESTAMP NULL)",
      "CREATE TABLE utc (n INT, at TIMESTAMP DEFAULT NOW() ON UPDATE NOW())",
      "CREATE TABLE wall (n INT, dt DATETIME DEFAULT NOW() ON UPDATE NOW())",
      "CREATE TRIGGER chained AFTER DELETE ON utc FOR EACH ROW INSERT INTO wall (n) VALUES (1)",
      "SET time_zone = '+01:00'",
    );
    const bodies: Program = [
      ["IF OLD.n > 0 THEN INSERT INTO utc (n) SELECT COUNT(*) FROM wall; UPDATE utc SET n = n * 2; END IF"],
      ["INSERT INTO utc VALUES (UNIX_TIMESTAMP(OLD.ts), CURRENT_TIMESTAMP), (UNIX_TIMESTAMP(NOW()), NULL)"],
      ["INSERT INTO utc SET at = COALESCE(OLD.ts, NOW(6) + INTERVAL 1 DAY) ON DUPLICATE KEY UPDATE at = NOW()"],
      ["INSERT INTO utc SELECT n, NOW() FROM wall"],
      ["INSERT INTO utc SELECT * FROM t"],
      ["IF OLD.ts IS NULL OR OLD.ts < NOW() THEN UPDATE utc SET at = IF(n, NOW(), at) WHERE at <> OLD.ts; END IF"],
      ["UPDATE utc SET at = (SELECT MAX(ts) FROM t), n = TIMESTAMPDIFF(SECOND, OLD.ts, NOW())"],
      ["INSERT INTO wall VALUES (1, UTC_TIMESTAMP())"],
      ["INSERT INTO wall VALUES (1, NOW())", 1235],
      ["INSERT INTO utc SELECT 1, OLD.ts"],
      ["INSERT INTO wall SELECT 1, OLD.ts", 1235],
      ["INSERT INTO wall SELECT * FROM t", 1235],
      ["INSERT INTO utc SELECT * FROM wall", 1235],
      ["UPDATE utc SET at = UTC_TIMESTAMP()", 1235],
      ["UPDATE utc SET at = CURDATE()", 1235],
      ["UPDATE utc SET at = NOW() + INTERVAL 1 MONTH", 1235],
      ["UPDATE utc SET n = 1 WHERE at > '2026-01-02'", 1235],
      ["UPDATE utc SET n = HOUR(OLD.ts)", 1235],
      ["INSERT INTO utc VALUES (1, '2026-01-02')", 1235],
      ["UPDATE IGNORE wall SET n = 1", 1235],
      ["DELETE FROM utc", 1235],
    ];
    for (const [body, ...expected] of bodies) {
      await client.run(`CREATE TRIGGER g AFTER DELETE ON t FOR EACH ROW ${body}`);
      await runProgram(client, [["REPLACE INTO t (n) VALUES (1)", ...expected]]);
      await client.run("DROP TRIGGER g");
    }
    await runProgram(client, [
      ["CREATE TRIGGER s BEFORE INSERT ON t FOR EACH ROW SET NEW.ts = NOW()"],
      ["INSERT INTO t (n) VALUES (2)"],
      ["CREATE TRIGGER g AFTER DELETE ON t FOR EACH ROW INSERT INTO wall (n) VALUES (1)"],
      ["RENAME TABLE wall TO renamed"],
      ["DELETE FROM t", 1235],
    ]);
  });
});

Deno.test("a setting that is not implemented fails only the statements that it affects", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, c CHAR(3), at DATETIME)",
      "SET walraft_dialect = sqlite",
      "CREATE VIEW v AS SELECT CURRENT_TIMESTAMP AS at",
      "SET walraft_dialect = mysql",
      "CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW SET NEW.at = NOW()",
    );
    const cases = [
      ["auto_increment_increment", "10", "INSERT INTO t (c) VALUES ('a')"],
      ["character_set_connection", "latin1", "SELECT LENGTH('é')"],
      ["character_set_results", "latin1", "SELECT id, c, 'é' AS e FROM t"],
      ["collation_server", "utf8mb4_bin", "CREATE DATABASE other"],
      ["completion_type", "2", "COMMIT"],
      ["explicit_defaults_for_timestamp", "OFF", "CREATE TABLE a (ts TIMESTAMP)"],
      ["lc_time_names", "de_DE", "SELECT DATE_FORMAT(at, '%W') FROM t"],
      ["sql_generate_invisible_primary_key", "ON", "CREATE TABLE b (n INT)"],
      ["sql_mode", "PAD_CHAR_TO_FULL_LENGTH", "SELECT * FROM t"],
      ["sql_mode", "REAL_AS_FLOAT", "CREATE TABLE c (n REAL)"],
      ["time_zone", "'+01:00'", "SELECT * FROM v"],
      ["time_zone", "'+01:00'", "SELECT 1 FROM a JOIN (SELECT ts FROM a) d USING (ts)"],
      ["time_zone", "'+01:00'", "UPDATE t SET c = 'b'"],
    ] as const;
    for (const [name, value, sql] of cases) {
      await runProgram(client, [[`SET ${name} = ${value}`], ["REPLACE INTO t (id) VALUES (1)"], [sql, 1235]]);
      await client.run(`SET ${name} = DEFAULT`, sql);
    }
    await runProgram(client, [
      ["SET foreign_key_checks = 'no'", 1231],
      ["SELECT /*+ SET_VAR(timestamp = 5) */ NOW()", 1235],
      ["SET walraft_release = '0.5'", 1193],
      ["SET walraft_release = DEFAULT", 1193],
    ]);
  });
});

Deno.test("character_set_results rejects only non-ASCII text in a binary row", () =>
  withClient(async (client) => {
    await client.run("SET character_set_results = latin1");
    const select = await client.prepare("SELECT -1, NULL, 0.1e0, NOW(), x'ff', REPEAT('a', 300), ?");
    deepStrictEqual(["rows" in await select("e"), "rows" in await select("é")], [true, false]);
  }));
