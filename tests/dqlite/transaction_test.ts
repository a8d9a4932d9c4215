import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { tupleOf } from "./client_codec.ts";
import { within } from "../support/waits.ts";
import type { WireClient } from "./wire_client.ts";
import { WireNode } from "./wire_node.ts";

/** Two connections to a database with one empty table. */
async function twoClients(wire: WireNode): Promise<[WireClient, WireClient]> {
  const first = await wire.open();
  await first.run("CREATE TABLE t (a INTEGER PRIMARY KEY, b)");
  return [first, await wire.open()];
}

Deno.test("a transaction that spans requests is atomic, and another client's write waits for it", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  await first.run("BEGIN");
  strictEqual((await first.run("INSERT INTO t VALUES (1, 'one')")).lastInsertRowid, 1);
  const waiting = second.run("INSERT INTO t VALUES (2, (SELECT count(*) FROM t))");
  deepStrictEqual(await first.values("SELECT b FROM t"), [["one"]], "it sees its own writes");
  await first.run("INSERT INTO t VALUES (3, 'three')");
  const third = await wire.open();
  deepStrictEqual(await third.values("SELECT count(*) FROM t"), [[0]], "other clients do not see them");
  await first.run("COMMIT");
  await waiting;
  deepStrictEqual(await third.values("SELECT a, b FROM t"), [[1, "one"], [2, 2], [3, "three"]]);
});

Deno.test("ROLLBACK discards changes, and a failed statement leaves the transaction open", async () => {
  await using wire = await WireNode.start();
  const [first] = await twoClients(wire);
  await first.run("BEGIN IMMEDIATE; INSERT INTO t VALUES (1, 1)");
  deepStrictEqual(await first.failure("INSERT INTO t VALUES (1, 2)"), [
    1555,
    "UNIQUE constraint failed: t.a",
  ]);
  deepStrictEqual(await first.failure("BEGIN"), [1, "cannot start a transaction within a transaction"]);
  await first.run("SAVEPOINT s; INSERT INTO t VALUES (2, 2); ROLLBACK TO s; RELEASE s");
  deepStrictEqual(await first.values("SELECT a FROM t"), [[1]]);
  await first.run("ROLLBACK");
  deepStrictEqual(await first.values("SELECT a FROM t"), []);
  deepStrictEqual(await first.failure("ROLLBACK"), [1, "cannot rollback - no transaction is active"]);
  match((await first.failure("RELEASE s"))[1], /no such savepoint/);
});

Deno.test("a dropped connection rolls back its transaction and unblocks waiting writers", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  await first.run("BEGIN; INSERT INTO t VALUES (1, 1)");
  const waiting = second.run("INSERT INTO t VALUES (2, 2)");
  first.close();
  // Closing the first connection must release the lock immediately, well before the idle transaction timeout.
  await within(waiting, "the write of the second client");
  deepStrictEqual(await second.values("SELECT a FROM t"), [[2]]);
});

Deno.test("an Interrupt stops a statement in a transaction, and ROLLBACK releases the write lock", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  await first.run("BEGIN; INSERT INTO t VALUES (1, 1)");
  const sql =
    "INSERT INTO t (b) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  await first.send(
    { kind: "exec_sql", schema: 0, databaseId: 0, sql, parameters: tupleOf([]) },
    { kind: "interrupt", databaseId: 0 },
  );
  const stopped = await within(first.receive(), "the end of the statement");
  strictEqual(stopped.kind === "failure" && stopped.code, 9, JSON.stringify(stopped));
  strictEqual((await first.receive()).kind, "empty");
  await first.exec("ROLLBACK");
  await within(second.run("INSERT INTO t VALUES (2, 2)"), "the write of the second client");
  deepStrictEqual(await first.values("SELECT a FROM t"), [[2]]);
});

Deno.test("a statement prepared in a transaction can use tables created in that transaction", async () => {
  await using wire = await WireNode.start();
  const [first] = await twoClients(wire);
  await first.run("BEGIN; CREATE TABLE inside (a)");
  const { statementId } = await first.expect("statement", {
    kind: "prepare",
    schema: 0,
    databaseId: 0,
    sql: "INSERT INTO inside VALUES (?)",
  });
  const exec = { kind: "exec", schema: 0, databaseId: 0, statementId } as const;
  for (const value of [1, 2]) await first.expect("result", { ...exec, parameters: tupleOf([value]) });
  await first.run("END");
  deepStrictEqual(await first.values("SELECT a FROM inside"), [[1], [2]]);
});

Deno.test("after a server-side rollback, statements fail until the client ends the transaction", async () => {
  await using wire = await WireNode.start();
  const [first] = await twoClients(wire);
  await first.run("BEGIN; INSERT INTO t VALUES (1, 1)");
  strictEqual((await first.failure("INSERT OR ROLLBACK INTO t VALUES (1, 1)"))[0], 1555);
  strictEqual((await first.failure("INSERT INTO t VALUES (5, 5)"))[0], 516);
  strictEqual((await first.failure("COMMIT"))[0], 516);
  await first.run("INSERT INTO t VALUES (6, 6)");
  deepStrictEqual(await first.values("SELECT a FROM t"), [[6]]);
});

Deno.test("a deferred foreign key violation at COMMIT leaves the transaction open, as in SQLite", async () => {
  await using wire = await WireNode.start();
  const [first] = await twoClients(wire);
  await first.run("CREATE TABLE c (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
  await first.run("BEGIN; INSERT INTO c VALUES (7)");
  strictEqual((await first.failure("COMMIT"))[0], 787);
  await first.run("INSERT INTO t VALUES (7, 7); COMMIT");
  deepStrictEqual(await first.values("SELECT t FROM c"), [[7]]);
});

Deno.test("plain BEGIN does not block writers, and fails with SQLITE_BUSY_SNAPSHOT only if data that it read has changed", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  await first.run("INSERT INTO t VALUES (1, 10), (2, 20)");
  for (const [changed, code] of [[2, 0], [1, 517]] as const) {
    await first.run("BEGIN");
    const [[value]] = await first.values("SELECT b FROM t WHERE a = 1") as [[number]];
    await within(second.run(`UPDATE t SET b = b + 1 WHERE a = ${changed}`), "the write of the second client");
    const write = `UPDATE t SET b = ${value + 5} WHERE a = 1`;
    if (code === 0) {
      await first.run(`${write}; COMMIT`);
    } else {
      strictEqual((await first.failure(write))[0], code);
      await first.run("ROLLBACK");
    }
  }
  deepStrictEqual(await second.values("SELECT b FROM t"), [[16], [21]]);
});

Deno.test("a statement that inserts nothing reports the connection's previous row ID", async () => {
  await using wire = await WireNode.start();
  const [first] = await twoClients(wire);
  await first.run("INSERT INTO t VALUES (7, 1)");
  for (const sql of ["BEGIN", "UPDATE t SET b = 2", "COMMIT"]) {
    strictEqual((await first.run(sql)).lastInsertRowid, 7, sql);
  }
});

Deno.test("a script's statements commit together while it has temporary objects", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  const copy = "CREATE TEMP TABLE x AS SELECT * FROM t; DELETE FROM t;";
  await first.run(
    `INSERT INTO t VALUES (1, 1); ${copy} BEGIN; DROP TABLE x; ROLLBACK; ALTER TABLE x RENAME TO y;
    INSERT INTO t SELECT a, 2 FROM y; DROP TABLE y; VACUUM`,
  );
  match((await first.failure(`${copy} DELETE FROM missing`))[1], /missing.*rolled back/);
  match((await first.failure(`${copy} BEGIN; DELETE FROM x`))[1], /add COMMIT/);
  await first.failure("COMMIT");
  match((await first.failure("CREATE TEMP TABLE x (a);"))[1], /between BEGIN and COMMIT/);
  await second.run("UPDATE t SET b = b + 1");
  deepStrictEqual(await first.values("SELECT * FROM t"), [[1, 3]]);
});

Deno.test("PRAGMA statement_timeout limits its own connection's queries, writes and transactions", async () => {
  await using wire = await WireNode.start();
  const [first, second] = await twoClients(wire);
  const slow =
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2e7) SELECT NULL, max(i) FROM n";
  for (const sql of [slow, `INSERT INTO t ${slow}`, `BEGIN; INSERT INTO t ${slow}`]) {
    const client = await wire.open();
    await client.run("PRAGMA statement_timeout = 200");
    match((await client.failure(sql))[1], /PRAGMA statement_timeout/);
  }
  await first.run("PRAGMA statement_timeout = 3600000; INSERT INTO t VALUES (1, 1)");
  deepStrictEqual(await first.values("PRAGMA statement_timeout"), [[3_600_000]]);
  deepStrictEqual(await second.values("PRAGMA statement_timeout"), [[30_000]]);
  deepStrictEqual(await second.values("SELECT b FROM t"), [[1]]);
});
