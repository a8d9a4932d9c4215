/** Tests date and time functions. `date_answers.json` holds MySQL 8.4's results and error numbers for table `e`. */
import { deepStrictEqual, match } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const RESULTS = JSON.parse(
  Deno.readTextFileSync(new URL("date_answers.json", import.meta.url)),
) as Record<string, string | number | null>;

const TIMES = [
  "-100:00:00",
  "-10:00:00",
  "-09:00:00",
  "00:00:00",
  "09:05:00",
  "17:00:00",
  "99:00:00",
  "100:00:00",
  "838:00:00",
];

const SETUP = [
  "SET sql_mode = 'STRICT_TRANS_TABLES'",
  "CREATE TABLE e (id INT PRIMARY KEY, d DATE, at DATETIME, at3 DATETIME(3), t TIME, s VARCHAR(30), zero DATETIME)",
  `INSERT INTO e VALUES (1, '2026-01-31', '2026-01-31 10:20:30', '2026-01-31 23:59:59.5', '-100:10:11', '2026-1-2',
    '0000-00-00 00:00:00')`,
  "CREATE TABLE k (id INT PRIMARY KEY, d DATE, at DATETIME(3), t TIME, note TEXT, KEY (d), KEY (at), KEY (t))",
  `INSERT INTO k (id, t) VALUES ${TIMES.map((time, id) => `(${id}, '${time}')`).join()}`,
];

async function checkResults(client: PacketClient): Promise<void> {
  const results: typeof RESULTS = {};
  for (const expression of Object.keys(RESULTS)) {
    const response = await client.query(`SELECT ${expression} FROM e`);
    results[expression] = "rows" in response
      ? response.rows[0]![0]!
      : "error" in response
      ? response.error
      : "";
  }
  deepStrictEqual(results, RESULTS);
  const invalid = await client.execute("SELECT at > ? FROM e", ["2026-13-01"]);
  deepStrictEqual("rows" in invalid && invalid.rows, [[null]]);
}

async function checkTimeRanges(client: PacketClient): Promise<void> {
  const found = async (rest: string): Promise<unknown> =>
    (await client.rows(`SELECT t FROM k ${rest} ORDER BY t`)).flat();
  deepStrictEqual(await found(""), TIMES);
  for (const [at, time] of TIMES.entries()) {
    deepStrictEqual(await found(`WHERE t >= '${time}'`), TIMES.slice(at));
    deepStrictEqual(await found(`WHERE '${time}' > t`), TIMES.slice(0, at));
    deepStrictEqual(await found(`WHERE t BETWEEN '${time}' AND '99:00'`), TIMES.slice(at, 7));
    deepStrictEqual(await found(`WHERE t BETWEEN '${time}' AND '100:00'`), TIMES.slice(at, 8));
  }
}

async function checkIndexes(client: PacketClient): Promise<void> {
  for (
    const condition of [
      "at > NOW() - INTERVAL 1 DAY",
      "at > NOW(3) - INTERVAL '1.5' SECOND",
      "at >= CURDATE()",
      "at < FROM_UNIXTIME(1769903999)",
      "d > NOW() - INTERVAL 1 MONTH",
      "d BETWEEN '2026-1-1' AND '2026-02-01 00:00:00' - INTERVAL 1 DAY",
      "t BETWEEN '9:00' AND '17:00'",
      "t > CURTIME()",
    ]
  ) {
    match(String(await client.rows(`EXPLAIN SELECT note FROM k WHERE ${condition}`)), /,range,/, condition);
  }
}

async function checkViews(client: PacketClient): Promise<void> {
  const expressions = [
    ...[
      "YEAR(zero)",
      "HOUR(t)",
      "QUARTER(d)",
      "d + INTERVAL 1 MONTH",
      "at3 + INTERVAL 1 DAY",
      "d - INTERVAL id WEEK",
    ],
    ...["UNIX_TIMESTAMP(at)", "FROM_UNIXTIME(1.50)", "DATE_FORMAT(at, '%d.%m.%Y é')", "TIME(at3)"],
    "CONVERT_TZ(at3, '+00:00', '+02:00')",
    "DATE_FORMAT(FROM_UNIXTIME(60), '%Y-%m %H:%i')",
    "DATE_ADD('2020-03-01 01:02:03', INTERVAL 1 + 1 WEEK)",
    "TIMEDIFF('2020-01-01 01:00', '2020-01-02 03:00:01')",
    "CONVERT_TZ('2020-03-01 01:02:03', '+00:00', '-02:30')",
    "STR_TO_DATE(CONCAT(DATE_FORMAT('2020-03-05', '%Y-%m'), '-01'), '%Y-%m-%d')",
    "TIME_FORMAT(TIMEDIFF('2020-03-01 03:00', '2020-03-01 01:30'), '%H:%i')",
  ];
  await client.run(
    `CREATE VIEW v AS SELECT ${expressions.map((each, at) => `${each} AS c${at}`).join()} FROM e`,
  );
  deepStrictEqual(await client.rows("SELECT * FROM v"), [expressions.map((each) => RESULTS[each])]);
}

async function checkClock(client: PacketClient): Promise<void> {
  const rows = await client.rows("SELECT NOW(3), SLEEP(0.002), NOW(3) + INTERVAL 0 DAY FROM k");
  deepStrictEqual(new Set(rows.flatMap(([now, , later]) => [now, later])).size, 1);
}

async function checkTimestampColumns(client: PacketClient): Promise<void> {
  const column = (now: string): string => `DEFAULT ${now} ON UPDATE ${now}`;
  await client.run(`CREATE TABLE a (n INT, at DATETIME(6) ${column("NOW(6)")})`, "CREATE TABLE b LIKE a");
  await client.run("ALTER TABLE b RENAME COLUMN at TO seen", "RENAME TABLE b TO c");
  await client.run(`ALTER TABLE c ADD later DATETIME(3) ${column("NOW(3)")}`);
  for (const write of ["INSERT INTO c (n) VALUES (1)", "UPDATE c SET n = 2"]) {
    const before = await client.value("SELECT NOW(3) FROM e WHERE SLEEP(0.002) = 0");
    await client.run(write);
    deepStrictEqual(await client.rows(`SELECT seen >= '${before}', later >= '${before}' FROM c`), [[
      "1",
      "1",
    ]]);
  }
  const [shown] = await client.rows("SHOW CREATE TABLE c");
  match(shown![1]!, /`seen` datetime\(6\) DEFAULT CURRENT_TIMESTAMP\(6\) ON UPDATE CURRENT_TIMESTAMP\(6\)/);
  await client.run(`ALTER TABLE c MODIFY seen DATETIME ${column("NOW()")}`, "UPDATE c SET n = 3");
  deepStrictEqual(await client.value("SELECT MICROSECOND(seen) FROM c"), "0");
}

async function checkSqliteForms(client: PacketClient): Promise<void> {
  const calls =
    "DATE('2026-01-31', '+1 day'), TIME(0, 'unixepoch'), DATE('now') = CURDATE(), DATE() = CURDATE()";
  deepStrictEqual(await client.rows(`SELECT ${calls}`), [["2026-02-01", "00:00:00", "1", "1"]]);
}

Deno.test("dates and times", async (test) => {
  await withClient(async (client) => {
    await client.run(...SETUP);
    await test.step("functions return MySQL's results", () => checkResults(client));
    await test.step("negative and long times compare and sort by value", () => checkTimeRanges(client));
    await test.step("ranges use indexes", () => checkIndexes(client));
    await test.step("common functions work in a view", () => checkViews(client));
    await test.step("NOW() is the same for every row", () => checkClock(client));
    await test.step("defaults and ON UPDATE keep milliseconds", () => checkTimestampColumns(client));
    await test.step("SQLite's argument forms keep working", () => checkSqliteForms(client));
  });
});
