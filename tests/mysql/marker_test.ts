/** Tests the marker that gives a table MySQL's storage rules. */
import { deepStrictEqual, doesNotMatch, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { withClient } from "./with_server.ts";

const GOLDEN = new URL("marked_schema_1.sql", import.meta.url);

Deno.test("new tables carry a hidden marker that survives schema changes", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE a (id INT PRIMARY KEY, s VARCHAR(9))",
      "CREATE TABLE b (n INT) COLLATE utf8mb4_bin",
    );
    const schema = await client.rows("SELECT sql FROM sqlite_schema WHERE type = 'table' ORDER BY name");
    strictEqual(schema.map(([sql]) => `${sql};\n`).join(""), Deno.readTextFileSync(GOLDEN));
    await client.run("ALTER TABLE a ADD c INT FIRST", "RENAME TABLE a TO c", "CREATE TABLE d LIKE c");
    deepStrictEqual(
      await client.rows("SELECT name FROM sqlite_schema WHERE sql LIKE '%walraft mysql 1%' ORDER BY name"),
      [["b"], ["c"], ["d"]],
    );
    doesNotMatch(String(await client.rows("SHOW CREATE TABLE d")), /walraft|CHECK/);
    deepStrictEqual(await client.rows("SELECT * FROM information_schema.CHECK_CONSTRAINTS"), []);
  });
});

Deno.test("stock SQLite writes to marked tables", () => {
  using database = new DatabaseSync(":memory:");
  database.exec(`${Deno.readTextFileSync(GOLDEN)} ALTER TABLE b ADD m INT; INSERT INTO b VALUES (1, 2)`);
  strictEqual(database.prepare("SELECT m FROM b").get()!.m, 2);
});
