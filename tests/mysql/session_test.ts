/** Tests the state that a connection keeps between statements. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { PacketClient } from "./packet_client.ts";
import { withClient, withServer } from "./with_server.ts";

const CHILD_FIRST = [
  "CREATE TABLE child (id INT PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES parent (id))",
  "INSERT INTO child VALUES (1, 1)",
  "CREATE TABLE parent (id INT PRIMARY KEY)",
  "INSERT INTO parent VALUES (1)",
];

Deno.test("USE keeps the foreign key, autocommit, read-only and limit settings", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE DATABASE shop",
      "CREATE DATABASE blog",
      "SET foreign_key_checks = 0",
      "USE shop",
    );
    await client.run(...CHILD_FIRST);
    await client.ask(Command.useDatabase, "blog");
    await client.run(...CHILD_FIRST);
    // The settings also apply to a statement that names another database.
    await client.run("INSERT INTO shop.child VALUES (2, 2)", "SET foreign_key_checks = 1");
    for (const sql of ["INSERT INTO shop.child VALUES (3, 3)", "INSERT INTO child VALUES (3, 3)"]) {
      const response = await client.query(sql);
      strictEqual("error" in response && response.error, 1452, sql);
    }
    await client.run("SET SESSION TRANSACTION READ ONLY", "SET sql_select_limit = 1", "USE shop");
    deepStrictEqual(await client.rows("SELECT id FROM child"), [["1"]]);
    ok("error" in await client.query("DELETE FROM child"));
    await client.run("SET SESSION TRANSACTION READ WRITE", "SET autocommit = 0", "USE blog");
    await client.run("DELETE FROM child", "ROLLBACK");
    deepStrictEqual(await client.rows("SELECT count(*) FROM child"), [["1"]]);
  });
});

Deno.test("PRAGMA foreign_keys applies with a comment, but not with trailing tokens", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES t (id))",
    );
    ok("error" in await client.query("PRAGMA foreign_keys = off junk junk"));
    const response = await client.query("INSERT INTO t VALUES (1, 9)");
    strictEqual("error" in response && response.error, 1452);
    await client.run("PRAGMA foreign_keys = /* x */ OFF", "INSERT INTO t VALUES (1, 9)");
  });
});

Deno.test("sql_safe_updates rejects writes without a WHERE or LIMIT", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (a INT)",
      "INSERT INTO t VALUES (1), (2), (3)",
      "SET SQL_SAFE_UPDATES = 1",
    );
    for (const sql of ["DELETE FROM t", "UPDATE t SET a = 'WHERE'", "DELETE FROM t -- WHERE a = 1"]) {
      const response = await client.query(sql);
      strictEqual("error" in response && response.error, 1175, sql);
    }
    await client.run("DELETE FROM t LIMIT 1", "DELETE FROM t WHERE a = 2", "UPDATE t SET a = 4 WHERE true");
    deepStrictEqual(await client.rows("SELECT a FROM t"), [["4"]]);
    await client.run("TRUNCATE t", "INSERT INTO t VALUES (5)", "SET sql_safe_updates = OFF", "DELETE FROM t");
    deepStrictEqual(await client.rows("SELECT a FROM t"), []);
  });
});

Deno.test("savepoints work after a write, and a quoted database name needs no space after it", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE DATABASE `shop`CHARACTER SET utf8",
      "USE shop",
      "CREATE TABLE t (a INT)",
      "BEGIN",
    );
    await client.run(
      "INSERT INTO t VALUES (1)",
      "SAVEPOINT `s`",
      "INSERT INTO t VALUES (2)",
      "ROLLBACK TO SAVEPOINT `s`",
    );
    await client.run("RELEASE SAVEPOINT `s`", "COMMIT");
    deepStrictEqual(await client.rows("SELECT a FROM t"), [["1"]]);
  });
});

Deno.test("foreign_key_checks set in a transaction takes effect when it ends", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE t (id INT)",
      "BEGIN",
      "SELECT 1 FROM t",
      "SET foreign_key_checks = 0",
      "COMMIT",
    );
    await client.run(...CHILD_FIRST);
  });
});

Deno.test("after USE, a transaction continues in the new database unless it has written", async () => {
  await withClient(async (client) => {
    await client.run("CREATE DATABASE shop", "CREATE TABLE t (a INT)", "CREATE TABLE shop.t (a INT)");
    await client.run("BEGIN", "SELECT a FROM t", "USE shop", "INSERT INTO t VALUES (1)", "ROLLBACK");
    deepStrictEqual(await client.rows("SELECT count(*) FROM t"), [["0"]]);
    await client.run("BEGIN", "INSERT INTO t VALUES (1)");
    const response = await client.query("USE main");
    strictEqual("error" in response && response.error, 1235);
    await client.run("COMMIT");
    deepStrictEqual(await client.rows("SELECT count(*) FROM shop.t"), [["1"]]);
  });
});

Deno.test("KILL rechecks permissions, so a revoked token cannot end a connection", async () => {
  await withServer("the-first-admin", async (port, access) => {
    const tokenRequest = { role: "admin", grants: [], expiresMs: undefined, note: "" } as const;
    const { id, token } = await access.tokens.create(tokenRequest);
    const [killer, victim] = [await PacketClient.connect(port), await PacketClient.connect(port)];
    await killer.logIn(id, token);
    await victim.logIn("admin", "the-first-admin");
    const victimId = await victim.value("SELECT CONNECTION_ID()");
    await access.tokens.revoke(id);
    for (const sql of [`KILL ${victimId}`, `KILL QUERY ${victimId}`]) {
      const response = await killer.query(sql);
      strictEqual("error" in response && response.error, 1045, sql);
    }
    strictEqual(await victim.value("SELECT 7"), "7");
    killer.close();
    victim.close();
  });
});

Deno.test("COM_CHANGE_USER keeps the capability flags of the first login", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", "INSERT INTO t VALUES (1)");
    strictEqual(await client.ask(Command.changeUser, "other\0\0\0"), 0);
    deepStrictEqual(await client.query("UPDATE t SET a = 1"), { changes: 0, insertId: 0 });
    const response = await client.query("DO 1; DO 2");
    strictEqual("error" in response && response.error, 1064);
  });
});
