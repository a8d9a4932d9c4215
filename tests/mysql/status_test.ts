/** Tests what applications check when they start or upgrade. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

Deno.test("table sizes and row counts are numbers", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE `a 'b'` (id INT PRIMARY KEY)",
      "CREATE TABLE large (id BIGINT AUTO_INCREMENT PRIMARY KEY, name CHAR(90), KEY (name))",
      "CREATE TABLE small (k VARCHAR(9) PRIMARY KEY) WITHOUT ROWID",
      "CREATE VIEW v AS SELECT 1",
      "INSERT INTO small VALUES ('a'), ('b')",
      `INSERT INTO large WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1000)
        SELECT n * 1000000, REPEAT('x', 90) FROM c`,
      "CREATE DATABASE other",
    );
    const expected = [
      ["a 'b'", "0", "0", "16384", "0", "0", "0"],
      ["large", "1000", "106", "114688", "0", "98304", "0"],
      ["small", "2", "9", "16384", "0", "0", "0"],
      ["v", null, null, null, null, null, null],
    ];
    const sizes = (rows: readonly (readonly unknown[])[], name: number, first: number) =>
      rows.map((row) => [row[name], ...row.slice(first, first + 6)]);
    deepStrictEqual(sizes(await client.rows("SHOW TABLE STATUS"), 0, 4), expected);
    for (const filter of ["LIKE 'l_rge'", "WHERE Name = 'large'", "WHERE Name = 'x' OR Name = 'large'"]) {
      deepStrictEqual(sizes(await client.rows(`SHOW TABLE STATUS ${filter}`), 0, 4), [expected[1]]);
    }
    deepStrictEqual(
      sizes(await client.rows("SELECT * FROM information_schema.TABLES ORDER BY 3"), 2, 7),
      expected,
    );
    strictEqual(
      await client.value(`SELECT SUM(data_length + index_length) FROM information_schema.TABLES
        WHERE table_schema = DATABASE() AND table_name = 'large'`),
      "212992",
    );
  });
});

Deno.test("the error for a stored routine names the feature", async () => {
  await withClient(async (client) => {
    for (
      const sql of [
        "CREATE PROCEDURE once() BEGIN IF 1 THEN SELECT 1; END IF; END",
        "CREATE DEFINER=`root`@`localhost` PROCEDURE p(IN a INT) done: BEGIN LEAVE done; END",
        "CREATE DEFINER = CURRENT_USER() FUNCTION f() RETURNS INT RETURN 1",
        "DROP PROCEDURE IF EXISTS once",
      ]
    ) {
      const result = await client.query(sql);
      ok("error" in result && result.error === 1235, sql);
      match(result.message, /^(?:CREATE|DROP) (?:PROCEDURE|FUNCTION) .* not supported/);
    }
    await client.run(
      "CREATE TABLE event (id INT)",
      "CREATE DEFINER=a VIEW function AS SELECT 1",
      "DROP TABLE event",
    );
  });
});
