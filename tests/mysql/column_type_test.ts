/** Tests that a result column reports its declared type as long as its values fit that type. */
import { deepStrictEqual } from "node:assert/strict";
import { ColumnFlag, ColumnType } from "../../net/protocols/mysql/packets/protocol.ts";
import type { Result } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const names = Object.fromEntries(Object.entries(ColumnType).map(([name, type]) => [type, name]));
const typesOf = (response: Result): string =>
  "columns" in response
    ? response.columns.map(({ type, flags }) => (flags & ColumnFlag.unsigned ? "+" : "") + names[type]).join(
      " ",
    )
    : JSON.stringify(response);

Deno.test("columns report their declared types, even in empty results", async () => {
  await withClient(async (client) => {
    await client.run(
      `CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, yes TINYINT(1), small SMALLINT, big BIGINT, price DECIMAL(10,2), j JSON,
        at DATETIME, day DATE, late TIME, name VARCHAR(20), f DOUBLE, d3 DATETIME(3))`,
    );
    const types = "long tiny short longLong decimal json dateTime date time text double dateTime";
    const sql = "SELECT * FROM t";
    deepStrictEqual(typesOf(await client.query(sql)), types);
    await client.run(
      `INSERT INTO t VALUES (1, 1, -300, 5000000000, 12.3, '{"a": 1}', '2026-01-02 03:04:05', '2026-01-02', '-25:04:05', 'x', 1,
        '2026-01-02 03:04:05.678'), (2, NULL, NULL, NULL, 5, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`,
    );
    const response = await client.query(sql);
    deepStrictEqual(typesOf(response), types);
    const prepared = await (await client.prepare(sql))();
    deepStrictEqual(typesOf(prepared), types);
    const row = [
      ...[
        "1",
        "1",
        "-300",
        "5000000000",
        "12.30",
        '{"a": 1}',
        "2026-01-02 03:04:05",
        "2026-01-02",
        "-25:04:05",
        "x",
        "1",
      ],
      "2026-01-02 03:04:05.678",
    ];
    deepStrictEqual("rows" in response && response.rows[0], row);
    deepStrictEqual("rows" in prepared && prepared.rows[0], row);
    deepStrictEqual(await client.value("SELECT price FROM t WHERE id = 2"), "5.00");
  });
});

Deno.test("preparing a query reports its result columns", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (id INT, price DECIMAL(5,2))");
    const columnsOf = async (sql: string): Promise<number> => (await client.prepare(sql)).columnCount;
    deepStrictEqual(await columnsOf("SELECT id, price, NOW() FROM t WHERE id = ?"), 3);
    deepStrictEqual(await columnsOf("INSERT INTO t VALUES (?, ?)"), 0);
    deepStrictEqual(await columnsOf("SELECT * FROM missing"), 0);
  });
});

Deno.test("types are inferred for expressions and for values that do not fit the declared type", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (at DATETIME, day DATE, n INT, price DECIMAL(5,2), j JSON, name TEXT)");
    const cases: Record<string, string> = {
      "SELECT NOW(), CURRENT_TIMESTAMP, DATE(NOW()) AS d, CURDATE(), CURTIME()":
        "dateTime dateTime date date time",
      "SELECT MAX(at), MIN(day) AS first, COUNT(*) FROM t": "dateTime date longLong",
      "SELECT CAST(at AS DATE), CAST(price AS DECIMAL(7,3)), JSON_OBJECT('a', 1) FROM t": "date decimal json",
      "SELECT DATE_ADD(at, INTERVAL 1 DAY) x, MAX(name), DATE_FORMAT(at, '%Y-%m-%d') FROM t GROUP BY at":
        "dateTime text text",
      "SELECT (at + INTERVAL n DAY) AS x, day - INTERVAL QUARTER(day) QUARTER FROM t": "dateTime date",
      "SELECT FROM_UNIXTIME(1), FROM_UNIXTIME(1, '%Y-%m-%d')": "dateTime text",
    };
    await client.run("INSERT INTO t VALUES ('2026-01-02 03:04:05', '2026-01-02', 1, 1.5, '1', 'x')");
    for (const [sql, types] of Object.entries(cases)) {
      deepStrictEqual(typesOf(await client.query(sql)), types, sql);
      deepStrictEqual(typesOf(await (await client.prepare(sql))()), types, sql);
    }
    // A client that uses another protocol could write values like these, which do not fit their columns.
    await client.run(
      "SET walraft_dialect = sqlite",
      "CREATE TABLE other (a INT)",
      "CREATE TRIGGER g AFTER INSERT ON other BEGIN UPDATE t SET n = 'x1', j = '{', price = price / 7e0, at = 'soon'; END",
      "SET walraft_dialect = mysql",
      "INSERT INTO other VALUES (1)",
    );
    deepStrictEqual(typesOf(await client.query("SELECT n, j, price, at FROM t")), "text text double text");
  });
});

Deno.test("a column's type depends on its declaration, not on its values or the form of the query", async () => {
  await withClient(async (client) => {
    await client.run(
      `CREATE TABLE t (id BIGINT AUTO_INCREMENT PRIMARY KEY, u INT UNSIGNED, b BIT(9), f FLOAT, y YEAR, at TIMESTAMP,
        v VARBINARY(4), l BLOB)`,
      "CREATE VIEW w AS SELECT * FROM t",
    );
    const types = "longLong +long +bit float +year timestamp text blob";
    deepStrictEqual(typesOf(await client.query("SELECT * FROM t")), types);
    await client.run(
      "INSERT INTO t VALUES (1, 4000000000, 321, 1.5, 2026, '2026-01-02 03:04:05', 'v', NULL)",
    );
    const row = ["1", "4000000000", "\x01A", "1.5", "2026", "2026-01-02 03:04:05", "v", null];
    for (
      const sql of [
        "SELECT * FROM w",
        "SELECT * FROM (SELECT * FROM t UNION SELECT * FROM t) x",
        "SELECT MAX(id), MIN(u), (SELECT b FROM t), MAX(f), MAX(y), MAX(at), MAX(v), MAX(l) FROM t",
      ]
    ) {
      for (const result of [await client.query(sql), await client.execute(sql, [])]) {
        deepStrictEqual([typesOf(result), "rows" in result && result.rows], [types, [row]], sql);
      }
    }
    await client.run("UPDATE t SET f = 1.23456789");
    deepStrictEqual(
      await client.rows("SELECT f, b + 0, CAST(b AS UNSIGNED), CAST(MAX(b) AS SIGNED) FROM t GROUP BY id"),
      [["1.23457", "321", "321", "321"]],
    );
  });
});

Deno.test("a result column is named as the query spells it", async () => {
  await withClient(async (client) => {
    const namesOf = (result: Result): unknown =>
      "columns" in result ? result.columns.map(({ name }) => name).join() : result;
    await client.run("CREATE TABLE p (id INT, userName TEXT)", "CREATE VIEW v AS SELECT ID FROM p");
    const cases = {
      "SELECT ID, p.username, (`USERNAME`) FROM p ORDER BY id": "ID,username,USERNAME",
      "SELECT ID FROM p UNION SELECT id FROM p": "ID",
      "SELECT * FROM (SELECT ID FROM p) x": "ID",
      "SELECT ID FROM (SELECT DISTINCT id FROM p) x": "ID",
      // MySQL keeps the names of a view or a merged subquery.
      "SELECT ID FROM (SELECT id FROM p) x": "id",
      "SELECT id FROM v": "ID",
    };
    for (const [sql, expected] of Object.entries(cases)) {
      deepStrictEqual([await client.query(sql), await client.execute(sql, [])].map(namesOf), [
        expected,
        expected,
      ], sql);
    }
  });
});

Deno.test("SHOW WARNINGS reports column lengths that fit a signed integer", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE locked (n INT)");
    for (const dialect of ["mysql", "sqlite"]) {
      await client.run(`SET walraft_dialect = '${dialect}'`);
      await client.run("LOCK TABLES locked READ");
      const response = await client.query("SHOW WARNINGS");
      deepStrictEqual(typesOf(response), "text longLong text");
      deepStrictEqual("columns" in response && response.columns.map(({ length }) => length), [
        28,
        20,
        65_532,
      ]);
    }
  });
});
