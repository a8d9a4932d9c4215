/** Tests tables as MySQL applications create them, and the values that they store. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const response = await client.query(sql);
  return "error" in response ? response.error : undefined;
}

Deno.test("a column's type is unaffected by the clauses that follow it", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE place (id INT AUTO_INCREMENT PRIMARY KEY, points INT, `hint, int` INT)",
      "ALTER TABLE place ADD COLUMN zip TEXT AFTER points",
      "ALTER TABLE place ADD code VARCHAR(9) AFTER `hint, int`",
      "ALTER TABLE place ADD COLUMN `first` TEXT FIRST",
      "ALTER TABLE place ADD raw VARBINARY(9) NOT NULL DEFAULT '007' COMMENT 'an int' AFTER zip",
      "INSERT INTO place (zip, code, `first`) VALUES ('01234', '1e5', '12345678901234567890123')",
      "CREATE TABLE kind (a CHAR(3) BINARY, b NATIONAL VARCHAR(9) CHARACTER SET latin1, c DOUBLE PRECISION, d BINARY(4))",
      "INSERT INTO kind VALUES ('007', '1e5', 1.5, '0100')",
    );
    deepStrictEqual(await client.rows("SELECT zip, code, `first`, raw FROM place"), [
      ["01234", "1e5", "12345678901234567890123", "007"],
    ]);
    deepStrictEqual(await client.rows("SELECT * FROM kind"), [["007", "1e5", "1.5", "0100"]]);
    for (const type of ["TEXT points", "TEXT BEHIND points", "VARCHAR(9) hint"]) {
      strictEqual(await errorOf(client, `ALTER TABLE place ADD wrong ${type}`), 1064, type);
      strictEqual(await errorOf(client, `CREATE TABLE wrong (a ${type})`), 1064, type);
    }
  });
});

Deno.test("primary key columns reject NULL", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE a (id VARCHAR(36) PRIMARY KEY, n INT)",
      "CREATE TABLE b (id VARCHAR(36), k INT, n INT, PRIMARY KEY (k, id))",
      "CREATE TABLE c (`PRIMARY KEY` INT, n INT, CONSTRAINT `c pk` PRIMARY KEY USING BTREE (`PRIMARY KEY`))",
      "CREATE TABLE d (id CHAR(3) KEY, n INT DEFAULT 5, u INT UNIQUE KEY)",
      "INSERT INTO b VALUES ('x', 1, 1)",
      "INSERT INTO d VALUES ('x', 1, NULL), ('y', 1, NULL)",
    );
    for (
      const sql of [
        "INSERT INTO a VALUES (NULL, 1)",
        "INSERT INTO b VALUES (NULL, 1, 1)",
        "INSERT INTO b VALUES ('y', NULL, 1)",
        "INSERT INTO c VALUES (NULL, 1)",
        "INSERT INTO d VALUES (NULL, 1, 1)",
        "UPDATE b SET id = NULL",
      ]
    ) strictEqual(await errorOf(client, sql), 1048, sql);
    for (
      const sql of ["a (n) VALUES (1)", "b (n, id) VALUES (1, 'y')", "c (n) VALUES (1)", "d () VALUES ()"]
    ) {
      strictEqual(await errorOf(client, `INSERT INTO ${sql}`), 1364, sql);
    }
  });
});

Deno.test("AUTO_INCREMENT never reuses an id and starts at the configured value", async () => {
  await withClient(async (client) => {
    const add = async (table: string): Promise<number | undefined> => {
      const response = await client.query(`INSERT INTO ${table} (a) VALUES ('x')`);
      return "insertId" in response ? response.insertId : undefined;
    };
    await client.run(
      "CREATE TABLE `it's` (id INT AUTO_INCREMENT PRIMARY KEY, a TEXT)",
      "CREATE TABLE u (id BIGINT(20) UNSIGNED NOT NULL AUTO_INCREMENT, a TEXT, PRIMARY KEY (id)) ENGINE=InnoDB AUTO_INCREMENT=1000",
      "CREATE TABLE IF NOT EXISTS u (id INT AUTO_INCREMENT PRIMARY KEY) AUTO_INCREMENT=5",
      // In this table, the AUTO_INCREMENT column is not the sole primary key column.
      "CREATE TABLE v (name TEXT DEFAULT 'n', id INT AUTO_INCREMENT, a TEXT, PRIMARY KEY (name, id), KEY (id))",
    );
    deepStrictEqual([
      await add("`it's`"),
      await add("`it's`"),
      await add("u"),
      await add("v"),
      await add("v"),
    ], [
      1,
      2,
      1000,
      1,
      2,
    ]);
    await client.run("DELETE FROM `it's`", "DELETE FROM u");
    deepStrictEqual([await add("`it's`"), await add("u")], [3, 1001]);
    await client.run("ALTER TABLE `it's` AUTO_INCREMENT = 50", "ALTER TABLE u AUTO_INCREMENT 7");
    deepStrictEqual([await add("`it's`"), await add("u")], [50, 1002]);
    match((await client.rows("SHOW CREATE TABLE u"))[0]![1]!, /AUTO_INCREMENT=1003 /);
    deepStrictEqual(
      await client.rows("SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_NAME = 'it\\'s'"),
      [["51"]],
    );
    // Only TRUNCATE resets the AUTO_INCREMENT counter. TRUNCATE reports no changed rows.
    deepStrictEqual(await client.query("TRUNCATE TABLE `it's`"), { changes: 0, insertId: 0 });
    await client.run("TRUNCATE u");
    deepStrictEqual([await add("`it's`"), await add("u")], [1, 1]);
  });
});

Deno.test("TRUNCATE and AUTO_INCREMENT work in databases that have no counters yet", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE DATABASE shop",
      "CREATE TABLE t (a INT)",
      "INSERT INTO t VALUES (1)",
      "TRUNCATE t",
    );
    deepStrictEqual(await client.rows("SELECT count(*) FROM t"), [["0"]]);
    // As in MySQL, the option has no effect without an AUTO_INCREMENT column.
    await client.run("ALTER TABLE t AUTO_INCREMENT = 5");
    // Older versions created tables in this form.
    await client.run(
      "CREATE TABLE old (id INTEGER PRIMARY KEY, a TEXT)",
      "INSERT INTO old (a) VALUES ('x'), ('y')",
    );
    await client.run("CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY)");
    await client.run("ALTER TABLE old AUTO_INCREMENT = 5", "INSERT INTO old (a) VALUES ('z')");
    deepStrictEqual(await client.rows("SELECT max(id) FROM old"), [["5"]]);
    await client.run("TRUNCATE old", "INSERT INTO old (a) VALUES ('z')");
    deepStrictEqual(await client.rows("SELECT id FROM old"), [["1"]]);
    await client.run(
      "CREATE TABLE shop.t (id INT AUTO_INCREMENT PRIMARY KEY, a INT, KEY (a)) AUTO_INCREMENT = 9",
      "INSERT INTO shop.t (a) VALUES (1)",
    );
    deepStrictEqual(await client.rows("SELECT id FROM shop.t"), [["9"]]);
    await client.run("TRUNCATE shop.t");
    deepStrictEqual(await client.rows("SELECT count(*) FROM shop.t"), [["0"]]);
  });
});

Deno.test("DROP leaves an object of another kind in place", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", "CREATE TABLE u (a INT)", "CREATE VIEW v AS SELECT a FROM t");
    // A dump has this statement before each view.
    await client.run("DROP TABLE IF EXISTS `v`", "DROP TABLE IF EXISTS v, u");
    strictEqual(await errorOf(client, "DROP TABLE v"), 1051);
    strictEqual(await errorOf(client, "DROP VIEW IF EXISTS t"), 1347);
    strictEqual(await errorOf(client, "DROP TEMPORARY TABLE t"), 1051);
    // DROP TEMPORARY TABLE does not commit the transaction.
    await client.run("BEGIN", "INSERT INTO t VALUES (1)", "DROP TEMPORARY TABLE IF EXISTS t", "ROLLBACK");
    deepStrictEqual(await client.rows("SHOW TABLES"), [["t"], ["v"]]);
    deepStrictEqual(await client.rows("SELECT a FROM v"), []);
  });
});

Deno.test("SHOW CREATE TABLE identifies a view, so that mysqldump dumps it as one", async () => {
  await withClient(async (client) => {
    await client.run("CREATE VIEW v AS SELECT 1 AS a");
    const result = await client.query("SHOW CREATE TABLE `v`");
    deepStrictEqual(
      "columns" in result && result.columns.map(({ name }) => name),
      ["View", "Create View", "character_set_client", "collation_connection"],
    );
  });
});

Deno.test("WHERE prefers an information_schema column to an alias with the same name", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)");
    const sql = `SELECT TABLE_NAME, IF(TABLE_TYPE = 'BASE TABLE', 'TABLE', '') AS TABLE_TYPE
      FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'main' AND TABLE_TYPE = 'BASE TABLE'`;
    deepStrictEqual(await client.rows(sql), [["t", "TABLE"]]);
  });
});
