/**
 * Compares string and number functions with results that MySQL 8.4 returned. A numeric result is an error
 * number.
 */
import { deepStrictEqual } from "node:assert/strict";
import RECORDED from "./scalar_results.json" with { type: "json" };
import { withClient } from "./with_server.ts";

Deno.test("string and number functions", async (test) => {
  await withClient(async (client) => {
    await client.run(...RECORDED.setup);

    await test.step("return MySQL's results", async () => {
      const different: Record<string, unknown> = {};
      for (const [expression, expected] of Object.entries(RECORDED.results)) {
        const response = await client.query(`SELECT ${expression} FROM t`);
        const given = "error" in response ? response.error : "rows" in response && response.rows[0]![0];
        if (given !== expected) different[expression] = { expected, given };
      }
      deepStrictEqual(different, {});
    });

    await test.step("keep the forms that only SQLite has", async () => {
      const forms = "TRIM('xyaxy', 'yx'), LTRIM('xa', 'x'), FORMAT('%03d', n), HEX(UNHEX('41-42', '-'))";
      deepStrictEqual(await client.rows(`SELECT ${forms} FROM t`), [["a", "a", "002", "4142"]]);
    });

    await test.step("use built-in SQL in a view", async () => {
      await client.run(
        `CREATE VIEW v AS SELECT UPPER(name) a, RIGHT(name, -1) b, SUBSTRING(name, -2) c, FLOOR(price * 100) d,
          ROUND(price, 1) e, POW(n, 2) = 4 f, HEX(n) g, LOCATE('O', name) h, CONCAT_WS(CHAR(45), name, n) i FROM t`,
      );
      deepStrictEqual(await client.rows("SELECT * FROM v"), [
        ["ZOE", "", "oe", "1990", "19.9", "1", "2", "2", "Zoe-2"],
      ]);
    });

    await test.step("give each row its own UUID", async () => {
      const sql = "SELECT COUNT(DISTINCT UUID()), MIN(IS_UUID(UUID())) FROM (SELECT 1 UNION SELECT 2) x";
      deepStrictEqual(await client.rows(sql), [["2", "1"]]);
    });
  });
});

Deno.test("the string Inf is 0 as a number", () =>
  withClient(async (client) => {
    await client.run("CREATE TABLE word (a VARCHAR(9))", "INSERT INTO word VALUES ('Inf')");
    const sql = "SELECT a + 1, a = 0, NOT a, CAST(a AS DOUBLE), SUM(a) FROM word GROUP BY a";
    deepStrictEqual(await client.rows(sql), [["1", "1", "1", "0", "0"]]);
  }));
