import { deepStrictEqual } from "node:assert/strict";
import type { Result } from "./packet_client.ts";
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
