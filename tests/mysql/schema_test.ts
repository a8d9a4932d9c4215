/** Tests the schema metadata that tools read. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { AS_ROWS } from "../../core/base/settings.ts";
import { PacketClient } from "./packet_client.ts";
import { withClient, withServer } from "./with_server.ts";

Deno.test("tables report InnoDB as their engine, because some applications list no others", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", "CREATE VIEW v AS SELECT a FROM t");
    deepStrictEqual(
      await client.rows("SELECT TABLE_NAME, ENGINE FROM information_schema.TABLES ORDER BY TABLE_NAME"),
      [["t", "InnoDB"], ["v", null]],
    );
    match((await client.rows("SHOW CREATE TABLE t"))[0]![1]!, /ENGINE=InnoDB/);
    strictEqual((await client.rows("SHOW ENGINES"))[0]![0], "InnoDB");
    strictEqual(await client.value("SELECT @@default_storage_engine"), "InnoDB");
  });
});

Deno.test("only a condition on an information_schema column selects another database", async () => {
  await withClient(async (client) => {
    for (const name of ["a", "b"]) {
      await client.run(`CREATE DATABASE ${name}`, `USE ${name}`);
      await client.run(
        "CREATE TABLE t (`schema` TEXT, v TEXT, at TEXT)",
        "INSERT INTO t VALUES ('b', 'information_schema', 'x')",
        `CREATE TABLE only_${name} (i INT)`,
        "CREATE TABLE note (table_schema TEXT, of TEXT)",
        `INSERT INTO note VALUES ('b', '${name}')`,
      );
    }
    await client.run("USE a");
    const tablesOf = (condition: string) =>
      client.rows(
        `SELECT TABLE_NAME FROM \`information_schema\` . \`TABLES\` AS i WHERE ${condition} AND TABLE_NAME LIKE 'only%'`,
      );
    for (
      const condition of [
        "TABLE_SCHEMA = 'b'",
        "`i`.`table_schema` LIKE 'b'",
        "'b' = i.TABLE_SCHEMA",
        "TABLE_SCHEMA IN ('nothing', 'b')",
        'TABLE_SCHEMA = BINARY "b"',
      ]
    ) deepStrictEqual(await tablesOf(condition), [["only_b"]], condition);
    for (
      const condition of [
        "TABLE_SCHEMA <> 'b'",
        "TABLE_SCHEMA NOT IN ('b')",
        "TABLE_SCHEMA = DATABASE()",
      ]
    ) deepStrictEqual(await tablesOf(condition), [["only_a"]], condition);
    for (
      const condition of [
        "TABLE_NAME <> 'b'",
        "'schema = ''b''' <> ''",
        "'TABLE_SCHEMA' <> 'b'",
        "TABLE_SCHEMA IN ('a', 'b')",
        "TABLE_SCHEMA LIKE '%'",
      ]
    ) deepStrictEqual(await tablesOf(condition), [["only_a"], ["only_b"]], condition);
    deepStrictEqual(await tablesOf("TABLE_SCHEMA = 'nothing'"), []);

    // These statements resemble schema queries but must run as ordinary writes.
    await client.run(
      "WITH n AS (SELECT 1) DELETE FROM t WHERE `schema`='b' AND v='information_schema'",
      "INSERT INTO t SELECT 'b', 'information_schema.tables', \"schema = 'b'\"",
      "WITH n AS (SELECT 'information_schema' AS v) UPDATE t SET at = 'y' WHERE `schema` = 'b'",
    );
    const insert = await client.prepare(
      "WITH n AS (SELECT 'information_schema') INSERT INTO t (`schema`, v) SELECT ?, ? FROM n",
    );
    await insert("b", "b");
    deepStrictEqual(await client.rows("SELECT v, at FROM b.t"), [["information_schema", "x"]]);
    deepStrictEqual(await client.rows("SELECT v, at FROM t"), [
      ["information_schema.tables", "y"],
      ["b", null],
    ]);

    const rowsOf = async (sql: string, value: string) => {
      const response = await (await client.prepare(`SELECT DISTINCT ${sql} = ?`))(value);
      return "rows" in response ? response.rows : response;
    };
    const names = "TABLE_NAME FROM information_schema.COLUMNS WHERE TABLE_NAME";
    deepStrictEqual(await rowsOf(names, "b"), []);
    deepStrictEqual(await rowsOf(names, "only_a"), [["only_a"]]);
    deepStrictEqual(
      await rowsOf("TABLE_SCHEMA FROM information_schema.TABLES WHERE TABLE_SCHEMA", "b"),
      [["b"]],
    );

    // A user table's column must not be mistaken for the information_schema column with the same name.
    const joined = "FROM note n JOIN information_schema.TABLES i ON i.TABLE_NAME = 'note' WHERE";
    deepStrictEqual(await client.rows(`SELECT n.of ${joined} n.table_schema = 'b'`), [["a"], ["a"]]);
    const rejected = await client.query(`SELECT n.of ${joined} i.table_schema = 'b'`);
    strictEqual("error" in rejected && rejected.error, 1235);
  });
});

Deno.test("names may contain any character in any statement", async () => {
  await withClient(async (client) => {
    await client.run("CREATE DATABASE copy");
    for (const name of ["it's", "a`b", "100%", "a\\b", 'd"q', "from where like", "a, (b", "é$", "x.y"]) {
      const t = `\`${name.replaceAll("`", "``")}\``;
      const value = `'${name.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
      await client.run(
        `CREATE TABLE ${t} (id INT AUTO_INCREMENT PRIMARY KEY, ${t} VARCHAR(20) DEFAULT ${value}, KEY ${t} (${t}),
          UNIQUE KEY u (${t}, id)) AUTO_INCREMENT=7`,
        `INSERT INTO ${t} SET ${t} = ${value}`,
        `INSERT INTO ${t} (id, ${t}) VALUES (DEFAULT, ${value})`,
        `INSERT INTO ${t} VALUES ()`,
        `CREATE VIEW v AS SELECT ${t} FROM ${t} WHERE ${t} = ${value}`,
      );
      deepStrictEqual(await client.rows(`SELECT DISTINCT ${t} FROM v`), [[name]]);
      const [[shown, made]] = await client.rows(`SHOW CREATE TABLE ${t}`) as [[string, string]];
      strictEqual(shown, name);
      // Running the output recreates the same table.
      await client.run("USE copy", made);
      deepStrictEqual(await client.rows(`SHOW CREATE TABLE ${t}`), [[name, made]]);
      await client.run("USE main");
      for (const sql of [`DESCRIBE ${t}`, `SHOW FULL COLUMNS FROM ${t}`, `SHOW COLUMNS FROM ${t} LIKE '%'`]) {
        deepStrictEqual((await client.rows(sql)).map(([field]) => field), ["id", name], sql);
      }
      strictEqual((await client.rows(`SHOW INDEX FROM ${t} WHERE Key_name = ${value}`)).length, 1);
      const like = value.replace("%", "\\%").replace("\\\\", "\\\\\\\\");
      deepStrictEqual(await client.rows(`SHOW TABLES LIKE ${like}`), [[name]]);
      await client.run(
        `ALTER TABLE ${t} DROP INDEX ${t}`,
        `CREATE INDEX ${t.slice(0, -1)}2\` ON ${t} (${t})`,
        `DROP INDEX ${t.slice(0, -1)}2\` ON ${t}`,
        `RENAME TABLE ${t} TO other, other TO ${t}`,
        `TRUNCATE ${t}`,
        "DROP VIEW v",
        `DROP TABLE ${t}`,
      );
    }
  });
});

Deno.test("system tables are listed on request", async () => {
  await withClient(async (client) => {
    await client.run("CREATE DATABASE other", "CREATE TABLE t (a INT)");
    const tables = "SELECT table_type FROM information_schema.tables";
    const cases = {
      [`${tables} WHERE table_schema = 'information_schema' AND table_name = 'CHECK_CONSTRAINTS'`]:
        "SYSTEM VIEW",
      [`${tables} WHERE table_name = 'CHECK_CONSTRAINTS'`]: "SYSTEM VIEW",
      [`${tables} WHERE table_schema IN ('main', 'mysql') AND table_name IN ('t', 'user')`]:
        "BASE TABLE,BASE TABLE",
      [tables]: "BASE TABLE",
      "SELECT table_name FROM information_schema.columns WHERE table_schema = 'information_schema' AND column_name = 'EXPRESSION'":
        "STATISTICS",
      "SHOW TABLES FROM information_schema LIKE 'check%'": "CHECK_CONSTRAINTS",
      "SHOW TABLES FROM mysql LIKE 'u%'": "user",
      "SHOW COLUMNS FROM information_schema.keywords": "WORD,RESERVED",
      "SHOW COLUMNS FROM KEYWORDS FROM INFORMATION_SCHEMA": "WORD,RESERVED",
      "DESCRIBE mysql.func": "name,ret,dl,type",
    };
    for (const [sql, expected] of Object.entries(cases)) {
      strictEqual((await client.rows(sql)).map(([first]) => first).join(), expected, sql);
    }
  });
});

Deno.test("a query about one table does not examine the others", async () => {
  await withClient(async (client) => {
    // Examining the columns of this view fails.
    await client.run("CREATE TABLE gone (a INT)", "CREATE VIEW v AS SELECT a FROM gone", "DROP TABLE gone");
    await client.run("CREATE DATABASE other", "CREATE TABLE t (a INT UNIQUE, b INT, UNIQUE (b, a))");
    for (const condition of ["table_schema = 'main' AND table_name IN (?, 'u')", "table_name = ?"]) {
      const result = await client.execute(
        `SELECT column_key FROM information_schema.columns WHERE ${condition}`,
        ["t"],
      );
      deepStrictEqual("rows" in result ? result.rows : result, [["UNI"], ["MUL"]]);
    }
    match(String(await client.rows("SHOW CREATE TABLE t")), /UNIQUE KEY `b`/);
    for (const condition of ["table_name = 'u' AND 1 OR 1", "NOT (1 AND table_name = 'u' AND 1)"]) {
      strictEqual(
        await client.value(`SELECT COUNT(*) FROM information_schema.statistics WHERE ${condition}`),
        "3",
      );
    }
  });
});

Deno.test("another protocol's view that calls a counter function can be described, but not queried", async () => {
  await withServer(undefined, async (port, _access, _events, node) => {
    const statements = [{ sql: "CREATE VIEW v AS SELECT changes() AS n", parameters: [] }];
    await node.write({ database: "main", timeoutMs: 30_000, ...AS_ROWS, kind: "execute", statements });
    const client = await PacketClient.connect(port);
    strictEqual(await client.logIn("anyone"), 0);
    await client.run("CREATE TABLE t (id INT)", "INSERT INTO t VALUES (1)");
    await rejects(client.rows("SELECT * FROM v"), /view v calls/);
    for (const sql of ["SHOW COLUMNS FROM v", "SHOW FULL FIELDS FROM `v` FROM main", "DESCRIBE v"]) {
      deepStrictEqual((await client.rows(sql)).map(([name]) => name), ["n"], sql);
    }
    deepStrictEqual(await client.rows("SHOW INDEX FROM v"), []);
    match((await client.rows("SHOW CREATE VIEW v"))[0]![1]!, /changes\(\)/);
    client.close();
  });
});
