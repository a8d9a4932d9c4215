/** Tests that values are converted to their column types or rejected, depending on `sql_mode`. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const TABLE =
  `CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, v VARCHAR(5), c CHAR(3), i INT, u INT UNSIGNED, tiny TINYINT,
  price DECIMAL(5,2), day DATE, at DATETIME, at3 DATETIME(3), j JSON, f DOUBLE, big TEXT)`;

/**
 * The stored value or error number for each input. These results match MariaDB, except for JSON, which is a
 * distinct type only in MySQL.
 */
const CASES:
  readonly (readonly [column: string, value: string, strict: string | number, loose: string | number])[] = [
    ["v", "'abcdef'", 1406, "abcde"],
    ["v", "'äöüßé'", "äöüßé", "äöüßé"],
    ["v", "'abc      '", "abc  ", "abc  "],
    ["v", "123456", 1406, "12345"],
    ["c", "'abcd'", 1406, "abc"],
    ["i", "'abc'", 1366, "0"],
    ["i", "'12abc'", 1265, "12"],
    ["i", "''", 1366, "0"],
    ["i", "' 12 '", "12", "12"],
    ["i", "2147483648", 1264, "2147483647"],
    ["i", "1.5", "2", "2"],
    ["u", "-1", 1264, "0"],
    ["u", "4294967295", "4294967295", "4294967295"],
    ["tiny", "200", 1264, "127"],
    ["price", "1.005", "1.01", "1.01"],
    ["price", "1000", 1264, "999.99"],
    ["price", "'x'", 1366, "0.00"],
    ["day", "'2026-02-30'", 1292, "0000-00-00"],
    ["day", "'2026-01-02 03:04:05'", "2026-01-02", "2026-01-02"],
    ["day", "'2026-1-2'", "2026-01-02", "2026-01-02"],
    ["at", "'2026-01-02'", "2026-01-02 00:00:00", "2026-01-02 00:00:00"],
    ["at", "'2026-01-02T03:04:05'", "2026-01-02 03:04:05", "2026-01-02 03:04:05"],
    ["at", "'tomorrow'", 1292, "0000-00-00 00:00:00"],
    ["at", "'0000-00-00 00:00:00'", "0000-00-00 00:00:00", "0000-00-00 00:00:00"],
    ["at", "'2026-01-02 03:04:05.000'", "2026-01-02 03:04:05", "2026-01-02 03:04:05"],
    ["at3", "'2026-01-02 03:04:05.6789'", "2026-01-02 03:04:05.679", "2026-01-02 03:04:05.679"],
    ["j", "'{'", 3140, 3140],
    ["f", "'x'", 1265, "0"],
    ["big", "'it''s, (any) text'", "it's, (any) text", "it's, (any) text"],
  ];

/** Writes the value with INSERT, with UPDATE and as a parameter, and returns each outcome. */
async function stored(
  client: PacketClient,
  column: string,
  value: string,
): Promise<readonly (string | number | null)[]> {
  const prepared = await client.prepare(`INSERT INTO t (${column}, big) VALUES (?, 'x')`);
  const plain = value.replace(/^'|'$/g, "").replaceAll("''", "'");
  const writes = [
    () =>
      client.query(
        `INSERT INTO t (big, ${column}) VALUES ('x', ${value})`.replace(
          "(big, big) VALUES ('x', ",
          "(big) VALUES (",
        ),
      ),
    () => client.query(`UPDATE t SET id = id, ${column} = ${value} WHERE id = 1`),
    ...(column === "big" ? [] : [() => prepared(plain)]),
  ];
  const found = [];
  for (const write of writes) {
    await client.run("DELETE FROM t", "INSERT INTO t (id) VALUES (1)");
    const response = await write();
    const rows = await client.rows(`SELECT ${column} FROM t WHERE ${column} IS NOT NULL ORDER BY id`);
    found.push("error" in response ? response.error : rows.at(-1)![0]!);
  }
  return found;
}

Deno.test("values are converted to their column types or rejected", async () => {
  await withClient(async (client) => {
    await client.run(TABLE, "SET sql_mode = 'STRICT_TRANS_TABLES'");
    for (const [column, value, expected] of CASES) {
      const found = await stored(client, column, value);
      deepStrictEqual(found, found.map(() => expected), `${column} = ${value}`);
    }
    await client.run("SET sql_mode = ''");
    for (const [column, value, , expected] of CASES) {
      const found = await stored(client, column, value);
      deepStrictEqual(found, found.map(() => expected), `${column} = ${value}, not strict`);
    }
  });
});

Deno.test("outside strict mode, values are adjusted with a warning and omitted columns get implicit defaults", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE p (id INT PRIMARY KEY AUTO_INCREMENT, title VARCHAR(3) NOT NULL, n INT NOT NULL, at DATETIME NOT NULL, more TEXT NOT NULL, d INT NOT NULL DEFAULT 7)",
    );
    const missing = await client.query("INSERT INTO p (title) VALUES ('a')");
    strictEqual("error" in missing && missing.error, 1364);
    await client.run(
      "SET SESSION sql_mode = 'NO_ENGINE_SUBSTITUTION'",
      "INSERT INTO p (title) VALUES ('abcd'), ('b')",
    );
    deepStrictEqual(await client.rows("SHOW WARNINGS"), [
      ...["n", "at", "more"].map((
        name,
      ) => ["Warning", "1364", `Field '${name}' doesn't have a default value`]),
      ["Warning", "1265", "Data too long for column 'title' at row 1"],
    ]);
    deepStrictEqual(await client.rows("SELECT title, n, at, more, d FROM p"), [
      ["abc", "0", "0000-00-00 00:00:00", "", "7"],
      ["b", "0", "0000-00-00 00:00:00", "", "7"],
    ]);
    await client.run("UPDATE p SET n = 1");
    deepStrictEqual(await client.rows("SHOW WARNINGS"), []);
  });
});

Deno.test("a value is checked against a column that another connection just altered", async () => {
  await withClient(async (client, port) => {
    const other = await PacketClient.connect(port);
    await other.logIn("anyone");
    const long = "x".repeat(20);
    for (const mode of ["STRICT_TRANS_TABLES", ""]) {
      await client.run(
        `SET sql_mode = '${mode}'`,
        "CREATE TABLE p (a VARCHAR(3))",
        "INSERT INTO p VALUES ('a')",
      );
      await other.run("ALTER TABLE p MODIFY a VARCHAR(50)");
      await client.run(`INSERT INTO p VALUES ('${long}')`);
      deepStrictEqual(await client.rows("SELECT a FROM p"), [["a"], [long]]);
      await client.run("DROP TABLE p");
    }
    other.close();
  });
});
