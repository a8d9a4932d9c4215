import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient, withServer } from "./with_server.ts";

const TABLE = [
  "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, a INT, b INT, KEY ka (a), KEY kb (b))",
  `INSERT INTO t (a, b) VALUES ${Array.from({ length: 200 }, (_, at) => `(${at}, 7)`)}`,
];
const OK = ["main.t", "analyze", "status", "OK"];

/** Only statistics show that `ka` is the selective key. */
async function isAnalyzed(client: PacketClient): Promise<boolean> {
  return (await client.rows("EXPLAIN SELECT * FROM main.t WHERE a = 5 AND b = 7"))[0]![6] === "t.ka";
}

async function logIn(port: number, user: string, password = ""): Promise<PacketClient> {
  const client = await PacketClient.connect(port);
  strictEqual(await client.logIn(user, password), 0);
  return client;
}

Deno.test("ANALYZE TABLE corrects a plan, and reports missing tables", async () => {
  await withClient(async (client) => {
    await client.run(...TABLE, "CREATE VIEW v AS SELECT a FROM t", "CREATE DATABASE other", "USE other");
    strictEqual(await isAnalyzed(client), false);
    deepStrictEqual(await client.rows("ANALYZE LOCAL TABLE main.missing, main.t, main.v"), [
      ["main.missing", "analyze", "Error", "Table 'main.missing' doesn't exist"],
      ["main.missing", "analyze", "status", "Operation failed"],
      OK,
      ["main.v", "analyze", "status", "OK"],
    ]);
    strictEqual(await isAnalyzed(client), true);
    const prepared = await client.execute("ANALYZE TABLE main.t", []);
    deepStrictEqual("rows" in prepared && prepared.rows, [OK]);
    await client.run("USE main");
    deepStrictEqual(await client.rows("SHOW TABLES"), [["t"], ["v"]]);
  });
});

Deno.test("ANALYZE TABLE commits no write, and keeps no write lock", async () => {
  await withClient(async (client, port) => {
    const other = await logIn(port, "other");
    await client.run(...TABLE, "BEGIN", "DELETE FROM t WHERE id = 1");
    await rejects(client.run("ANALYZE TABLE t"), /COMMIT first/);
    await other.run("SET innodb_lock_wait_timeout = 1");
    const [error, status] = await other.rows("ANALYZE TABLE t");
    match(String(error), /Error,Lock wait timeout/);
    strictEqual(status![3], "Operation failed");
    await client.run("ROLLBACK", "SET autocommit = 0");
    strictEqual(await isAnalyzed(other), false);

    strictEqual(await client.value("SELECT COUNT(*) FROM t WHERE b = 7"), "200");
    deepStrictEqual(await client.rows("ANALYZE TABLE t"), [OK]);
    await other.run("INSERT INTO t (a, b) VALUES (0, 0)");
    strictEqual(await isAnalyzed(other), true);
    await client.run("DELETE FROM t WHERE id = 1", "COMMIT", "LOCK TABLES t WRITE");
    deepStrictEqual(await client.rows("ANALYZE TABLE t"), [OK]);
    await client.run("SELECT * FROM t");
    deepStrictEqual(await client.rows("ANALYZE TABLE t"), [OK]);
    await client.run("UNLOCK TABLES");
    other.close();
  });
});

Deno.test("ANALYZE TABLE returns a note to a client that cannot write", async () => {
  await withServer("first", async (port) => {
    const admin = await logIn(port, "admin", "first");
    await admin.run(...TABLE, "CREATE USER reader IDENTIFIED BY 'x'", "GRANT SELECT ON main.* TO reader");
    const reader = await logIn(port, "reader", "x");
    for (
      const [client, before, reason] of [
        [reader, "DO 1", /write permission on main/],
        [admin, "LOCK TABLES t READ", /READ lock/],
        [admin, "START TRANSACTION READ ONLY", /READ ONLY/],
      ] as const
    ) {
      await client.run(before);
      const [note, status] = await client.rows("ANALYZE TABLE t");
      match(note![3]!, reason);
      deepStrictEqual([note![2], status], ["note", OK]);
    }
    strictEqual(await isAnalyzed(reader), false);
    admin.close();
    reader.close();
  });
});
