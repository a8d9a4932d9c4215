/** Tests the ids, counts and errors that writes report to the client. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const TABLES = [
  "CREATE TABLE tag (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) UNIQUE, n INT DEFAULT 0)",
  "CREATE TABLE plain (a INT)",
  "CREATE TABLE word (k VARCHAR(9) PRIMARY KEY, n INT)",
  "CREATE TABLE counter (n BIGINT)",
  "INSERT INTO counter VALUES (9007199254740993)",
];

/** Each statement with its insert id, row count and subsequent LAST_INSERT_ID(), as MySQL reports them. */
const CASES: readonly (readonly [sql: string, insertId: number, changes: number, last: string])[] = [
  ["INSERT INTO tag (name) VALUES ('a'), ('b')", 1, 2, "1"],
  ["INSERT INTO tag (name) VALUES ('c')", 3, 1, "3"],
  ["INSERT INTO tag (name) VALUES ('a') ON DUPLICATE KEY UPDATE n = n + 1", 1, 2, "3"],
  ["INSERT INTO tag (name) VALUES ('b') ON DUPLICATE KEY UPDATE n = 1, id = LAST_INSERT_ID(id)", 2, 2, "2"],
  ["INSERT INTO tag (id, name) VALUES (10, 'x'), (20, 'y')", 20, 2, "2"],
  ["INSERT INTO tag VALUES (30, 'z', 1)", 30, 1, "2"],
  ["INSERT INTO tag VALUES (NULL, 'n1', 1), (NULL, 'n2', 1)", 31, 2, "31"],
  ["INSERT INTO tag (name, id) VALUES ('m1', NULL), ('m2', 40), ('m3', NULL)", 33, 3, "33"],
  ["INSERT INTO tag SET name = 'set'", 42, 1, "42"],
  ["INSERT INTO tag SET id = 42, name = DEFAULT ON DUPLICATE KEY UPDATE name = 'reset'", 42, 2, "42"],
  ["INSERT IGNORE INTO tag (name) VALUES ('a')", 0, 0, "42"],
  ["INSERT INTO tag (name) SELECT CONCAT(name, '!') FROM tag WHERE id < 3", 44, 2, "44"],
  ["INSERT INTO tag (id, name) SELECT 50, 'q' UNION SELECT 51, 'r'", 51, 2, "44"],
  ["INSERT INTO tag (name) VALUES ('a') ON CONFLICT (name) DO UPDATE SET n = 5", 1, 2, "44"],
  ["INSERT INTO tag (name) VALUES ('a') ON CONFLICT DO NOTHING", 0, 0, "44"],
  // These tables do not generate ids.
  ["INSERT INTO plain VALUES (1)", 0, 1, "44"],
  ["INSERT INTO plain VALUES (1), (2)", 0, 2, "44"],
  ["INSERT INTO word VALUES ('a', 1)", 0, 1, "44"],
  ["INSERT INTO word VALUES ('a', 1), ('b', 1) ON DUPLICATE KEY UPDATE n = n + 1", 0, 3, "44"],
  ["REPLACE INTO word VALUES ('c', 1)", 0, 1, "44"],
  ["UPDATE tag SET n = 7 WHERE id < 3", 0, 2, "44"],
  ["UPDATE word SET n = LAST_INSERT_ID(n + 60) WHERE k = 'a'", 62, 1, "62"],
  ["INSERT INTO tag (name) VALUES ('e'), ('a'), ('f') ON DUPLICATE KEY UPDATE n = n + 1", 54, 4, "54"],
  ["DELETE FROM word", 0, 3, "54"],
];

for (const inTransaction of [false, true]) {
  Deno.test(`insert ids and counts match MySQL's${inTransaction ? " in a transaction" : ""}`, async () => {
    await withClient(async (client) => {
      await client.run(...TABLES);
      if (inTransaction) await client.run("BEGIN");
      for (const [sql, insertId, changes, last] of CASES) {
        deepStrictEqual(await client.query(sql), { changes, insertId }, sql);
        strictEqual(await client.value("SELECT LAST_INSERT_ID()"), last, sql);
      }
    });
  });
}

const BROKEN: readonly (readonly [sql: string, error: number, message: string])[] = [
  ["INSERT INTO city VALUES (1, 'Oslo', 'N', 1)", 1062, "Duplicate entry '1' for key 'city.PRIMARY'"],
  [
    "INSERT INTO city VALUES (2, 'It''s', 'N', 1)",
    1062,
    "Duplicate entry 'It's' for key 'city.city_name_unique'",
  ],
  ["INSERT INTO city VALUES (2, 'b', 'N', 7)", 1062, "Duplicate entry 'N-7' for key 'city.place'"],
  [
    "UPDATE city SET name = 'Rome' WHERE id = 1",
    1062,
    "Duplicate entry 'Rome' for key 'city.city_name_unique'",
  ],
  ["INSERT INTO city (id) VALUES (8), (8)", 1062, "Duplicate entry '8' for key 'city.PRIMARY'"],
  ["INSERT INTO word VALUES ('a', 1)", 1062, "Duplicate entry 'a' for key 'word.PRIMARY'"],
  ["INSERT INTO city VALUES (2, 'b', NULL, 8)", 1048, "Column 'land' cannot be null"],
  ["UPDATE city SET land = NULL", 1048, "Column 'land' cannot be null"],
];

const PLACE =
  "a foreign key constraint fails (`main`.`street`, CONSTRAINT `street_place` FOREIGN KEY (`place`) REFERENCES `place` (`id`))";
const OWNER =
  "a foreign key constraint fails (`main`.`street`, CONSTRAINT `street_owner` FOREIGN KEY (`owner`) REFERENCES `owner` (`id`))";
const REFERRING: readonly (readonly [sql: string, error: number, message: string])[] = [
  ["INSERT INTO street VALUES (2, 7, 1)", 1452, `Cannot add or update a child row: ${PLACE}`],
  ["INSERT INTO street (id, owner) VALUES (2, '7')", 1452, `Cannot add or update a child row: ${OWNER}`],
  ["UPDATE street SET owner = 7", 1452, `Cannot add or update a child row: ${OWNER}`],
  ["DELETE FROM place WHERE id = 1", 1451, `Cannot delete or update a parent row: ${PLACE}`],
  ["DELETE FROM place", 1451, `Cannot delete or update a parent row: ${PLACE}`],
  ["UPDATE place SET id = 5 WHERE id = 1", 1451, `Cannot delete or update a parent row: ${PLACE}`],
];

Deno.test("foreign key errors use MySQL's message format", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE place (id INT PRIMARY KEY)",
      "CREATE TABLE owner (id INT PRIMARY KEY)",
      "CREATE TABLE street (id INT PRIMARY KEY, place INT, owner INT)",
      "ALTER TABLE street ADD CONSTRAINT street_place FOREIGN KEY (place) REFERENCES place (id)",
      "ALTER TABLE street ADD CONSTRAINT street_owner FOREIGN KEY (owner) REFERENCES owner (id)",
      "INSERT INTO place VALUES (1), (2)",
      "INSERT INTO owner VALUES (1)",
      "INSERT INTO street VALUES (1, 1, 1)",
    );
    for (const [sql, error, message] of REFERRING) {
      deepStrictEqual(await client.query(sql), { error, message }, sql);
    }
  });
});

Deno.test("duplicate key and NOT NULL errors use MySQL's message format", async () => {
  await withClient(async (client) => {
    await client.run(
      ...TABLES,
      "CREATE TABLE city (id INT PRIMARY KEY, name VARCHAR(9), land CHAR(2) NOT NULL DEFAULT 'X', n INT, UNIQUE place (land, n))",
      "ALTER TABLE city ADD UNIQUE city_name_unique (name)",
      "INSERT INTO city VALUES (1, 'It''s', 'N', 7), (9, 'Rome', 'I', 1)",
      "INSERT INTO word VALUES ('a', 1)",
    );
    for (const [sql, error, message] of BROKEN) {
      deepStrictEqual(await client.query(sql), { error, message }, sql);
    }
  });
});

Deno.test("writes succeed in WITHOUT ROWID tables and with RETURNING", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES, "CREATE TABLE code (k VARCHAR(9) PRIMARY KEY, n INT) WITHOUT ROWID");
    const upsert = "INSERT INTO code VALUES ('a', 1) ON DUPLICATE KEY UPDATE n = n + 1";
    await client.run(upsert, upsert);
    deepStrictEqual(await client.rows("SELECT * FROM code"), [["a", "2"]]);
    deepStrictEqual(await client.rows("INSERT IGNORE INTO tag (name) VALUES ('a') RETURNING id"), [["1"]]);
    const mixed = "INSERT INTO tag (id, name) VALUES (NULL, 'b'), (9, 'c') RETURNING id";
    deepStrictEqual(await client.rows(mixed), [["2"], ["9"]]);
  });
});

Deno.test("an upsert distinguishes an insert from an update even if the rowid equals the previous one", async () => {
  await withClient(async (client) => {
    await client.run(
      ...TABLES,
      "CREATE TABLE other (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) UNIQUE)",
    );
    await client.run("INSERT INTO other (name) VALUES ('a')");
    const upsert = await client.prepare(
      "INSERT INTO tag (name) VALUES (?) ON DUPLICATE KEY UPDATE n = n + 1",
    );
    deepStrictEqual(await upsert("a"), { changes: 1, insertId: 1 });
    deepStrictEqual(await upsert("a"), { changes: 2, insertId: 1 });
    // An upsert consumes an ID even when it updates an existing row.
    deepStrictEqual(await upsert("b"), { changes: 1, insertId: 3 });
    deepStrictEqual(await upsert("a"), { changes: 2, insertId: 1 });
  });
});

Deno.test("large ids are exact", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES, "CREATE TABLE t (id INTEGER PRIMARY KEY)");
    await client.run("INSERT INTO t VALUES (1152921504606846976)", "INSERT INTO t VALUES (NULL)");
    strictEqual(await client.value("SELECT LAST_INSERT_ID()"), "1152921504606846977");
    await client.run("UPDATE counter SET n = LAST_INSERT_ID(n + 2)");
    strictEqual(await client.value("SELECT LAST_INSERT_ID()"), "9007199254740995");
  });
});

Deno.test("a number with too many digits is rejected rather than rounded", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE u (fp BIGINT UNSIGNED, amount DECIMAL(20,2), ratio DOUBLE, code VARCHAR(40))",
      "INSERT INTO u VALUES (9223372036854775807, 12345678901234567.00, 0.1234567890123456789, '18446744073709551615')",
      "INSERT INTO u (amount) VALUES (0.33333333333333333333333), (1234567890123.45)",
    );
    deepStrictEqual(await client.rows("SELECT fp, amount, code FROM u LIMIT 1"), [
      ["9223372036854775807", "12345678901234567.00", "18446744073709551615"],
    ]);
    const errorOf = async (response: object | Promise<object>) =>
      (await response as { error?: number }).error;
    for (
      const sql of [
        "INSERT INTO u (fp) VALUES (1), (17446744073709551615)",
        "INSERT INTO u VALUES ('17446744073709551615', 1, 1, 1)",
        "INSERT INTO u (code, `amount`) VALUES ('a', 12345678901234567.89)",
        "INSERT INTO u (amount) VALUES (-12345678901234567.89)",
        "INSERT INTO u SET ratio = 1, fp = 9223372036854775808",
        "INSERT INTO u (amount) SELECT 12345678901234567.89",
        "UPDATE u SET ratio = 1, amount = amount + 12345678901234567.89 WHERE fp > 1",
        "REPLACE INTO u (fp) VALUES (18446744073709551615)",
      ]
    ) strictEqual(await errorOf(client.query(sql)), 1264, sql);
    const insert = await client.prepare("INSERT INTO u (code, fp, amount) VALUES (?, ?, ?)");
    const long = "17446744073709551615";
    strictEqual(await errorOf(insert("a", long, "1")), 1264);
    strictEqual(await errorOf(insert("a", "1", "12345678901234567.89")), 1264);
    strictEqual(await errorOf(insert(long, "5", "1.50")), undefined);
    // A number may have any number of digits if it is only used in a comparison.
    await client.run("UPDATE u SET ratio = 2 WHERE fp < 18446744073709551615");
    deepStrictEqual(await client.rows(`SELECT ratio FROM u WHERE code = '${long}'`), [["2"]]);
  });
});

Deno.test("an id of 0 is generated unless NO_AUTO_VALUE_ON_ZERO is set", async () => {
  await withClient(async (client) => {
    await client.run(...TABLES);
    deepStrictEqual(await client.query("INSERT INTO tag VALUES (0, 'a', 0), ('0', '(0, 0)', 0)"), {
      changes: 2,
      insertId: 1,
    });
    const upsert = "INSERT INTO tag (n, id, name) VALUES (0, 0, 'b') ON DUPLICATE KEY UPDATE n = IF(0, 0, 7)";
    deepStrictEqual(await client.query(upsert), { changes: 1, insertId: 3 });
    const insert = await client.prepare("INSERT INTO tag (id, name, n) VALUES (?, ?, ?)");
    deepStrictEqual(await insert("0", "c", "0"), { changes: 1, insertId: 4 });
    deepStrictEqual(await insert("9", "d", "0"), { changes: 1, insertId: 9 });
    deepStrictEqual(await client.rows("SELECT * FROM tag"), [
      ["1", "a", "0"],
      ["2", "(0, 0)", "0"],
      ["3", "b", "0"],
      ["4", "c", "0"],
      ["9", "d", "0"],
    ]);
    await client.run("SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'", "INSERT INTO tag (id) VALUES (0)");
    deepStrictEqual(await client.rows("SELECT id FROM tag WHERE id = 0"), [["0"]]);
  });
});
