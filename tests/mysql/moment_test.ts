/**
 * Tests that dates and datetimes compare by value, whatever format the client sends. The expected results
 * come from MariaDB.
 */
import { deepStrictEqual, match } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const ROWS = [
  "CREATE TABLE e (id INT PRIMARY KEY, day DATE, at DATETIME, at3 DATETIME(3), note VARCHAR(30), KEY (at), KEY (day))",
  `INSERT INTO e VALUES (1, '2026-01-01', '2026-01-01 00:00:00', '2026-01-01 00:00:00', '2026-01-01'),
    (2, '2026-01-02', '2026-01-02 00:00:00.000', '2026-01-02 00:00:00.500', '2026-01-02 00:00:00'),
    (3, '2026-01-03 00:00:00', '2026-01-02 03:04:05', '2026-01-02 03:04:05.120', '2026-01-02')`,
  "CREATE VIEW v AS SELECT id, day, at FROM e",
];

/** Each condition with the ids of the rows that it matches. */
const CASES: Readonly<Record<string, string>> = {
  "at = '2026-01-02'": "2",
  "e.at = '2026-01-02'": "2",
  "'2026-01-02' = e.at": "2",
  "at <> '2026-01-02'": "1 3",
  "at > '2026-01-02'": "3",
  "at <= '2026-01-02'": "1 2",
  "at BETWEEN '2026-01-01' AND '2026-01-02'": "1 2",
  "at NOT BETWEEN '2026-01-01' AND '2026-01-02'": "3",
  "at IN ('2026-01-01', '2026-01-02 03:04:05.000')": "1 3",
  "at NOT IN ('2026-01-01')": "2 3",
  "at = '2026-01-02 03:04:05.000'": "3",
  "at = '2026-01-02 03:04:05.000000'": "3",
  "at = '2026-1-2 3:04:05'": "3",
  "at = TIMESTAMP '2026-01-02 03:04:05.000'": "3",
  "at3 = '2026-01-02 03:04:05.12'": "3",
  "at3 = '2026-01-02 03:04:05.120000'": "3",
  "at3 > '2026-01-02 00:00:00.5'": "3",
  "day = '2026-01-02 00:00:00'": "2",
  "day = '2026-01-02 00:00:00.000'": "2",
  "day = '2026-01-02 03:00:00'": "",
  "day < '2026-01-02 03:00:00'": "1 2",
  "day < '2026-01-02 00:00:00'": "1",
  "day >= '2026-01-02 00:00:00'": "2 3",
  "'2026-01-02 00:00:00' BETWEEN day AND day": "2",
  "DATE(at) = '2026-01-02 00:00:00'": "2 3",
  "note = '2026-01-02'": "3",
  "note = '2026-01-02 00:00:00'": "2",
  "id = 2 AND (day = '2026-01-02 00:00:00' OR at = '2026-01-05')": "2",
  "id IN (SELECT x.id FROM e x WHERE x.day = '2026-01-02 00:00:00')": "2",
  "day = DATE_ADD('2026-01-01', INTERVAL 1 DAY)": "2",
};

async function found(client: PacketClient, condition: string, table = "e"): Promise<string> {
  const rows = await client.rows(`SELECT e.id FROM ${table} e WHERE ${condition} ORDER BY e.id`);
  return rows.flat().join(" ");
}

/** Like `found`, but passes each string as a parameter. */
async function foundPrepared(client: PacketClient, condition: string): Promise<string> {
  const values = [...condition.matchAll(/'([^']*)'/g)].map(([, value]) => value!);
  const sql = `SELECT id FROM e WHERE ${condition.replace("TIMESTAMP '", "'").replaceAll(/'[^']*'/g, "?")}`;
  const response = await (await client.prepare(`${sql} ORDER BY id`))(...values);
  return "rows" in response ? response.rows.flat().join(" ") : JSON.stringify(response);
}

Deno.test("dates and datetimes match either format, in literals and parameters", async () => {
  await withClient(async (client) => {
    await client.run(...ROWS);
    for (const [condition, expected] of Object.entries(CASES)) {
      deepStrictEqual(await found(client, condition), expected, condition);
      deepStrictEqual(await foundPrepared(client, condition), expected, `prepared: ${condition}`);
    }
    deepStrictEqual(await found(client, "day = '2026-01-02 00:00:00'", "v"), "2");
    deepStrictEqual(await found(client, "day = '2026-01-02 00:00:00'", "(SELECT * FROM v)"), "2");
    await client.run("WITH w AS (SELECT * FROM e) SELECT id FROM w WHERE w.day = '2026-01-02 00:00:00'");
    await client.run("UPDATE e SET note = 'x' WHERE day = '2026-01-02 00:00:00'");
    await client.run("DELETE FROM e WHERE at = '2026-01-01'");
    deepStrictEqual(await client.rows("SELECT id, note FROM e ORDER BY id"), [
      ["2", "x"],
      ["3", "2026-01-02"],
    ]);
  });
});

Deno.test("datetime comparisons use the column's index", async () => {
  await withClient(async (client) => {
    await client.run(...ROWS);
    const [plan] = await client.rows("EXPLAIN SELECT id FROM e WHERE at = '2026-01-02'");
    match(String(plan), /,ref,at,at,/);
  });
});

Deno.test("a column type change takes effect immediately", async () => {
  await withClient(async (client) => {
    const count = "SELECT COUNT(*) FROM n WHERE day = '2026-01-02 00:00:00'";
    await client.run("CREATE TABLE n (day VARCHAR(30))", "INSERT INTO n VALUES ('2026-01-02')");
    deepStrictEqual(await client.value(count), "0");
    await client.run("ALTER TABLE n MODIFY day DATE");
    deepStrictEqual(await client.value(count), "1");
  });
});
