/** Tests that ALTER TABLE applies the requested changes without losing data. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { type State, stateAfter } from "./alter_state.ts";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const response = await client.query(sql);
  return "error" in response ? response.error : undefined;
}

Deno.test("ALTER TABLE matches MariaDB's results and errors", async () => {
  const responses = JSON.parse(
    Deno.readTextFileSync(new URL("alter_answers.json", import.meta.url)),
  ) as Record<string, State>;
  await withClient(async (client) => {
    for (const [text, expected] of Object.entries(responses)) {
      deepStrictEqual(await stateAfter(client, text), expected, text);
      deepStrictEqual(await client.rows("PRAGMA integrity_check"), [["ok"]], text);
      deepStrictEqual(await client.rows("PRAGMA foreign_key_check"), [], text);
    }
  });
});

const FAMILY = [
  "CREATE TABLE place (code VARCHAR(9) PRIMARY KEY)",
  "INSERT INTO place VALUES ('b'), ('a')",
  `CREATE TABLE shop (id INT AUTO_INCREMENT PRIMARY KEY, place VARCHAR(9) NOT NULL, name VARCHAR(50) DEFAULT 'it''s',
    size INT, twice INT AS (size * 2) STORED, at TIMESTAMP NULL ON UPDATE CURRENT_TIMESTAMP,
    kind ENUM('small','large') NOT NULL DEFAULT 'small', CONSTRAINT sized CHECK (size > 0),
    KEY by_size (size), UNIQUE KEY by_name (name), CONSTRAINT at_place FOREIGN KEY (place) REFERENCES place (code))`,
  "INSERT INTO shop (place, name, size) VALUES ('a', 'x', 1), ('b', 'Y', 2), ('a', 'z', 3), ('a', 'gone', 4)",
  "DELETE FROM shop WHERE name = 'gone'",
  "CREATE TABLE offer (shop_id INT NOT NULL, what TEXT, FOREIGN KEY (shop_id) REFERENCES shop (id) ON DELETE CASCADE)",
  "INSERT INTO offer VALUES (1, 'a'), (3, 'b')",
  "CREATE TABLE log (text TEXT)",
  "CREATE TRIGGER noted AFTER DELETE ON shop FOR EACH ROW BEGIN INSERT INTO log VALUES (old.name); END",
  "CREATE TRIGGER other AFTER INSERT ON log FOR EACH ROW BEGIN UPDATE shop SET size = size + 1 WHERE id = 3; END",
  "CREATE VIEW large AS SELECT id, name FROM shop WHERE size > 1",
];
/** The trigger `other` checks the range of a column whose type changes. */
const OBJECTS =
  `SELECT type, name, tbl_name, iif(name = 'other', NULL, sql) FROM sqlite_schema WHERE name <> 'shop' ORDER BY type, name`;

Deno.test("a rebuilt table keeps its rows, keys, triggers, views and child rows", async () => {
  await withClient(async (client) => {
    await client.run(...FAMILY);
    const before = await client.rows(OBJECTS);
    const rows = await client.rows("SELECT id, place, name, size, twice, at, kind FROM shop");
    await client.run(
      "ALTER TABLE shop ADD first_one INT NOT NULL FIRST, MODIFY size BIGINT, ADD last_one DATE AFTER place",
    );
    deepStrictEqual(await client.rows(OBJECTS), before);
    deepStrictEqual(await client.rows("SELECT id, place, name, size, twice, at, kind FROM shop"), rows);
    match(
      (await client.rows("SHOW CREATE TABLE shop"))[0]![1]!,
      /`first_one` int NOT NULL,[^]*`last_one` date DEFAULT NULL,[^]*`twice` int GENERATED ALWAYS AS \(size \* 2\) STORED,\n\s+`at` timestamp NULL DEFAULT NULL ON UPDATE CURRENT_TIMESTAMP,\n\s+`kind` enum\('small','large'\) NOT NULL DEFAULT 'small'[^]*CONSTRAINT `at_place` FOREIGN KEY[^]*CONSTRAINT `sized` CHECK \(size > 0\)/,
    );
    strictEqual(await errorOf(client, "INSERT INTO shop (first_one, place, size) VALUES (1, 'a', 0)"), 3819);
    strictEqual(
      await errorOf(client, "INSERT INTO shop (first_one, place, kind) VALUES (1, 'a', 'x')"),
      1265,
    );
    strictEqual(await errorOf(client, "INSERT INTO shop (first_one, place) VALUES (1, 'c')"), 1452);
    strictEqual(await errorOf(client, "INSERT INTO shop (first_one) VALUES (1)"), 1364);
    await client.run(
      "DELETE FROM shop WHERE id = 1",
      "INSERT INTO shop (first_one, place) VALUES (7, 'b')",
      "UPDATE shop SET name = 'w' WHERE id = 2",
    );
    deepStrictEqual(await client.rows("SELECT id, size, at > '2020-01-01' FROM shop"), [
      ["2", "2", "1"],
      ["3", "4", "1"],
      ["5", null, null],
    ]);
    deepStrictEqual(await client.rows("SELECT * FROM offer"), [["3", "b"]]);
    deepStrictEqual(await client.rows("SELECT * FROM large"), [["2", "w"], ["3", "z"]]);
  });
});

Deno.test("ALTER TABLE commits the client's transaction even if it fails", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)");
    for (const [value, sql] of [["1", "ALTER TABLE t ADD b INT"], ["2", "ALTER TABLE t DROP c"]] as const) {
      await client.run("BEGIN", `INSERT INTO t (a) VALUES (${value})`);
      await client.query(sql);
      await client.run("ROLLBACK");
    }
    deepStrictEqual(await client.rows("SELECT * FROM t"), [["1", null], ["2", null]]);
  });
});

Deno.test("a foreign key requires the parent table and key unless foreign_key_checks is off", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", "CREATE TABLE u (b INT)");
    strictEqual(await errorOf(client, "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES later (id)"), 1824);
    strictEqual(await errorOf(client, "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES u (b)"), 1822);
    await client.run(
      "SET foreign_key_checks = 0",
      "ALTER TABLE t ADD CONSTRAINT f FOREIGN KEY (a) REFERENCES later (id)",
      "CREATE TABLE later (id INT PRIMARY KEY)",
      "SET foreign_key_checks = 1",
      "INSERT INTO later VALUES (1)",
      "INSERT INTO t VALUES (1)",
    );
    strictEqual(await errorOf(client, "INSERT INTO t VALUES (2)"), 1452);
  });
});

Deno.test("for dumps, ON UPDATE triggers are hidden and values for generated columns are accepted", async () => {
  await withClient(async (client) => {
    await client.run(...FAMILY, "DELETE FROM shop");
    deepStrictEqual((await client.rows("SHOW TRIGGERS")).map(([name]) => name), ["noted", "other"]);
    // This is how MariaDB's mysqldump writes the rows.
    await client.run("INSERT INTO shop VALUES (7,'a','n',5,99,NULL,'large'),(8,'b','m',6,99,NULL,'small')");
    deepStrictEqual(await client.rows("SELECT id, size, twice, kind FROM shop"), [
      ["7", "5", "10", "large"],
      ["8", "6", "12", "small"],
    ]);
    strictEqual(await errorOf(client, "INSERT INTO shop VALUES (9,'a')"), 1136);
  });
});

Deno.test("a referenced table cannot be dropped or truncated", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE parent (id INT PRIMARY KEY, boss INT, FOREIGN KEY (boss) REFERENCES parent (id))",
      "CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE)",
      "INSERT INTO parent VALUES (1, 1)",
      "INSERT INTO child VALUES (1)",
    );
    strictEqual(await errorOf(client, "DROP TABLE parent"), 3730);
    strictEqual(await errorOf(client, "DROP TABLE IF EXISTS nothing, PARENT"), 3730);
    strictEqual(await errorOf(client, "TRUNCATE parent"), 1701);
    await client.run("SET foreign_key_checks = 0", "TRUNCATE parent", "SET foreign_key_checks = 1");
    deepStrictEqual(await client.rows("SELECT * FROM child"), [["1"]]);
    await client.run("TRUNCATE child", "DROP TABLE child, parent");
    deepStrictEqual(await client.rows("SHOW TABLES"), []);
  });
});

Deno.test("a table with table-qualified columns in its CHECK constraints can be altered", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE `my t` (a INT CHECK (`my t`.a > 0))",
      "CREATE TABLE t (a INT, CHECK (t.a > 0 AND `T`.`a` <> 7))",
      "ALTER TABLE `my t` ADD c INT FIRST",
      "ALTER TABLE t ADD b VARCHAR(9) DEFAULT 't.a', ADD CHECK (t.b <> 't.b')",
      "INSERT INTO t (a) VALUES (1)",
    );
    deepStrictEqual(await client.rows("SELECT * FROM t"), [["1", "t.a"]]);
    strictEqual(await errorOf(client, "INSERT INTO t (a) VALUES (7)"), 3819);
    strictEqual(await errorOf(client, "INSERT INTO `my t` (a) VALUES (0)"), 3819);
  });
});
