import { deepStrictEqual } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const STATEMENTS = [
  "INSERT INTO u (id, s, d) VALUES (2, 'too long', 1.239)",
  "INSERT INTO u (id, s, d) VALUES (3, 1.50, '2x')",
  "INSERT INTO u (id, day) VALUES (4, '2020-02-30')",
  "INSERT INTO u (id, missing) VALUES (5, 5)",
  "UPDATE u SET s = 'too long' WHERE id = 99",
  "UPDATE u SET d = d + 0.005 WHERE s = 'A'",
  "SELECT id FROM u WHERE day = 'no date'",
  "SELECT id FROM u WHERE s = 0 AND d > 0.999",
  "SELECT User FROM mysql.user WHERE User = 'a' AND Host = 'b'",
];

Deno.test("a statement has the same outcome whether or not its literals become parameters", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    "CREATE TABLE u (id INT PRIMARY KEY, s CHAR(4), d DECIMAL(5, 2), day DATE)",
    "INSERT INTO u VALUES (1, 'a', 1, '2020-01-02')",
  );
  const outcomeOf = async (sql: string): Promise<unknown> => {
    await a.run("BEGIN");
    const outcome = [await a.query(sql), a.warningCount, await a.query("SELECT * FROM u")];
    await a.run("ROLLBACK");
    return outcome;
  };
  for (const setting of ["sql_mode = DEFAULT", "sql_mode = ''", "walraft_dialect = sqlite"]) {
    await a.run(`SET ${setting}`);
    // A comment prevents reuse.
    for (const sql of STATEMENTS) {
      deepStrictEqual(await outcomeOf(sql), await outcomeOf(`/**/ ${sql}`), `${setting}: ${sql}`);
    }
  }
});
