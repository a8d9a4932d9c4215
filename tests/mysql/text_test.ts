/** Tests that strings are compared using their column's collation. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

Deno.test("strings are case-insensitive unless the column or table specifies otherwise", async () => {
  await withClient(async (client) => {
    await client.run(
      `CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(20) UNIQUE, b VARCHAR(20) COLLATE utf8mb4_bin, c CHAR(9) BINARY,
        d TEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci, e JSON)`,
      "CREATE TABLE exact (a VARCHAR(20), b TEXT COLLATE utf8mb4_general_ci) DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_bin",
      "INSERT INTO t VALUES (1, 'Ann', 'Ann', 'Ann', 'Ann', '\"Ann\"'), (2, 'bob', 'bob', 'bob', 'bob', '1'), (3, 'Cid', '', '', '', '1')",
      "INSERT INTO exact VALUES ('Ann', 'Ann')",
    );
    const found = async (condition: string, table = "t") =>
      await client.value(`SELECT COUNT(*) FROM ${table} WHERE ${condition}`);
    for (
      const condition of [
        "a = 'ANN'",
        "d = 'aNN'",
        "a IN ('x', 'ann')",
        "a LIKE 'aN%'",
        "a LIKE BINARY 'A_n%'",
      ]
    ) {
      strictEqual(await found(condition), "1", condition);
    }
    for (
      const condition of [
        "b = 'ANN'",
        "c = 'ANN'",
        "BINARY a = 'ANN'",
        "a LIKE BINARY 'a%'",
        "a LIKE BINARY 'A*'",
        "a LIKE BINARY 'A\\\\%'",
        "e = '\"ANN\"'",
      ]
    ) {
      strictEqual(await found(condition), "0", condition);
    }
    deepStrictEqual([await found("a = 'ANN'", "exact"), await found("b = 'ANN'", "exact")], ["0", "1"]);
    deepStrictEqual(await client.rows("SELECT a FROM t ORDER BY a"), [["Ann"], ["bob"], ["Cid"]]);
    const twice = await client.query("INSERT INTO t (id, a) VALUES (4, 'BOB')");
    strictEqual("error" in twice && twice.error, 1062);
    deepStrictEqual(
      await client.rows(
        "SELECT COLUMN_NAME, COLLATION_NAME FROM information_schema.COLUMNS WHERE TABLE_NAME = 't'",
      ),
      [
        ["id", null],
        ["a", "utf8mb4_unicode_ci"],
        ["b", "utf8mb4_bin"],
        ["c", "utf8mb4_bin"],
        ["d", "utf8mb4_unicode_ci"],
        ["e", null],
      ],
    );
    // The output of SHOW CREATE TABLE recreates the same table.
    const text = (await client.rows("SHOW CREATE TABLE t"))[0]![1]!;
    await client.run(text.replace("`t`", "`again`"), "INSERT INTO again SELECT * FROM t");
    deepStrictEqual([await found("a = 'ANN'", "again"), await found("b = 'ANN'", "again")], ["1", "0"]);
  });
});
