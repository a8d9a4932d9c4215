import { deepStrictEqual } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

/** Checks that each statement makes the call in `$` that many times. */
async function expectCalls(callCount: number, statements: readonly string[]) {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  await client.run("CREATE TABLE e (m INT)");
  for (const sql of statements) {
    for (const [call, sign] of [["GET_LOCK('a', 0)", 1], ["RELEASE_LOCK('a')", -1]] as const) {
      await client.run("DO GET_LOCK('a', 0)", sql.replace("$", call));
      const heldCount = Number(await client.query("SELECT RELEASE_ALL_LOCKS()"));
      deepStrictEqual([sql, heldCount], [sql, 1 + sign * callCount]);
    }
  }
}

Deno.test("a lock function runs even if SQLite does not need its result", () =>
  expectCalls(1, [
    "SELECT n FROM t, (SELECT $ AS got) d",
    "SELECT n FROM t LEFT JOIN (SELECT IF(1, $, 0) AS got) d ON 1",
    "SELECT n FROM t LEFT JOIN e ON m = n AND $",
    "DO (SELECT COUNT(*) FROM (SELECT $) d)",
    "WITH d AS (SELECT $ AS got) SELECT n FROM t LEFT JOIN d ON 1",
    "UPDATE t, (SELECT $ AS got) d SET n = 10",
    "SELECT n FROM t WHERE n = 10 OR $",
    "SELECT m FROM e WHERE 1 AND ($ OR ABS(`m`))",
    "SELECT m FROM e WHERE $ OR e.m",
    "SELECT n FROM t GROUP BY n HAVING n = 10 OR $",
    "DELETE FROM e WHERE (SELECT $)",
    "SELECT n FROM t WHERE 5 BETWEEN 7 AND $",
    "SELECT 1 IN (1, $) FROM t",
    "SELECT IF(5 BETWEEN 7 AND $, 1, 2)",
    "SELECT n FROM t WHERE IF(1, $ AND 0, 0)",
    "SELECT n FROM t WHERE ($ OR TRUE) IS NULL",
    "SELECT n FROM t WHERE ($ AND (FALSE)) IS NULL",
    "SELECT $ OR 1",
    "SELECT $ AND 0 FROM t",
  ]));

Deno.test("a lock function runs without rows where MySQL evaluates it while planning", () =>
  expectCalls(1, [
    "SELECT $ IS NULL FROM e",
    "SELECT IF(m, ($ = 1) IS NOT NULL, 0) FROM e",
    "SELECT ISNULL((SELECT $)) FROM e",
    "SELECT CASE WHEN 1 THEN $ END IS NULL FROM e",
    "SELECT LEFT(m, $) FROM e",
    "SELECT SHA2(m, $) FROM e",
    "SELECT n FROM t WHERE n OR CASE WHEN 1 THEN CASE WHEN 1 THEN $ END END",
    "SELECT EXISTS (SELECT 1 FROM t WHERE $) FROM e",
    "SELECT m FROM e WHERE m LIKE $",
    "DELETE FROM e WHERE (($ AND m = 9) IS NOT NULL) AND m = 9",
    "SELECT n FROM t WHERE id = 9 AND ($ = id) = n",
    "SELECT n FROM t WHERE id = 9 AND NOT (n AND $)",
  ]));

Deno.test("subqueries and joins elsewhere in a statement do not make it run a skipped lock function", () =>
  expectCalls(0, [
    "SELECT IF(n, 1, $) FROM (SELECT n, IS_FREE_LOCK('a') FROM t) d WHERE n = 1 OR n IN (10)",
    "WITH d AS (SELECT 1) SELECT IF(1, 1, $) FROM d",
    "SELECT n FROM t UNION (SELECT IF(1, 1, $))",
    "SELECT n FROM t ORDER BY IF(n, 1, $)",
    "SELECT n FROM t WHERE (n = 1 OR n = 10) AND IF(n, 1, $)",
    "SELECT n FROM t WHERE id = 1 AND (IS_USED_LOCK('a') IS NOT NULL OR $)",
    "SELECT n FROM t WHERE IF(n = 1 OR n BETWEEN 2 AND 10, 1, $)",
    "SELECT CASE WHEN n BETWEEN 1 AND 2 THEN $ END FROM t",
    "SELECT (SELECT n OR $ FROM t)",
    "SELECT (SELECT $ FROM t WHERE id = 9)",
    "SELECT n FROM t WHERE IF(n, 1, $) = id",
    "SELECT n FROM t WHERE NOT IF(n, 1, $)",
    "SELECT n FROM t WHERE CASE WHEN n = 1 THEN $ ELSE n END",
    "SELECT n FROM t WHERE IF(1, 1, $) GROUP BY n",
    "SELECT IF(n, 1, $) IS NULL FROM t",
    "SELECT m + $ AS end FROM e",
    "SELECT $ IS TRUE FROM e",
    "UPDATE t SET n = IF(n, n, $)",
    "INSERT INTO t (n) SELECT m FROM e ON DUPLICATE KEY UPDATE n = $",
    "EXPLAIN SELECT n FROM t, (SELECT $) d",
  ]));

Deno.test("a computed lock name is rejected where SQLite could drop the call", async () => {
  await using sessions = await MysqlSessions.start();
  await sessions.connect().expect("SELECT n FROM t, (SELECT GET_LOCK(LOWER('A'), 0)) d", 1235);
});
