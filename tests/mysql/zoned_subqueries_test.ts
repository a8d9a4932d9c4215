/** Within one `time_zone`, a TIMESTAMP column must give the same results as a DATETIME column. */
import { deepStrictEqual, doesNotMatch } from "node:assert/strict";
import { withClient } from "./with_server.ts";

const NOON = "'2026-01-01 12:00:00'";
const VALUES = ["indexed_at", "plain_at", "dt", "DATE(dt)", "NULL", NOON];

const COMPOUND = VALUES.flatMap((left) =>
  VALUES.flatMap((first) =>
    VALUES.flatMap((second) =>
      ["UNION", "EXCEPT", "INTERSECT"].map((
        operator,
      ) => `SELECT id FROM $ WHERE ${left} IN (SELECT ${first} FROM $ WHERE id < 3
          ${operator} SELECT ${second} FROM $ WHERE id > 1) ORDER BY id`)
    )
  )
);

/** The translator does not know the columns of these sources. */
const OPAQUE = [
  "json_each('[1]')",
  "json_tree('1')",
  "pragma_table_info('zoned')",
  "(VALUES (1))",
  "(SELECT 1 AS a, 2 AS a)",
  "sqlite_schema",
  "(SELECT * FROM json_each('[1]'))",
  "(SELECT 1 AS plain_at, j.* FROM json_each('[1]') j)",
].flatMap((source) => [
  `SELECT id FROM $ WHERE EXISTS (SELECT 1 FROM ${source} j WHERE indexed_at = ${NOON})`,
  `SELECT (SELECT (SELECT plain_at) FROM ${source} j LIMIT 1) FROM $ ORDER BY id`,
  `SELECT at FROM (SELECT indexed_at AS at FROM $) d WHERE EXISTS (SELECT 1 FROM ${source} j WHERE at = ${NOON})`,
  `SELECT * FROM (SELECT indexed_at FROM $ WHERE id = 1) d, ${source} j`,
]);

const ORDERED = ["`a.indexed_at`", "1"].map((key) =>
  `SELECT a.indexed_at AS \`a.indexed_at\` FROM $ a ORDER BY ${key} DESC`
);

Deno.test("subqueries and aliases never compare a TIMESTAMP's UTC with local time", () =>
  withClient(async (client) => {
    await client.run("SET time_zone = '+02:00'");
    for (const [table, type] of [["zoned", "TIMESTAMP NULL"], ["plain", "DATETIME"]]) {
      await client.run(
        `CREATE TABLE ${table} (id INT, indexed_at ${type}, plain_at ${type}, dt DATETIME, KEY (indexed_at))`,
        `INSERT INTO ${table} (id, dt) VALUES (1, ${NOON}), (2, '2026-01-01 14:00'), (3, '2026-02-01')`,
        `UPDATE ${table} SET indexed_at = dt, plain_at = dt`,
      );
    }
    const different = [];
    for (const sql of [...COMPOUND, ...OPAQUE, ...ORDERED]) {
      const expected = await client.rows(sql.replaceAll("$", "plain"));
      const actual = await client.rows(sql.replaceAll("$", "zoned")).catch(String);
      if (JSON.stringify(actual) !== JSON.stringify(expected)) different.push(sql);
    }
    deepStrictEqual(different, []);
  }));

Deno.test("a TIMESTAMP in the hour that repeats in the fall equals its own local time", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE r (id INT, ts TIMESTAMP NULL, dt DATETIME, KEY (ts))",
      "INSERT INTO r (id, ts) VALUES (1, '2026-10-25 01:30:00')",
      "SET time_zone = 'Europe/Paris'",
      "UPDATE r SET dt = ts",
    );
    const selections = [
      "r WHERE ts IN (SELECT ts FROM (SELECT ts FROM r ORDER BY ts DESC LIMIT 1) k)",
      "r WHERE ts IN (SELECT ts FROM r) AND ts IN (SELECT dt FROM r) AND dt IN (SELECT ts FROM r)",
      "r WHERE ts IN (SELECT ts FROM r UNION SELECT dt FROM r WHERE id = 0)",
      "r WHERE ts = dt",
      "r WHERE ts = CONCAT(dt) AND ts = 20261025023000",
      "r WHERE (ts, id) = ('2026-10-25 02:30:00', 1)",
      "(SELECT id, ts FROM r) d WHERE ts = (SELECT MAX(ts) FROM r)",
    ];
    for (const from of selections) {
      deepStrictEqual(await client.rows(`SELECT id FROM ${from}`), [["1"]], from);
    }
  }));

/** The expected IDs are MySQL 8.4's, without and with an index. Rows 2 and 3 have the same local time. */
const REPEATED_HOUR: readonly (readonly [condition: string, scanned: string, indexed?: string])[] = [
  ["ts = (SELECT MAX(ts) FROM $)", "2,3", "3"],
  ["(SELECT MAX(ts) FROM $) <=> ts", "2,3", "3"],
  ["ts = (SELECT ts FROM $ WHERE id = 3)", "2,3", "3"],
  ["ts = (SELECT (SELECT MAX(ts) FROM $))", "2,3", "3"],
  ["ts = (SELECT MAX(ts) FROM $ q WHERE q.id = r.id)", "1,2,3"],
  ["ts <> (SELECT MAX(ts) FROM $)", "1"],
  ["ts < (SELECT MAX(ts) FROM $)", "1"],
  ["ts <= (SELECT MAX(ts) FROM $)", "1,2,3"],
  ["ts > (SELECT MAX(ts) FROM $)", ""],
  ["ts BETWEEN (SELECT MIN(ts) FROM $) AND (SELECT MAX(ts) FROM $)", "1,2,3"],
];

Deno.test("a TIMESTAMP in the repeated hour matches a subquery that returns it", () =>
  withClient(async (client) => {
    const rows = "(1, '2026-10-24 01:30:00'), (2, '2026-10-25 00:30:00'), (3, '2026-10-25 01:30:00')";
    for (const [table, key] of [["scanned", ""], ["keyed", ", KEY (ts)"]]) {
      await client.run(
        `CREATE TABLE ${table} (id INT, ts TIMESTAMP NULL${key})`,
        `INSERT INTO ${table} VALUES ${rows}`,
      );
    }
    await client.run("SET time_zone = 'Europe/Paris'");
    const ids = async (table: string, condition: string): Promise<string> =>
      (await client.rows(`SELECT id FROM $ r WHERE ${condition} ORDER BY id`.replaceAll("$", table))).join();
    for (const [condition, scanned, indexed = scanned] of REPEATED_HOUR) {
      deepStrictEqual(
        [condition, await ids("scanned", condition), await ids("keyed", condition)],
        [condition, scanned, indexed],
      );
    }
    const plan = await client.rows(
      "EXPLAIN QUERY PLAN SELECT id FROM keyed WHERE ts = (SELECT MAX(ts) FROM keyed)",
    );
    doesNotMatch(plan.join(), /SCAN/);
  }));
