/** The expected results are those of MySQL 8.4. */
import { deepStrictEqual, match } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const CREATE = `CREATE TABLE b (id INT(4) ZEROFILL AUTO_INCREMENT PRIMARY KEY, n INT(5) ZEROFILL DEFAULT 7,
  t TINYINT ZEROFILL, d DECIMAL(6,2) ZEROFILL, e DECIMAL ZEROFILL, f FLOAT ZEROFILL, o DOUBLE(7,2) ZEROFILL,
  w DOUBLE ZEROFILL, s VARCHAR(30), y YEAR ZEROFILL)`;
const PADDED = "0001,00042,001,0003.50,0000000004,0000000005.5,0006.50,00000000000000000007.5";

/** A statement, or a query with its rows. */
const CASES: readonly (string | readonly [sql: string, rows: string])[] = [
  CREATE,
  "INSERT INTO b (n, t, d, e, f, o, w, y) VALUES (42, 1, 3.5, 4, 5.5, 6.5, 7.5, 2020)",
  ["SELECT * FROM b", `${PADDED},,2020`],
  ["SELECT CONCAT_WS(',', id, n, t, d, e, f, o, w) FROM b", PADDED],
  [
    "SELECT LENGTH(n), CAST(n AS CHAR), CAST(n AS BINARY), n LIKE '000%', n = '42', HEX(n), LEFT(n, 2), n REGEXP '^0', " +
    "JSON_ARRAY(n), LPAD(n, 7, 'x'), QUOTE(n), CONCAT(+n) FROM b",
    "5,00042,00042,1,1,2A,00,1,[42],xx00042,'00042',00042",
  ],
  [
    "SELECT CONCAT_WS(',', n + 0, CAST(n AS UNSIGNED), CAST(n AS SIGNED), ABS(n), ROUND(n), FLOOR(n), n DIV 1, " +
    "CAST(d AS DECIMAL(6,2)), ROUND(d, 2), IFNULL(n, 0), COALESCE(n, 0), GREATEST(n, 1)) FROM b",
    "42,42,42,42,42,42,42,3.50,3.50,42,42,42",
  ],
  [
    "SELECT IF(id, n, n), IFNULL(n, 0), COALESCE(n), NULLIF(n, 0), ROUND(n), ABS(n) FROM b",
    "42,42,42,42,42,42",
  ],
  [
    "SELECT IF(id, n, 'x'), IFNULL(n, ''), CONCAT(IF(id, n, 0)), CONCAT(CASE WHEN id THEN n ELSE 0 END), " +
    "CONCAT(NULLIF(n, 0)) FROM b",
    "00042,00042,00042,00042,00042",
  ],
  [
    "SELECT MIN(n), CONCAT(MIN(n)), GROUP_CONCAT(n), CONCAT(ANY_VALUE(n)), ANY_VALUE(n) FROM b",
    "42,42,00042,42,42",
  ],
  ["SELECT (SELECT n FROM b), CONCAT((SELECT n FROM b))", "42,42"],
  ["SELECT n, CONCAT(n) FROM (SELECT n FROM b) x", "00042,00042"],
  ["SELECT m, CONCAT(m) FROM (SELECT CAST(n AS UNSIGNED) m FROM b) x", "42,42"],
  ["SELECT n FROM b UNION SELECT n FROM b", "42"],
  ["SELECT n FROM b UNION ALL SELECT 'x'", "42;x"],
  ["SELECT CONCAT(n) FROM (SELECT n FROM b UNION SELECT n FROM b) x", "42"],
  "CREATE VIEW v AS SELECT n, CONCAT(n) c FROM b",
  ["SELECT n, c, CONCAT(n) FROM v", "00042,00042,00042"],
  "UPDATE b SET s = n",
  ["SELECT s FROM b WHERE id = 1", "42"],
  "UPDATE b SET s = d",
  ["SELECT s FROM b", "3.50"],
  "INSERT INTO b (n) VALUES (1234567)",
  ["SELECT n, CONCAT(n), CONCAT(d) IS NULL FROM b WHERE id = 2", "1234567,1234567,1"],
  "CREATE TABLE q SELECT n FROM b",
  ["SELECT * FROM q", "00042;1234567"],
  "CREATE TABLE c (n INT(5) ZEROFILL, g VARCHAR(20) AS (CONCAT('G', n)), s VARCHAR(20))",
  "CREATE TRIGGER k BEFORE INSERT ON c FOR EACH ROW SET NEW.s = CONCAT('T', NEW.n)",
  "INSERT INTO c (n) VALUES (3)",
  "ALTER TABLE c ADD m SMALLINT(4) ZEROFILL DEFAULT 5",
  ["SELECT * FROM c", "00003,G00003,T00003,0005"],
  "ALTER TABLE c MODIFY m VARCHAR(9)",
  "ALTER TABLE c MODIFY n INT(3) ZEROFILL",
  ["SELECT * FROM c", "003,G003,T00003,0005"],
];

Deno.test("ZEROFILL pads a column wherever MySQL does", () =>
  withClient(async (client) => {
    const results = [];
    for (const each of CASES) {
      if (typeof each === "string") await client.run(each);
      results.push(typeof each === "string" ? each : [each[0], (await client.rows(each[0])).join(";")]);
    }
    deepStrictEqual(results, CASES);
    const prepared = await client.execute("SELECT n, d FROM b WHERE id = ?", [1n]);
    deepStrictEqual("rows" in prepared && prepared.rows, [["42", "0003.50"]]);
    match(JSON.stringify(await client.query("UPDATE b SET d = -1")), /1264/);
  }));

Deno.test("ZEROFILL has a fixed stored form, and survives a dump", () =>
  withClient(async (client) => {
    await client.run(CREATE);
    match(
      String(await client.rows("SELECT sql FROM sqlite_schema WHERE name = 'b'")),
      /n int unsigned CONSTRAINT `int\(5\) unsigned zerofill` NULL DEFAULT 7/,
    );
    const dump = (await client.rows("SHOW CREATE TABLE b"))[0]![1]!;
    match(dump, /`id` int\(4\) unsigned zerofill NOT NULL AUTO_INCREMENT,\n.*zerofill DEFAULT '00007'/);
    match(dump, /`e` decimal\(10,0\) unsigned zerofill DEFAULT NULL,\n {2}`f` float unsigned zerofill/);
    await client.run("DROP TABLE b", dump);
    deepStrictEqual(await client.rows("SHOW CREATE TABLE b"), [["b", dump]]);
  }));
