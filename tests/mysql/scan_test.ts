/** Checks that the cost of a statement depends on the rows that it selects, and not on the size of the table. */
import { deepStrictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const ROWS = 3_000;
const SETUP = [
  "SET time_zone = '+02:00'",
  `CREATE TABLE t (id INT PRIMARY KEY, g INT, k VARCHAR(20), m VARCHAR(20), n INT, at TIMESTAMP NULL, b TEXT,
    KEY (g, k, m), KEY (at), FULLTEXT (b))`,
  `INSERT INTO t WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${ROWS})
    SELECT i, i DIV 10, CONCAT('имя', i), 'ü', 0, '2026-01-01' + INTERVAL i MINUTE, CONCAT('some word', i % 10) FROM r`,
  "CREATE TABLE s (id INT PRIMARY KEY, g INT, k VARCHAR(20), m VARCHAR(20), dt DATETIME)",
  "INSERT INTO s VALUES (5, 5, 'ИмЯ57', 'Ü', '2026-01-01 00:57:00')",
  "CREATE VIEW v AS SELECT id, at FROM t",
];
const TIME = "'2026-01-01 00:57:00'";

/** Each query returns 57, and each write changes one row. */
const STATEMENTS = [
  "SELECT id FROM t WHERE g = 5 AND MATCH (b) AGAINST ('+word7' IN BOOLEAN MODE)",
  "SELECT id FROM t WHERE MATCH (b) AGAINST ('+some +word7' IN BOOLEAN MODE) AND g = 5",
  "SELECT id FROM t WHERE g = 5 AND MATCH (b) AGAINST ('word7') > 0 ORDER BY id",
  "UPDATE t a JOIN t b ON b.g = a.g AND b.k = a.k SET b.n = b.n + 1 WHERE a.id = 57",
  "UPDATE s JOIN t ON t.k = s.k SET n = n + 1 WHERE s.id = 5 AND t.g = s.id",
  "UPDATE s LEFT JOIN t ON t.k <=> s.k SET n = n + 1 WHERE s.id = 5 AND t.g IN (5, 6)",
  "UPDATE s JOIN t USING (g, k, m) SET n = n + 1 WHERE s.id = 5",
  "UPDATE s, t SET n = n + 1 WHERE (t.g, t.k) = (s.g, s.k) AND s.id = 5",
  "UPDATE t JOIN s ON s.k = t.k SET n = n + 1 WHERE t.id = 57",
  "UPDATE t SET n = n + 1 WHERE (g, k) IN (SELECT g, k FROM s)",
  "UPDATE t SET n = n + 1 WHERE g = 5 AND k IN (SELECT k FROM s)",
  "UPDATE t SET n = n + 1 WHERE id = 57 AND k IN (SELECT k FROM s)",
  "UPDATE t SET n = n + 1 WHERE id = 57 AND EXISTS (SELECT 1 FROM s WHERE s.g = t.g AND s.k = t.k)",
  "UPDATE s SET m = 'ü' WHERE EXISTS (SELECT 1 FROM t WHERE g = s.g AND k = s.k)",
  "UPDATE t SET n = n + 1 WHERE id IN (57, 58) AND (g, k) NOT IN (SELECT NULL + g, k FROM s)",
  "UPDATE t JOIN s ON t.g = s.id SET n = n + 1 WHERE s.g = 5 AND t.id % 10 = 7",
  "SELECT HOUR(MAX(at)) + 55 FROM t",
  `SELECT id FROM t WHERE at IS NULL OR at IN (NULL, ${TIME})`,
  `SELECT id FROM t WHERE at = CONCAT(${TIME}, '')`,
  `SELECT id FROM t WHERE (at, id) <= (${TIME}, 57) ORDER BY at DESC LIMIT 1`,
  "SELECT id FROM t WHERE at IN (SELECT dt FROM s)",
  "SELECT t.id FROM s JOIN t ON at = dt",
  `SELECT id FROM v WHERE at = ${TIME}`,
  `SELECT id FROM (SELECT * FROM t) d WHERE at = ${TIME}`,
  "SELECT MINUTE(at) FROM (SELECT at FROM t GROUP BY at ORDER BY at LIMIT 56, 1) d",
  "SELECT MINUTE(at) FROM (SELECT DISTINCT at FROM t ORDER BY 1 LIMIT 56, 1) d",
];

Deno.test("a statement with a usable index does not scan its table", () =>
  withServer(undefined, async (port, _access, _events, node) => {
    const client = await PacketClient.connect(port);
    await client.logIn("anyone");
    await client.run(...SETUP);
    const scanned = async (): Promise<number> =>
      (await node.statistics("main")).statements.reduce(
        (sum, each) => sum + each.fullScanRows + each.autoIndexRows,
        0,
      );
    const failures: string[] = [];
    for (const sql of STATEMENTS) {
      const before = await scanned();
      const result = await client.query(sql);
      const rows = await scanned() - before;
      const isRight = "rows" in result
        ? result.rows.join() === "57"
        : "changes" in result && result.changes === 1;
      if (!isRight) failures.push(`${sql} returned ${Deno.inspect(result)}`);
      if (rows > ROWS / 2) failures.push(`${sql} scanned ${rows} rows`);
    }
    client.close();
    deepStrictEqual(failures, []);
  }));
