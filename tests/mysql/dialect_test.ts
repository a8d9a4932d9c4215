import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const recorded = (name: string): Promise<string> =>
  Deno.readTextFile(new URL(`releases/${name}`, import.meta.url));

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const result = await client.query(sql);
  return "error" in result ? result.error : undefined;
}

/** Loads a mysqldump file, in which `;;` ends a trigger. */
async function load(client: PacketClient, name: string): Promise<void> {
  const dump = (await recorded(name)).replace(/^DELIMITER .*\n/gm, "");
  await client.run(...dump.split(/;+\n/).filter((sql) => sql.trim() !== ""));
}

Deno.test("a mysqldump file from each release loads", async () => {
  await withClient(async (client) => {
    const rows = (): Promise<unknown> =>
      client.rows(
        "SELECT code, price, ms, replace(tags, ': ', ':'), hex(raw), at, day FROM account LEFT JOIN visit ON account = id ORDER BY id",
      );
    await load(client, "365f2a9.sql");
    deepStrictEqual(await rows(), [[
      "aB",
      "1.50",
      "7",
      '{"a":"x"}',
      "00FF",
      "2026-01-02 03:04:05",
      "2026-01-02",
    ]]);
    await client.run("SET walraft_dialect = sqlite");
    for (const name of ["d8f59a3.sql", "59d569d.sql"]) {
      await load(client, name);
      deepStrictEqual(await rows(), [
        ["aB", "1.50", "7", '{"a":"x"}', "00FF", "2026-01-02 03:04:05.000", "2026-01-02 00:00:00.000"],
        ["Ab", "1.005", "1767322800000", "not json", null, "2026-01-02T03:04:05.000Z", null],
      ], name);
    }
  });
});

Deno.test("the switch for old dumps keeps the meaning of their definitions, and changes no query", () =>
  withClient(async (client) => {
    await client.run(
      "SET walraft_dialect = sqlite, sql_mode = ''",
      "CREATE TABLE t (a int CHECK (a / 2 = 2), b varchar(9), c text DEFAULT ((7 / 2) || 'x'), d int AS (a / 2))",
      "CREATE UNIQUE INDEX i ON t ((a || b)) WHERE a / 2 = 2",
      "/*!50001 CREATE VIEW v AS SELECT a / 2 AS half, (SELECT a || b) AS joined, log(100) AS l, c, d FROM t */",
      "CREATE TRIGGER g AFTER INSERT ON t WHEN new.a / 2 = 2 BEGIN UPDATE t SET b = b || a / 2; END",
    );
    deepStrictEqual(await client.rows("SELECT 5 / 2, 'a' || 'b'"), [["2.5000", "0"]]);
    await client.run("SET walraft_dialect = DEFAULT", "INSERT INTO t (a, b) VALUES (5, '1')");
    deepStrictEqual(await client.rows("SELECT * FROM v"), [["2", "57", "2", "3x", "2"]]);
    strictEqual(await errorOf(client, "SET walraft_dialect = 'postgres'"), 1231);
  }));

Deno.test("SET evaluates expressions", async () => {
  await withClient(async (client) => {
    const after = async (sql: string, name = "sql_mode"): Promise<string> => {
      await client.run(sql);
      return await client.value(`SELECT @@${name}`);
    };
    await client.run("SET sql_mode = 'strict_all_tables'");
    strictEqual(
      await after(
        "SET NAMES utf8mb4, @@SESSION.sql_mode = CONCAT(CONCAT(@@sql_mode, ',PIPES_AS_CONCAT'), ',STRICT_ALL_TABLES')",
      ),
      "STRICT_ALL_TABLES,PIPES_AS_CONCAT",
    );
    strictEqual(await client.value("SELECT 'a' || 'b'"), "ab");
    strictEqual(
      await after("SET SESSION sql_mode = (SELECT REPLACE(@@sql_mode, 'STRICT_ALL_TABLES', ''))"),
      "PIPES_AS_CONCAT",
    );
    strictEqual(
      await after("SET wait_timeout = 60 * 2, wait_timeout := 120 + 1", "wait_timeout"),
      "121",
    );
    strictEqual(await errorOf(client, "SET sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES')"), 1231);
    strictEqual(await errorOf(client, "SET sql_mode = REPEAT('a', 2000)"), 1231);
    strictEqual(await errorOf(client, "SET block_encryption_mode = 'aes-128-ecb'"), undefined);
  });
});
