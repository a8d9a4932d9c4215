import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { WireNode } from "../dqlite/wire_node.ts";
import { withClient } from "./with_server.ts";

Deno.test("REGEXP respects case outside the MySQL protocol", async () => {
  await using node = await WireNode.start();
  const client = await node.open();
  await client.run("CREATE TABLE t (a); INSERT INTO t VALUES ('USD'), ('nok'), (NULL)");
  await client.run("DELETE FROM t WHERE a REGEXP '[a-z]'");
  deepStrictEqual(await client.values("SELECT a FROM t WHERE a REGEXP '(?i)usd'"), [["USD"]]);
  const [, message] = await client.failure("DELETE FROM t WHERE a REGEXP '('");
  strictEqual(message, "Got error 'missing closing parenthesis' from regexp ((, at 1)");
});

for (const dialect of ["mysql", "sqlite"]) {
  Deno.test(`REGEXP ignores case in MySQL's ${dialect} dialect`, () =>
    withClient(async (client) => {
      await client.run(
        `SET walraft_dialect = ${dialect}`,
        "CREATE TABLE t (a VARCHAR(9), n INT)",
        "INSERT INTO t VALUES ('USD', 'A' REGEXP 'a')",
        "UPDATE t SET n = n + 1 WHERE a REGEXP 'usd'",
        "CREATE TABLE copy AS SELECT * FROM t WHERE a REGEXP 'usd'",
        "SET @found = (SELECT count(*) FROM t WHERE a REGEXP 'usd')",
      );
      deepStrictEqual(await client.rows("SELECT n, @found FROM copy WHERE a REGEXP 'usd'"), [["2", "1"]]);
      for (
        const sql of [
          "SELECT table_name FROM information_schema.tables WHERE table_name REGEXP '^COPY$'",
          "SHOW COLUMNS FROM t WHERE Field REGEXP 'N'",
          "SHOW VARIABLES WHERE Variable_name REGEXP '^AUTOCOMMIT$'",
          "SELECT 1 FROM t WHERE regexp('usd', a)",
        ]
      ) strictEqual((await client.rows(sql)).length, 1, sql);
      strictEqual(Object(await client.query("SELECT a REGEXP '(' FROM t")).error, 1139);
    }));
}
