import { strictEqual } from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import { ClientMemory } from "../../../server/sessions/client_memory.ts";

Deno.test("user variables count toward the shared memory limit until they are replaced or their connection closes", async () => {
  await using sessions = await MysqlSessions.start();
  const memory = new ClientMemory({ ...LIMITS, keptBytesMax: 1_000 });
  const a = sessions.connect(1, { memory });
  for (let count = 0; count < 5; count++) await a.run("SET @a = REPEAT('x', 300)");
  await a.expect("SET @a = REPEAT('x', 1000)", 1205);
  await a.expect("SET @a = BINARY REPEAT('x', 1000)", 1205);
  await a.expect("SELECT LENGTH(@a)", "300");
  await a.close();
  strictEqual(memory.kept.bytes, 0);
});

Deno.test("a reused translation follows the database, the settings and the schema", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  const b = sessions.connect();
  await sessions.createDatabase("shop");
  const insert = "INSERT INTO t (n) VALUES (99999999999)";
  await a.expect(insert, 1264);
  await a.run("SET sql_mode = ''");
  await a.expect(insert, "ok", 1);
  for (const sql of ["SELECT n FROM t WHERE id = 2", "SELECT n FROM t WHERE id > 1 AND id < 3"]) {
    await a.run("USE main", "BEGIN", "COMMIT");
    await a.expect(sql, "2147483647");
    await a.run("SET sql_select_limit = 0");
    await a.expect(sql, "");
    await a.run("SET sql_select_limit = DEFAULT", "USE shop", "BEGIN");
    await a.expect(sql, "");
    await a.run("COMMIT");
  }
  const query = "SELECT n / 4 FROM t";
  await a.run("BEGIN", query);
  await b.run("ALTER TABLE shop.t MODIFY n DECIMAL(5, 2)");
  await a.expect(query, "2.5000");
  await a.expect(`COMMIT; ${query}`, "2.500000");
  await a.expect("INSERT INTO t (n) VALUES (?)", 1064);
});
