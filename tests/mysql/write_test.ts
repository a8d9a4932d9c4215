/** Tests the values, counts and errors of writes. The expected results for marked tables are MySQL 8's. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** A statement with its affected-row count, its rows, or its error number followed by part of the message. */
type Step = readonly [sql: string, outcome: number | string] | string;

async function follow(client: PacketClient, steps: readonly Step[]): Promise<void> {
  for (const step of steps) {
    if (typeof step === "string") {
      await client.run(step);
      continue;
    }
    const [sql, expected] = step;
    const result = await client.query(sql);
    if ("error" in result) {
      const [, number, part = ""] = /^error (\d+) ?(.*)$/.exec(String(expected)) ?? [];
      const isExpected = result.error === Number(number) && result.message.includes(part);
      strictEqual(isExpected ? expected : `error ${result.error} ${result.message}`, expected, sql);
    } else strictEqual("rows" in result ? result.rows.join("; ") : result.changes, expected, sql);
  }
}

/** A type and a value, with the stored value or error number in strict mode and, if it differs, outside strict mode. */
const CASES:
  readonly (readonly [type: string, value: string, strict: string | number, loose?: string | number])[] = [
    ["TINYINT", "2.5e0", "2"],
    ["TINYINT", "2.5", "3"],
    ["TINYINT", "'1e2'", "100"],
    ["TINYINT", "'200x'", 1264, "127"],
    ["TINYINT", "'.5x'", 1265, "1"],
    ["TINYINT", "x'41'", "65"],
    ["TINYINT", "7 / 2", "4"],
    ["TINYINT", "CAST('[1]' AS JSON)", 3156, "0"],
    ["INT UNSIGNED", "-0.4", 1264, "0"],
    ["BIGINT", "1e19", 1264, "9223372036854775807"],
    ["BIGINT", "'9007199254740993'", "9007199254740993"],
    ["DECIMAL(5,2)", "100 / 3", "33.33"],
    ["DECIMAL(5,2)", "'1x'", 1366, "1.00"],
    ["DECIMAL(5,2)", "999.995", 1264, "999.99"],
    ["DECIMAL(12,8)", "1 / 3", "0.33333333"],
    ["DECIMAL(30,2)", "1234567890123456 + 0.89", 1264],
    ["DOUBLE", "''", 1265, "0"],
    ["VARCHAR(5)", "CONCAT('abc', 'defg')", 1406, "abcde"],
    ["VARCHAR(5)", "1.50", "1.50"],
    ["VARCHAR(5)", "1e0 / 3", "0.333"],
    ["VARCHAR(5)", "x'c3a9'", "é"],
    ["VARCHAR(2)", "'😀😀😀'", 1406, "😀😀"],
    ["CHAR(3)", "'a  '", "a"],
    ["BINARY(3)", "'a'", "a\0\0"],
    ["VARBINARY(2)", "'a  '", 1406, "a "],
    ["DATE", "'2026-01-31 23:59:59.6'", "2026-02-01"],
    ["DATE", "'2026-01-02x'", 1292, "2026-01-02"],
    ["DATE", "260102", "2026-01-02"],
    ["DATETIME", "'2026-01-31 23:59:59.4'", "2026-01-31 23:59:59"],
    ["DATETIME", "1767322800000", 1292, "0000-00-00 00:00:00"],
    ["TIMESTAMP NULL", "'2040-01-01'", 1292, "0000-00-00 00:00:00"],
    ["TIME", "'9:05'", "09:05:00"],
    ["TIME", "'900:00:00'", 1292, "838:59:59"],
    ["TIME", "'10:61:00'", 1292, "00:00:00"],
    ["YEAR", "69", "2069"],
    ["YEAR", "'0'", "2000"],
    ["YEAR", "2156", 1264, "0000"],
    ["BIT(16)", "'a'", "\0a"],
    ["BIT(4)", "16", 1406, "\x0f"],
    ["ENUM('a','B','3')", "'b '", "B"],
    ["ENUM('a','B','3')", "2", "B"],
    ["ENUM('a','B','3')", "'3'", "3"],
    ["ENUM('a','B','3')", "4", 1265, ""],
    ["SET('a','B','c')", "'c,b,A,a'", "a,B,c"],
    ["SET('a','B','c')", "5", "a,c"],
    ["SET('a','B','c')", "'a,x'", 1265, "a"],
    ["JSON", `'{"b":1,"a":2.0}'`, '{"a": 2.0, "b": 1}'],
    ["JSON", "5", 3140],
    ["INT NOT NULL DEFAULT 1", "NULL", 1048, "0"],
  ];

async function convertsEverywhere(client: PacketClient): Promise<void> {
  const types = [...new Set(CASES.map(([type]) => type))];
  await client.run(
    `CREATE TABLE typed (id INT PRIMARY KEY, ${types.map((type, at) => `c${at} ${type}`)})`,
    "CREATE TABLE one (one INT)",
    "INSERT INTO one VALUES (1)",
    "INSERT INTO typed (id) VALUES (1)",
  );
  for (const [type, value, strict, loose = strict] of CASES) {
    const column = `c${types.indexOf(type)}`;
    const text = /^'(.*)'$/.exec(value)?.[1];
    const writes = [
      `INSERT INTO typed (id, ${column}) VALUES (2, ${value}), (3, ${value})`,
      `INSERT INTO typed (id, ${column}) SELECT 2, ${value} FROM one`,
      `INSERT INTO typed (id) VALUES (1), (1) ON DUPLICATE KEY UPDATE ${column} = ${value}`,
      `UPDATE one, typed SET ${column} = ${value}`,
      `UPDATE typed SET ${column} = ${text === undefined ? value : "?"}`,
    ];
    for (const [mode, expected] of [["STRICT_TRANS_TABLES", strict], ["", loose]] as const) {
      if (mode === "" && typeof strict === "string") continue;
      await client.run(`SET sql_mode = '${mode}'`);
      for (const sql of writes) {
        await client.run("BEGIN");
        const result = await (sql.endsWith("?") ? (await client.prepare(sql))(text!) : client.query(sql));
        const stored = "error" in result
          ? result.error
          : await client.value(`SELECT ${column} FROM typed ORDER BY id DESC LIMIT 1`);
        strictEqual(stored, expected, `${type} in the mode '${mode}': ${sql}`);
        await client.run("ROLLBACK");
      }
    }
  }
  await client.run("SET sql_mode = DEFAULT");
}

const COMPUTED: readonly Step[] = [
  "CREATE TABLE account (id INT PRIMARY KEY, balance DECIMAL(10,2), n INT UNSIGNED, s VARCHAR(3), b BLOB, day DATE UNIQUE, KEY (n))",
  "INSERT INTO account VALUES (1, 0.30, 0, 'abc', 'abc', NOW()), (2, 1.25, 5, 'a', x'616263', NULL)",
  ["UPDATE account SET balance = balance - 0.10 WHERE id = 1", 1],
  ["UPDATE account SET balance = balance - 0.20 WHERE id = 1 AND balance >= 0.20", 1],
  ["SELECT count(DISTINCT b), sum(day = CURDATE()) FROM account", "1,1"],
  ["INSERT INTO account (id, day) VALUES (3, CURDATE())", "error 1062"],
  ["UPDATE account SET n = n - 1", "error 1690"],
  "CREATE TABLE counter (n TINYINT)",
  "INSERT INTO counter VALUES (1), (NULL), (126)",
  "BEGIN",
  ["UPDATE counter SET n = n + 1", 2],
  ["UPDATE counter SET n = n + 1", "error 1264 column 'n' at row 3"],
  ["UPDATE IGNORE counter SET n = n + 1", 1],
  "COMMIT",
  ["SELECT n FROM counter", "3; ; 127"],
  // A value is converted only for the rows that match.
  ["UPDATE account SET n = n - 1 WHERE n >= 0 AND s = 'a'", 1],
  ["UPDATE account SET s = 'too long' WHERE id = 9", 0],
  ["UPDATE account SET n = 1 WHERE b = 2", 0],
  ["UPDATE account SET s = CONCAT(s, 'x') ORDER BY id", "error 1406 column 's' at row 1"],
  ["UPDATE account SET n = 7 / 2, balance = n, s = (SELECT max(n + one) FROM one) WHERE id = 2", 1],
  ["SELECT n, balance, s FROM account WHERE id = 2", "4,4.00,5"],
  ["UPDATE account SET n = RAND(), balance = n", "error 1235"],
  [
    "INSERT INTO account (id, n) SELECT DISTINCT 3, x FROM (SELECT 1.1 AS x UNION ALL SELECT 1.2) AS u",
    "error 1062",
  ],
  ["INSERT IGNORE INTO account (id, s) VALUES (4, 'a'), (5, 'abcd')", 2],
  ["SHOW WARNINGS", "Warning,1265,Data too long for column 's' at row 2"],
  ["UPDATE one JOIN account ON id = one SET s = 'abc'", 0],
  ["UPDATE account a JOIN account b USING (id) SET s = 'x'", "error 1052"],
];

const KEYS: readonly Step[] = [
  "CREATE TABLE list (id INT PRIMARY KEY, k INT UNIQUE, name VARCHAR(9), UNIQUE initial (name(1)))",
  "INSERT INTO list VALUES (1, 1, 'Ann'), (2, 2, 'Bob'), (3, 3, 'Cy'), (4, 6, NULL)",
  ["UPDATE list SET k = k + 1 ORDER BY k DESC", 4],
  ["UPDATE list SET k = k + 1 ORDER BY k", "error 1062 '3' for key 'list.k'"],
  ["UPDATE list AS l SET id = l.id + 1 WHERE id > 1 ORDER BY id DESC LIMIT 3", 3],
  ["SELECT id, k FROM list ORDER BY id", "1,2; 3,3; 4,4; 5,7"],
  ["UPDATE list SET k = k + 3 WHERE id = 4", "error 1062 '7' for key"],
  ["INSERT INTO list (id, k) VALUES (8, 8), (9, 1 + 2)", "error 1062 '3' for key"],
  [
    "INSERT INTO list (id) SELECT 8 UNION ALL SELECT 9 UNION ALL SELECT 9",
    "error 1062 '9' for key 'list.PRIMARY'",
  ],
  ["INSERT INTO list (id, name) VALUES (8, 'bea')", "error 1062 'b' for key 'list.initial'"],
  ["INSERT INTO list VALUES (5, 4, 'Ann') ON DUPLICATE KEY UPDATE name = 'Dee'", 2],
  ["INSERT INTO list VALUES (6, 4, 'Ann') ON DUPLICATE KEY UPDATE name = 'Eve'", 2],
  ["SELECT name FROM list ORDER BY id", "Ann; Bob; Eve; Dee"],
  ["INSERT INTO list (id, k) VALUES (1, 20), (20, 'x')", "error 1062"],
  ["REPLACE INTO list VALUES (1, 3, NULL), (9, 9, NULL)", 4],
  ["REPLACE INTO list VALUES (11, NULL, 'Xa'), (10, NULL, 'xb'), (9, 30, NULL), (9, 31, NULL)", 7],
  "CREATE TABLE pair (k VARCHAR(9) PRIMARY KEY, n INT)",
  ["REPLACE INTO pair VALUES ('a', 1)", 1],
  ["REPLACE INTO pair VALUES ('a', 1)", 1],
  ["REPLACE INTO pair VALUES ('a', 2)", 2],
  ["INSERT INTO pair VALUES ('a', 2) ON DUPLICATE KEY UPDATE n = VALUES(n)", 0],
  ["INSERT INTO pair VALUES ('a', 3), ('a', 3), ('b', 1) ON DUPLICATE KEY UPDATE n = VALUES(n)", 3],
  // The new row reuses the rowid of the previous insert.
  "DELETE FROM pair WHERE k = 'b'",
  ["INSERT INTO pair VALUES ('b', 1) ON DUPLICATE KEY UPDATE n = 5", 1],
  "CREATE TABLE child (id INT PRIMARY KEY, k VARCHAR(9), up INT, FOREIGN KEY (k) REFERENCES pair (k), FOREIGN KEY (up) REFERENCES child (id))",
  ["INSERT IGNORE INTO child VALUES (1, 'A', NULL), (2, 'x', NULL), (3, NULL, 1), (4, 'b', 9)", 2],
  ["INSERT IGNORE INTO child (id, k) SELECT 5, 'x' UNION SELECT 6, 'b'", 1],
  ["UPDATE IGNORE child SET k = IF(id = 1, 'x', 'a')", 2],
  ["INSERT INTO child VALUES (7, 'a', 1), (8, 'a', 2)", "error 1452 FOREIGN KEY (`up`)"],
  "SET foreign_key_checks = 0",
  ["INSERT IGNORE INTO child VALUES (2, 'x', NULL)", 1],
  "SET foreign_key_checks = 1",
];

const UNMARKED: readonly Step[] = [
  "SET walraft_dialect = sqlite",
  "CREATE TABLE booking (room INT, at DATETIME, n INTEGER, s VARCHAR(2), UNIQUE (room, at))",
  "INSERT INTO booking (room, at, n) VALUES (1, '2026-01-02 03:04:05.000', 0), (2, '2026-01-02T03:04:05.000Z', 0), (3, '2026-01-02', 0)",
  "CREATE TABLE hits (day DATE PRIMARY KEY, n INT)",
  "INSERT INTO hits VALUES ('2026-01-02 00:00:00.000', 41)",
  "SET walraft_dialect = mysql",
  ["INSERT INTO booking (room, at) VALUES (1, '2026-01-02 03:04:05.000')", "error 1062"],
  ["INSERT INTO booking (room, at) SELECT 2, at FROM booking WHERE room = 1", "error 1062"],
  ["INSERT IGNORE INTO booking (room, at) VALUES (3, '2026-01-02 00:00:00'), (4, '2026-01-02')", 1],
  ["UPDATE booking SET room = 2 WHERE room = 1", "error 1062"],
  ["UPDATE booking SET room = 1, at = '2026-01-02 03:04:05' WHERE room = 3", "error 1062"],
  ["UPDATE booking SET at = '2026-01-02 03:04:05' WHERE room = 1", 0],
  ["REPLACE INTO booking (room, at) VALUES (2, '2026-01-02 03:04:05')", 2],
  ["INSERT INTO hits VALUES ('2026-01-02 00:00:00.000', 1) ON DUPLICATE KEY UPDATE n = n + 1", 2],
  ["SELECT n FROM hits", "42"],
  "INSERT INTO booking VALUES (5, 1767322800000, 1767322800000, 'long'), (6, '2026-1-2 3:04:05.4', 1.5, 1.5)",
  "SET sql_mode = ''",
  "INSERT INTO booking VALUES (7, 1767322800000, 1767322800000, 'long')",
  "SET sql_mode = DEFAULT",
  [
    "SELECT CONCAT(at), n, s FROM booking WHERE room > 4 ORDER BY room",
    "1767322800000,1767322800000,long; 2026-01-02 03:04:05.400,2,1.5; 1767322800000,1767322800000,lo",
  ],
  ["UPDATE booking SET n = 18446744073709551615", "error 1264"],
];

Deno.test("writes store and report what MySQL does", async (test) => {
  await withClient(async (client) => {
    await test.step("every kind of write converts its values", () => convertsEverywhere(client));
    await test.step("computed values", async () => {
      await follow(client, COMPUTED);
      const rename = await client.prepare("UPDATE account SET s = ? WHERE id = ?");
      deepStrictEqual(await rename("too long", "9"), { changes: 0, insertId: 0 });
    });
    await test.step("unique and foreign keys", () => follow(client, KEYS));
    await test.step("unmarked tables", () => follow(client, UNMARKED));
  });
});

Deno.test("a multi-table DELETE applies a join's USING condition", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE a (id INT)", "CREATE TABLE b (id INT)");
    await client.run("INSERT INTO a VALUES (1)", "INSERT INTO b VALUES (2)");
    for (const start of ["DELETE FROM a USING", "DELETE a FROM"]) {
      await client.run("INSERT INTO a VALUES (2)", `${start} a JOIN b USING (id)`);
      deepStrictEqual(await client.rows("SELECT id FROM a"), [["1"]]);
    }
  });
});
