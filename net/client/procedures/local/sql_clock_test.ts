import assert from "node:assert/strict";
import { local, procedures } from "../mod.ts";

const DAY_S = 86_400;

Deno.test("advance() moves the current time in functions, defaults, triggers and timers", async () => {
  const db = local({
    m: procedures(
      { tick: (db) => void db.run("INSERT INTO tick VALUES (unixepoch())") },
      {
        migrations: [
          `CREATE TABLE tick(at);
        CREATE TABLE t(a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (unixepoch()), c, day AS (date(a)));
        CREATE INDEX by_time ON t(unixepoch(a));
        CREATE TRIGGER stamp AFTER INSERT ON t BEGIN UPDATE t SET c = julianday('now'); END`,
        ],
        timers: { tick: { every: "1d" } },
      },
    ),
  });
  const beganS = Math.floor(Date.now() / 1_000);
  await db.advance("10d");
  await db.execute("INSERT INTO t DEFAULT VALUES");
  const times = [
    "unixepoch(a)",
    "b",
    "unixepoch(c)",
    "unixepoch(datetime('NOW'))",
    "unixepoch(datetime())",
    "unixepoch('subsec')",
    "strftime('%s') + 0",
    "unixepoch('now', 'localtime', 'utc')",
    "unixepoch(CURRENT_DATE || ' ' || CURRENT_TIME)",
    "unixepoch('2000-01-01', timediff('now', '2000-01-01'))",
  ];
  for (const time of times) {
    const { at } = (await db.first<{ at: number }>(`SELECT ${time} AS at FROM t`))!;
    const earlierS = at - 10 * DAY_S;
    assert.ok(earlierS >= beganS && earlierS <= Date.now() / 1_000, `${time} is ${at}`);
  }
  const { rows } = await db.query("SELECT at - lag(at) OVER (ORDER BY rowid) AS gap FROM tick");
  assert.deepEqual(rows.slice(1), Array(9).fill({ gap: DAY_S }));
  db.close();
});

Deno.test("after advance(), date functions return the same results and types for fixed times", async () => {
  const db = local();
  const calls = [
    "date('2024-02-29', '+1 year')",
    "datetime(1700000000, 'unixepoch')",
    "julianday('2000-01-01 12:00')",
    "unixepoch('2000-01-01')",
    "unixepoch('2000-01-01', 'subsec')",
    "strftime('now', '2000-01-01')",
    "strftime()",
    "time(2451545.25)",
    "date(NULL)",
    "date('never')",
    "date('now', 'unixepoch')",
    "unixepoch('subsec') = unixepoch('now', 'subsec')",
  ];
  const sql = `SELECT ${calls.map((call, i) => `quote(${call}) AS c${i}`).join(", ")}`;
  const before = await db.first(sql);
  await db.advance("1h");
  assert.deepEqual(await db.first(sql), before);
  db.close();
});
