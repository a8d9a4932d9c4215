/** Tests changes to `foreign_key_checks` and to the current database inside a transaction. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

async function errorOf(client: PacketClient, sql: string): Promise<number | false> {
  const response = await client.query(sql);
  return "error" in response && response.error;
}

Deno.test("foreign_key_checks applies from the next statement", () =>
  withClient(async (client) => {
    await client.run(
      "CREATE TABLE p (id INT PRIMARY KEY, n INT)",
      "CREATE TABLE k (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)",
    );
    const fill = ["INSERT INTO p VALUES (1, 0)", "INSERT INTO k VALUES (1)"];
    const starts = [
      ["BEGIN"],
      ["BEGIN", "UPDATE p SET n = n + 1"],
      ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN"],
      ["SET autocommit = 0", "SELECT * FROM p"],
      ["LOCK TABLES p WRITE, k WRITE", "SELECT * FROM p"],
    ];
    for (const start of starts) {
      await client.run(...fill, ...start, "SAVEPOINT s", "SET foreign_key_checks = 0", "DELETE FROM p");
      await client.run("ROLLBACK TO s", "REPLACE INTO p VALUES (1, 9)", "COMMIT");
      deepStrictEqual(await client.rows("SELECT p FROM k"), [["1"]], String(start));
      await client.run(...start, "SET foreign_key_checks = 1");
      strictEqual(await errorOf(client, "INSERT INTO k VALUES (7)"), 1452, String(start));
      await client.run("DELETE FROM p", "COMMIT");
      deepStrictEqual(await client.rows("SELECT p FROM k"), [], String(start));
    }
    await client.run("UNLOCK TABLES", "SET autocommit = 1", ...fill);
    await client.run("PRAGMA foreign_keys = OFF", "CREATE TABLE other (a INT)", "DELETE FROM p");
    deepStrictEqual(await client.rows("SELECT p, @@foreign_key_checks FROM k"), [["1", "0"]]);
  }));

Deno.test("a transaction keeps its reads and its lock across USE", () =>
  withClient(async (client, port) => {
    const other = await PacketClient.connect(port);
    await other.logIn("anyone");
    await client.run(
      "CREATE TABLE t (n INT)",
      "INSERT INTO t VALUES (0)",
      "CREATE DATABASE d",
      "CREATE TABLE d.o (a INT)",
    );
    const reads = [
      ["BEGIN", "SELECT n FROM t", "USE d", "SELECT a FROM o"],
      ["USE d", "BEGIN", "SELECT n FROM main.t"],
      ["USE d", "BEGIN", "SET @n = (SELECT n FROM main.t)"],
    ];
    for (const [n, read] of reads.entries()) {
      await client.run(...read);
      await other.run("UPDATE t SET n = n + 1");
      await client.run("USE main");
      deepStrictEqual(await client.rows("SELECT n FROM t"), [[String(n)]]);
      strictEqual(await errorOf(client, "UPDATE t SET n = 100"), 1213);
      await client.run("ROLLBACK");
    }
    await client.run("BEGIN", "SELECT n FROM t FOR UPDATE");
    strictEqual(await errorOf(client, "USE d"), 1235);
    await client.run("BEGIN", "SELECT n FROM t", "USE d", "INSERT INTO o VALUES (1)", "COMMIT");
    await other.run("UPDATE t SET n = 7");
    deepStrictEqual(await client.rows("SELECT n FROM main.t"), [["7"]]);

    const names = Array.from({ length: 17 }, (_, at) => `d${at}`);
    await other.run(...names.map((name) => `CREATE DATABASE ${name}`));
    await client.run("BEGIN", "SELECT a FROM o", ...names.map((name) => `USE ${name}`), "USE d");
    strictEqual(await errorOf(client, "DELETE FROM o"), 1235);
    await client.run("BEGIN", "DELETE FROM o", "COMMIT");
    other.close();
  }));

Deno.test("USE releases a write lock that the client did not ask for, and loses no update", () =>
  withClient(async (client, port) => {
    const other = await PacketClient.connect(port);
    await other.logIn("anyone");
    await client.run("CREATE DATABASE d", "BEGIN", "SELECT RAND()", "USE d", "USE main", "COMMIT");
    await client.run("CREATE TABLE t (n INT)", "INSERT INTO t VALUES (0)", "SET autocommit = 0");
    for (const read of ["SELECT n FROM t ORDER BY RAND()", "SELECT n, UUID() FROM t", "SAVEPOINT s"]) {
      await client.run(read, "USE d", "USE main", "UPDATE t SET n = n + 1", "COMMIT");
      await client.run("SELECT n FROM t", read, "USE d");
      await other.run("UPDATE t SET n = n + 1");
      await client.run("USE main");
      strictEqual(await errorOf(client, "UPDATE t SET n = 100"), 1213, read);
      await client.run("ROLLBACK");
    }
    deepStrictEqual(await other.rows("SELECT n FROM t"), [["6"]]);
    await client.run("BEGIN IMMEDIATE");
    strictEqual(await errorOf(client, "USE d"), 1235);
    other.close();
  }));

Deno.test("USE does not discard a PRAGMA that writes", () =>
  withClient(async (client) => {
    await client.run("CREATE TABLE t (n INT)", "CREATE DATABASE d");
    for (const name of ["user_version", "application_id"]) {
      await client.run("BEGIN", `PRAGMA ${name} = 7`);
      strictEqual(await errorOf(client, "USE d"), 1235);
      await client.run("COMMIT");
      deepStrictEqual(await client.rows(`PRAGMA ${name}`), [["7"]]);
    }
    await client.run("BEGIN", "PRAGMA table_info(t)", "PRAGMA user_version", "USE d", "COMMIT");
  }));
