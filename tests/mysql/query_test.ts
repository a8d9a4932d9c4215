import { deepStrictEqual } from "node:assert/strict";
import type { Result } from "./packet_client.ts";
import { runProgram } from "./upgrade_programs.ts";
import { withClient } from "./with_server.ts";

/** Each statement is followed by an indented line with the result that MySQL 8.4 returned. */
const LINES = Deno.readTextFileSync(new URL("queries.txt", import.meta.url)).trimEnd().split("\n");

function printed(result: Result): string {
  if ("error" in result) return `error ${result.error}`;
  if (!("rows" in result)) return "ok";
  return result.rows.map((row) => row.map((value) => value ?? "NULL").join(" ")).join(" | ") || "no rows";
}

for (const engine of ["sqlite-wasm", "wa-sqlite"] as const) {
  Deno.test(`operators, aggregates and subqueries return MySQL's results with ${engine}`, async () => {
    await withClient(async (client) => {
      const wrong = [];
      for (let at = 0; at < LINES.length; at += 2) {
        const [sql, expected] = [LINES[at]!, LINES[at + 1]!.trim()];
        const actual = printed(await client.query(sql));
        if (actual !== expected) wrong.push({ sql, expected, actual });
      }
      deepStrictEqual(wrong, []);
    }, engine);
  });
}

Deno.test("a prepared statement follows its parameter types and later changes to its table", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (name VARCHAR(9), price DECIMAL(6,2), KEY (name))",
      "INSERT INTO t VALUES ('Émile', 0.30), ('Zoe', 0.10)",
    );
    const find = await client.prepare("SELECT price * 3 FROM t WHERE name = ?");
    deepStrictEqual([printed(await find("ZOE")), printed(await find("éMILE"))], ["0.30", "0.90"]);
    await client.run("ALTER TABLE t MODIFY price DECIMAL(8,4)");
    deepStrictEqual(printed(await find("éMILE")), "0.9000");
  });
});

Deno.test("a schema cannot use the collation that folds Unicode", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (name VARCHAR(9))", "DELETE FROM t WHERE name = 'é'");
    const result = await client.query("CREATE INDEX i ON t (name COLLATE walraft_mysql_nocase)");
    deepStrictEqual(printed(result), "error 1235");
  });
});

Deno.test("comparisons find the strings in the numeric and TIME columns of an unmarked table", async () => {
  await withClient(async (client) => {
    await client.run(
      "SET walraft_dialect = sqlite",
      "CREATE TABLE t (id INT, done BOOLEAN, at TIME, KEY (at))",
      "INSERT INTO t VALUES (1, 'true', '9:05'), (2, 0, '08:00:00')",
      "SET walraft_dialect = mysql",
    );
    for (const test of ["done = 'true'", "done <> '0.0'", "at = '9:05'", "at IN ('9:05')", "at > '8:30'"]) {
      deepStrictEqual(await client.rows(`SELECT id FROM t WHERE ${test}`), [["1"]], test);
    }
    deepStrictEqual(printed(await client.query("SELECT MAX(at) FROM t")), "09:05:00");
    const keys = "SELECT index_name FROM information_schema.statistics WHERE non_unique = '1'";
    deepStrictEqual(printed(await client.query(keys)), "at");
  });
});

Deno.test("a statement is rejected before it expands beyond the limits", async () => {
  await withClient(async (client) => {
    const list = (item: string, count: number): string => Array(count).fill(item).join();
    const long = `CONCAT('${"a".repeat(60_000)}', 'b')`;
    const results = [
      await client.query(`SELECT ${long} x HAVING 1 IN (${list("x", 20_000)})`),
      await client.query(`SELECT 1 FROM ${list("(SELECT 1) t", 65)}`),
    ];
    deepStrictEqual(results.map(printed), ["error 1153", "error 1116"]);
  });
});

Deno.test("a string never becomes SQL, even in place of an exponent or a name", async () => {
  await withClient(async (client) => {
    deepStrictEqual(printed(await client.query("SELECT 1e+'1, 2'")), "error 1064");
    await client.run(
      "CREATE TABLE t ('it''s' INT, CONSTRAINT 'a b' CHECK (1), KEY ('it''s'))",
      "INSERT INTO t VALUES (1)",
      "CREATE VIEW v ('x, y') AS SELECT * FROM t",
      "DELETE FROM t AS 'a --' WHERE 0 LIMIT 1",
    );
    deepStrictEqual(printed(await client.query("SELECT `x, y` FROM v")), "1");
  });
});

Deno.test("a string parameter is exact in DECIMAL arithmetic", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (balance DECIMAL(65,30))", "INSERT INTO t VALUES (0.1)");
    await (await client.prepare("UPDATE t SET balance = balance + ?"))("0.2");
    deepStrictEqual(printed(await client.query("SELECT balance = 0.3 FROM t")), "1");
  });
});

Deno.test("valid MySQL syntax that is not supported fails with 1235", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (day DATE, j JSON)");
    const statements = [
      "SELECT * FROM t, JSON_TABLE(j, '$[*]' COLUMNS (v INT PATH '$')) x",
      "SELECT JSON_VALUE(j, '$.a' RETURNING SIGNED) FROM t",
      "SELECT * FROM (SELECT 1, 2) v (a, b)",
      "SELECT DEFAULT(day) FROM t",
      "SELECT {d '2026-01-02'}",
      "SELECT count(*) OVER (ORDER BY day RANGE INTERVAL 1 DAY PRECEDING) FROM t",
      "SELECT 1 EXCEPT ALL SELECT 2",
      "TABLE t",
    ];
    for (const sql of statements) deepStrictEqual(printed(await client.query(sql)), "error 1235", sql);
  });
});

Deno.test("a parameter takes the type of the values next to it", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (at DATETIME, day DATE, clock TIME, n INT)",
      "INSERT INTO t VALUES ('2018-01-01', '2018-01-01', '9:05', 10)",
    );
    const cases: Record<string, Record<string, string>> = {
      "SELECT COALESCE(at, ?) = '2018-01-01' FROM t": { "2018-01-01": "1", "never": "1" },
      "SELECT CASE WHEN n THEN clock ELSE ? END = '9:05' FROM t": { "1:00": "1" },
      "SELECT IFNULL(?, day) FROM t": { "2020-1-2": "2020-01-02", "2020-1-2 3:04": "2020-01-02 03:04:00" },
      "SELECT GREATEST(n, ?) = 10 FROM t": { "9": "1", "10.2": "0" },
      "SELECT n + ? FROM t": { "9007199254740993": "9007199254741003" },
      "SELECT IF(n, ?, n) < '10' FROM t": { "9": "1" },
      "SELECT n FROM t WHERE day <= ?": { "2018-02-31": "10", "2018-13-01": "no rows" },
      "SELECT at BETWEEN ? AND NOW() FROM t": { "never": "NULL" },
      "UPDATE t SET at = COALESCE(?, at)": { "2020-01-02": "ok", "never": "error 1292" },
    };
    for (const [sql, results] of Object.entries(cases)) {
      const run = await client.prepare(sql);
      for (const [value, expected] of Object.entries(results)) {
        deepStrictEqual(printed(await run(value)), expected, `${sql} with ${value}`);
      }
    }
  });
});

Deno.test("a write fails if its BEFORE trigger would not run as in MySQL", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE p (id INT PRIMARY KEY)",
      "CREATE TABLE log (n INT)",
      "CREATE TABLE t (n INT NOT NULL UNIQUE, p INT, FOREIGN KEY (p) REFERENCES p (id))",
      "CREATE TRIGGER logged BEFORE INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.n)",
      "INSERT INTO t (n) VALUES (5), (6)",
    );
    const results = [
      await client.query("INSERT IGNORE INTO t VALUES (1, 9)"),
      await client.query("INSERT IGNORE INTO t VALUES (NULL, NULL)"),
      await client.query("UPDATE t SET n = n + 1 ORDER BY n DESC"),
    ];
    deepStrictEqual(results.map(printed), ["error 1452", "error 1048", "error 1235"]);
    // Without a duplicate, the order does not matter.
    await client.run("UPDATE t SET n = n + 10 ORDER BY n DESC");
  });
});

Deno.test("a string parameter remains a string if another parameter needs a wider type", () =>
  withClient((client) =>
    runProgram(client, [
      ["CREATE TABLE t (id INT, n INT)"],
      ["INSERT INTO t VALUES (1, NULL)"],
      ["SET @s = 'none', @real = 2.5e0, @whole = 3"],
      ["PREPARE q FROM 'SELECT COALESCE(n, ?), GREATEST(id, ?) FROM t'"],
      ["EXECUTE q USING @s, @whole", "0|3"],
      ["EXECUTE q USING @s, @real", "none|2.5"],
      ["PREPARE q FROM 'SELECT id < ?, IFNULL(n, ?) FROM t'"],
      ["EXECUTE q USING @real, @s", "1|none"],
    ])
  ));

Deno.test("EXTRACT drops the day from the same dates as MySQL", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (at DATETIME, n INT)",
      "INSERT INTO t VALUES ('2026-01-05 03:00:00', 1)",
    );
    const cases = {
      "COALESCE(at, NOW())": "3",
      "TIMESTAMP(at)": "3",
      "at + INTERVAL 1 HOUR": "504",
      "IF(n, at, NOW())": "503",
      "CASE WHEN n THEN CAST(at AS DATETIME) ELSE at END": "3",
    };
    for (const [date, n] of Object.entries(cases)) {
      await runProgram(client, [[`UPDATE t SET n = EXTRACT(DAY_HOUR FROM ${date})`], ["SELECT n FROM t", n]]);
    }
  }));
