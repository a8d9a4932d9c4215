/** Tests the metadata and maintenance statements that tools and administrators use. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

Deno.test("SHOW statements return MySQL's columns", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT PRIMARY KEY)",
      "CREATE DATABASE other",
      "CREATE TABLE other.u (a INT)",
    );
    const columnsOf = async (sql: string): Promise<string> => {
      const response = await client.query(sql);
      ok("columns" in response, `${sql}: ${JSON.stringify(response)}`);
      return response.columns.map(({ name }) => name).join();
    };
    for (
      const [sql, columns] of [
        ["SHOW OPEN TABLES FROM main WHERE In_use > 0", "Database,Table,In_use,Name_locked"],
        ["SHOW MASTER STATUS", "File,Position,Binlog_Do_DB,Binlog_Ignore_DB,Executed_Gtid_Set"],
        ["SHOW BINARY LOGS", "Log_name,File_size,Encrypted"],
        ["SHOW FULL PROCESSLIST", "Id,User,Host,db,Command,Time,State,Info"],
        ["SHOW PRIVILEGES", "Privilege,Context,Comment"],
        [
          "SHOW COLLATION WHERE Charset = 'utf8mb4'",
          "Collation,Charset,Id,Default,Compiled,Sortlen,Pad_attribute",
        ],
        ["SHOW GLOBAL STATUS LIKE 'Uptime'", "Variable_name,Value"],
        ["SHOW EVENTS FROM main LIKE 'x'", ""],
        ["EXPLAIN SELECT * FROM t WHERE id = 1", ""],
      ] as const
    ) {
      const found = await columnsOf(sql);
      if (columns !== "") strictEqual(found, columns, sql);
    }
    for (
      const sql of ["SHOW SLAVE STATUS", "SHOW REPLICA STATUS", "SHOW ENGINE INNODB STATUS", "SHOW PROFILES"]
    ) {
      deepStrictEqual(await client.rows(sql), [], sql);
    }
    deepStrictEqual(await client.rows("SHOW VARIABLES WHERE Variable_name IN ('server_id', 'nothing')"), [[
      "server_id",
      "1",
    ]]);
    strictEqual((await client.rows("SHOW PROCESSLIST")).length, 1);
    await client.run(
      "CREATE TABLE short (a VARCHAR(1))",
      "SET sql_mode = ''",
      "INSERT INTO short VALUES ('long')",
    );
    deepStrictEqual(await client.rows("SHOW COUNT(*) WARNINGS"), [["1"]]);
    strictEqual(await client.value("SELECT @@warning_count"), "1");
  });
});

Deno.test("an information_schema query can cover one, several or all databases", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT PRIMARY KEY)",
      "CREATE DATABASE b",
      "CREATE TABLE b.u (a INT, c INT)",
    );
    const all = "SELECT TABLE_SCHEMA, COUNT(*) FROM information_schema.COLUMNS";
    deepStrictEqual(await client.rows(`${all} GROUP BY TABLE_SCHEMA`), [["b", "2"], ["main", "1"]]);
    deepStrictEqual(await client.rows(`${all} WHERE TABLE_SCHEMA = 'b'`), [["b", "2"]]);
    const joined = await client.prepare(
      `SELECT s.SCHEMA_NAME, t.TABLE_NAME, t.ENGINE FROM information_schema.SCHEMATA s
        LEFT JOIN information_schema.TABLES t ON t.TABLE_SCHEMA = s.SCHEMA_NAME WHERE s.SCHEMA_NAME IN (?, ?) ORDER BY 1`,
    );
    const response = await joined("main", "b");
    deepStrictEqual("rows" in response && response.rows, [["b", "u", "InnoDB"], ["main", "t", "InnoDB"]]);
    deepStrictEqual(await client.rows("SELECT User, Host, Super_priv FROM mysql.user"), [[
      "anyone",
      "%",
      "Y",
    ]]);
    // Tools select system schemas with USE.
    await client.run("USE mysql");
    deepStrictEqual(await client.rows("SELECT User FROM user"), [["anyone"]]);
    deepStrictEqual(
      await client.rows(
        "(SELECT DISTINCT `User` FROM `mysql`.`user`) UNION (SELECT `User` FROM `mysql`.`db`) ORDER BY `User`",
      ),
      [["anyone"]],
    );
    strictEqual((await client.rows("SHOW TABLES LIKE 'user'")).length, 1);
    const rejected = await client.query("CREATE TABLE mine (a INT)");
    strictEqual("error" in rejected && rejected.error, 1044);
    await client.run("USE main");
    // A user database may have the same name as a system schema.
    await client.run(
      "CREATE DATABASE mysql",
      "CREATE TABLE mysql.own (a INT)",
      "INSERT INTO mysql.own VALUES (5)",
    );
    deepStrictEqual(await client.rows("SELECT a FROM mysql.own"), [["5"]]);
    deepStrictEqual(await client.rows("SHOW TABLES FROM mysql"), [["own"]]);
  });
});

Deno.test("maintenance statements check tables and report missing ones; unsupported statements fail", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT, b TEXT)", "INSERT INTO t VALUES (1, 'x'), (2, NULL)");
    deepStrictEqual(await client.rows("CHECK TABLE t, `missing` EXTENDED"), [
      ["main.t", "check", "status", "OK"],
      ["main.missing", "check", "Error", "Table 'main.missing' doesn't exist"],
      ["main.missing", "check", "status", "Operation failed"],
    ]);
    for (const word of ["OPTIMIZE", "ANALYZE NO_WRITE_TO_BINLOG", "REPAIR"]) {
      deepStrictEqual((await client.rows(`${word} TABLE t`)).at(-1)!.slice(2), ["status", "OK"], word);
    }
    const sum = async (): Promise<string> => (await client.rows("CHECKSUM TABLE t"))[0]![1]!;
    const before = await sum();
    await client.run("DELETE FROM t WHERE a = 1", "INSERT INTO t VALUES (1, 'x')");
    strictEqual(await sum(), before);
    await client.run("UPDATE t SET b = 'y' WHERE a = 1");
    ok(await sum() !== before);
    for (const sql of ["XA START 'a'", "HANDLER t OPEN", "LOAD DATA LOCAL INFILE 'a.csv' INTO TABLE t"]) {
      const response = await client.query(sql);
      strictEqual("error" in response && response.error, 1235, sql);
    }
    await client.run("FLUSH TABLES", "RESET QUERY CACHE", "LOCK TABLES t WRITE", "UNLOCK TABLES");
  });
});

Deno.test("EXPLAIN reports the key that a query uses in MySQL's columns", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, a INT, b INT, KEY ka (a))");
    const plan = async (sql: string) =>
      (await client.rows(`EXPLAIN ${sql}`)).map((row) => [row[2], row[4], row[6], row[11]]);
    deepStrictEqual(await plan("SELECT * FROM t WHERE id = 1"), [["t", "eq_ref", "PRIMARY", null]]);
    deepStrictEqual(await plan("SELECT b FROM t WHERE a = 1"), [["t", "ref", "ka", null]]);
    deepStrictEqual(await plan("SELECT * FROM t ORDER BY b"), [["t", "ALL", null, "Using filesort"]]);
    deepStrictEqual(await plan("SELECT 1"), [[null, null, null, "SCAN CONSTANT ROW"]]);
  });
});

Deno.test("common system variables exist, and an unknown one fails with error 1193", async () => {
  await withClient(async (client) => {
    deepStrictEqual(await client.rows("SELECT @@server_id, @@sql_big_selects, @@storage_engine"), [[
      "1",
      "1",
      "InnoDB",
    ]]);
    await client.run(
      "CREATE DATABASE other",
      "SET SESSION sql_log_bin = 0, innodb_flush_log_at_trx_commit = 2",
      "SET GLOBAL max_connections = 5",
      "SET PERSIST max_connections = 5",
      "SET @old = @@nothing, nothing = DEFAULT",
      "ALTER DATABASE other CHARACTER SET utf8mb4 COLLATE utf8mb4_bin",
    );
    for (const sql of ["SET nothing = 1", "SELECT @@nothing"]) {
      const response = await client.query(sql);
      strictEqual("error" in response && response.error, 1193, sql);
      match("error" in response ? response.message : "", /Unknown system variable 'nothing'/);
    }
  });
});
