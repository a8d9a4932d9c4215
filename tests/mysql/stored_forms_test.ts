/** Tests the forms in which a schema stores guards and accent-sensitive collations. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { isMissing } from "../support/installed_program.ts";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const golden = (name: string): string => Deno.readTextFileSync(new URL(name, import.meta.url));

async function schemaOf(client: PacketClient): Promise<string> {
  return (await client.rows("SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL")).map(([sql]) =>
    `${sql};\n`
  ).join("");
}

Deno.test("a guard outside a trigger has a fixed format, from which the client gets MySQL's error", () =>
  withClient(async (client) => {
    await client.run("CREATE TABLE t (n INT, tiny TINYINT AS (n * 2) STORED)");
    strictEqual(await schemaOf(client), golden("guarded_schema_1.sql"));
    const result = await client.query("INSERT INTO t (n) VALUES (64)");
    ok("error" in result);
    deepStrictEqual([result.error, result.message], [1264, "Out of range value for column 'tiny'"]);
  }));

Deno.test("the accent-sensitive collation of a database or view has a fixed format", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE DATABASE main COLLATE utf8mb4_0900_as_ci",
      "CREATE TABLE u (a VARCHAR(9))",
      "CREATE VIEW v AS SELECT a FROM u",
      "INSERT INTO u VALUES ('é')",
    );
    strictEqual(await schemaOf(client), golden("accents_database_1.sql"));
    deepStrictEqual(await client.rows("SELECT a LIKE '%e', a LIKE '%É' FROM v"), [["0", "1"]]);
  }));

Deno.test("the system's SQLite, whose parser may have a small stack, checks the keys that a trigger writes", {
  ignore: await isMissing("sqlite3", { command: "apt-get install sqlite3", version: /^3/ }),
}, () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (a VARCHAR(9), b VARCHAR(9), c VARCHAR(9), UNIQUE (a, b, c))",
      "CREATE TABLE s (a VARCHAR(20), d DECIMAL(9,2), CHECK (LEAST(a, UPPER(d)) < CONCAT(a, 'z') OR ROUND(d / 1.19 * d / 3.0 + d, 2) > 0))",
      "CREATE TRIGGER g AFTER INSERT ON s FOR EACH ROW IF NEW.a <> '' THEN " +
        "INSERT INTO t SELECT a, a, CONCAT(a, 'x') FROM s WHERE a IN (SELECT a FROM s) GROUP BY a; " +
        "DELETE FROM s; UPDATE t SET a = CONCAT(NEW.a, 'x') WHERE b IS NULL; END IF",
    );
    const child = new Deno.Command("sqlite3", { stdin: "piped", stdout: "piped", stderr: "piped" }).spawn();
    const script = `${await schemaOf(
      client,
    )}INSERT INTO s (a) VALUES ('É');\nINSERT INTO s (a) VALUES ('é');\n`;
    await new Blob([script]).stream().pipeTo(child.stdin);
    match(new TextDecoder().decode((await child.output()).stderr), /^[^\n]*MySQL error 1062[^\n]*\n$/);
  }));
