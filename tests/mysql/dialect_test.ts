import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { programAnswers } from "./release_answers.ts";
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

Deno.test("the SQLite dialect returns what version 0.2 returned", async () => {
  await withClient(async (client) => {
    const halve = await client.prepare("SELECT ? / 2");
    const half = async (): Promise<unknown> => Object(await halve(5n)).rows;
    deepStrictEqual(await half(), [["2.5000"]]);
    await client.run("SET walraft_dialect = sqlite");
    deepStrictEqual(await half(), [["2"]]);
    const expected = JSON.parse(await recorded("59d569d.json"));
    for (const [sql, answer] of Object.entries(await programAnswers(client))) {
      strictEqual(answer, expected[sql], sql);
    }
    await client.run("SET walraft_dialect = DEFAULT");
    deepStrictEqual(await half(), [["2.5000"]]);
    strictEqual(await errorOf(client, "SET walraft_dialect = 'postgres'"), 1231);
  });
});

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
        ["aB", "1.5", "7", '{"a":"x"}', "00FF", "2026-01-02 03:04:05.000", "2026-01-02 00:00:00.000"],
        ["Ab", "1.005", "1767322800000", "not json", "", "2026-01-02T03:04:05.000Z", null],
      ], name);
    }
  });
});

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
      await after("SET wait_timeout = 60 * 2, wait_timeout := @@wait_timeout + 1", "wait_timeout"),
      "121",
    );
    strictEqual(await errorOf(client, "SET sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES')"), 1231);
    strictEqual(await errorOf(client, "SET sql_mode = REPEAT('a', 2000)"), 1231);
    strictEqual(await errorOf(client, "SET block_encryption_mode = 'aes-128-ecb'"), undefined);
  });
});
