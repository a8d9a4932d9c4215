/**
 * Tests operator precedence in whole statements. The cases for individual expressions are in
 * `mariadb_answers.json`.
 */
import { deepStrictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

Deno.test("writes and views evaluate operators with MySQL's precedence", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE u (id INT PRIMARY KEY, t TEXT, end INT, twice TEXT AS (CONCAT('x', id * 2)))",
      "INSERT INTO u (id, end) VALUES (1, 4 | 1 & 2), (2, 2 = 2 < 2)",
      "UPDATE u SET t = CONCAT('no-', id + 100)",
      "CREATE VIEW v AS SELECT CONCAT(id + 1, '.') AS next, CASE WHEN id THEN end END DIV 2 AS half FROM u",
    );
    deepStrictEqual(await client.rows("SELECT * FROM u"), [
      ["1", "no-101", "4", "x2"],
      ["2", "no-102", "1", "x4"],
    ]);
    deepStrictEqual(await client.rows("SELECT * FROM v"), [["2.", "2"], ["3.", "0"]]);
    const join = "SELECT a.id, b.id FROM u a JOIN u b ON a.id = 1 XOR b.id = 1 WHERE (a.id) | 2 & 0 = 1";
    deepStrictEqual(await client.rows(join), [["1", "2"]]);
    // The first `=` of an assignment is not a comparison.
    await client.run("INSERT INTO u (id) VALUES (1) ON CONFLICT DO UPDATE SET t = 1 < 2, end = 1 IN (2)");
    deepStrictEqual(await client.rows("SELECT t, end FROM u WHERE id = 1"), [["1", "0"]]);
  });
});

Deno.test("the precedence of || follows the SQL mode", async () => {
  await withClient(async (client) => {
    deepStrictEqual(await client.rows("SELECT 0 || 2"), [["1"]]);
    await client.run("SET sql_mode = 'PIPES_AS_CONCAT'");
    deepStrictEqual(await client.rows("SELECT 1 || 2 DIV 4, 24 DIV 1 || 2, 0 || 1 XOR 1"), [["3", "2", "0"]]);
    await client.run("SET sql_mode = ''");
    const query = String.raw`SELECT 1||1 XOR 1, 'a_' LIKE 'a\_' || 0, CONCAT('x', 0 || 1)`;
    deepStrictEqual(await client.rows(query), [["1", "1", "x1"]]);
  });
});
