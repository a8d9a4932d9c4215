/** Tests that a result column reports its declared type as long as its values fit that type. */
import { deepStrictEqual } from "node:assert/strict";
import { ColumnType } from "../../net/protocols/mysql/packets/protocol.ts";
import type { Result } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const names = Object.fromEntries(Object.entries(ColumnType).map(([name, type]) => [type, name]));
const typesOf = (response: Result): string =>
  "columns" in response
    ? response.columns.map(({ type }) => names[type]).join(" ")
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
      "SELECT DATE_ADD(at, INTERVAL 1 DAY) x, MAX(name), DATE_FORMAT(at, '%Y-%m-%d') FROM t":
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
      "UPDATE t SET n = 'x1', j = '{', price = price / 7e0, at = 'soon'",
      "SET walraft_dialect = mysql",
    );
    deepStrictEqual(typesOf(await client.query("SELECT n, j, price, at FROM t")), "text text double text");
  });
});
