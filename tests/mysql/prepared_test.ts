/** Tests that a prepared statement is correct on every run, not just the first. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const rowsOf = (response: object): unknown => "rows" in response ? response.rows : response;

Deno.test("a prepared INSERT evaluates LAST_INSERT_ID() on each run", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE parent (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9))",
      "CREATE TABLE child (parent_id INT, name VARCHAR(9))",
    );
    const parent = await client.prepare("INSERT INTO parent (name) VALUES (?)");
    const child = await client.prepare(
      "INSERT INTO child VALUES (LAST_INSERT_ID(), ?), (last_insert_id( ), ?)",
    );
    for (const name of ["a", "b", "c"]) {
      await parent(name);
      await child(name, name);
    }
    deepStrictEqual(await client.rows("SELECT DISTINCT parent_id, name FROM child"), [
      ["1", "a"],
      ["2", "b"],
      ["3", "c"],
    ]);
  });
});

Deno.test("a prepared statement reads variables and connection state on each run", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", "CREATE DATABASE shop", "CREATE TABLE shop.t (a INT)");
    const settings = await client.prepare(
      "SELECT @@autocommit, @@session.sql_select_limit, CONNECTION_ID() > 0",
    );
    const count = await client.prepare("SELECT ROW_COUNT()");
    const zone = await client.prepare("SELECT CONVERT_TZ('2020-01-01 12:00:00', @@time_zone, '+00:00')");
    const set = await client.prepare("SET autocommit = ?, sql_select_limit = @@port");
    const limits = "18446744073709551615";
    deepStrictEqual(rowsOf(await settings()), [["1", limits, "1"]]);
    await client.run("INSERT INTO t VALUES (1), (2)");
    deepStrictEqual(rowsOf(await count()), [["2"]]);
    await client.run("DELETE FROM t WHERE a = 1", "SET time_zone = '+02:00'");
    deepStrictEqual(rowsOf(await count()), [["1"]]);
    deepStrictEqual(rowsOf(await zone()), [["2020-01-01 10:00:00"]]);
    await set("0");
    deepStrictEqual(rowsOf(await settings()), [["0", "3306", "1"]]);
  });
});

Deno.test("a prepared statement stays bound to the database in which it was prepared", async () => {
  await withClient(async (client) => {
    await client.run("CREATE DATABASE shop", "CREATE TABLE t (a TEXT)", "CREATE TABLE shop.t (a TEXT)");
    const insert = await client.prepare("INSERT INTO t VALUES (CONCAT(?, DATABASE()))");
    const select = await client.prepare("SELECT a FROM t");
    await client.run("USE shop");
    strictEqual("error" in await insert("in "), false);
    deepStrictEqual(rowsOf(await select()), [["in main"]]);
    deepStrictEqual(await client.rows("SELECT count(*) FROM shop.t"), [["0"]]);
  });
});

Deno.test("parameters bind correctly when a function reorders or repeats its arguments", async () => {
  await withClient(async (client) => {
    const select = await client.prepare("SELECT LOCATE(?, ?), CAST(? AS SIGNED), ?");
    deepStrictEqual(rowsOf(await select("b", "abc", "5", "x")), [["2", "5", "x"]]);
  });
});

Deno.test("a statement that is prepared again has the columns of the current schema", async () => {
  await withClient(async (client, port) => {
    const other = await PacketClient.connect(port);
    await other.logIn("anyone");
    const columnCount = async () => (await client.prepare("SELECT * FROM t")).columnCount;
    await client.run("CREATE TABLE t (a INT)");
    strictEqual(await columnCount(), 1);
    await client.run("ALTER TABLE t ADD b INT");
    strictEqual(await columnCount(), 2);
    await other.run("ALTER TABLE t ADD c INT");
    strictEqual(await columnCount(), 3);

    await client.run("BEGIN", "SELECT * FROM t");
    await other.run("ALTER TABLE t ADD d INT");
    await columnCount();
    await client.run("ROLLBACK");
    strictEqual(await columnCount(), 4, "the snapshot's columns must not be cached");
    other.close();
  });
});

Deno.test("a BOOLEAN column has no binary flag, with which Connector/J would return bytes", async () => {
  await withClient(async (client) => {
    await client.run("CREATE TABLE t (a BOOLEAN, b TINYINT(1))", "INSERT INTO t VALUES (0, 1)");
    for (
      const result of [await client.query("SELECT * FROM t"), await client.execute("SELECT * FROM t", [])]
    ) {
      deepStrictEqual("columns" in result && result.columns.map(({ length, flags }) => [length, flags]), [
        [1, 0],
        [1, 0],
      ]);
    }
  });
});

Deno.test("a date parameter is stored without a time, and matches both forms in a text column", async () => {
  await withClient(async (client) => {
    const day = new Temporal.PlainDate(2024, 2, 29);
    await client.run("CREATE TABLE t (day VARCHAR(30))", "INSERT INTO t VALUES ('2024-02-29 00:00:00')");
    await client.execute("INSERT INTO t VALUES (?)", [day]);
    deepStrictEqual(rowsOf(await client.execute("SELECT day FROM t WHERE day = ?", [day])), [
      ["2024-02-29 00:00:00"],
      ["2024-02-29"],
    ]);
  });
});
