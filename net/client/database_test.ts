/** Tests the `Database` methods that send several requests. The HTTP API is backed by native SQLite. */
import assert from "node:assert/strict";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { connect } from "./client.ts";
import { sql } from "./values/sql_tag.ts";
import { isWalraftError } from "./walraft_error.ts";

const calls = (node: SqliteNode) =>
  node.requests.splice(0).map(({ path }) => path.split("/").at(-1)).filter((call) => call !== "cluster");

Deno.test("run() sends reads as queries and writes as writes", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main" });
  await db.run("-- the first\nCREATE TABLE t (a INTEGER PRIMARY KEY)");
  assert.equal((await db.run(sql`/* SELECT */ INSERT INTO t VALUES ${[5]}`)).lastInsertRowid, 5);
  assert.deepEqual(calls(node), ["execute", "execute"]);
  const read = await db.run<{ a: number }>("/* INSERT */ select a FROM t WHERE a IN (?)", [5]);
  assert.deepEqual([read.rows, read.changes, read.columns], [[{ a: 5 }], 0, ["a"]]);
  assert.deepEqual(calls(node), ["query"]);
});

Deno.test("run() tries an ambiguous statement as a query first and never writes with asOf", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main" });
  await db.execute("CREATE TABLE t (a)");
  calls(node);
  const insert = "WITH n AS (VALUES (1), (2)) INSERT INTO t SELECT * FROM n";
  assert.equal((await db.run(insert)).changes, 2);
  assert.deepEqual(calls(node), ["query", "execute"]);
  for (const text of [insert, "DELETE FROM t"]) {
    await assert.rejects(db.run(text, [], { asOf: 3 }), (error) => isWalraftError(error, "read_only"));
  }
  assert.deepEqual(calls(node), ["query", "query"]);
});

Deno.test("query() and first() write only a statement that the generator marked", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main" });
  await db.execute("CREATE TABLE t (a INTEGER PRIMARY KEY)");
  const plain = () => sql`WITH n AS (VALUES (NULL)) INSERT INTO t SELECT * FROM n RETURNING a`;
  const marked = Object.assign(plain(), { isWrite: true });
  calls(node);
  assert.deepEqual(await db.first(marked), { a: 1 });
  assert.ok(node.requests.at(-1)!.headers.has("idempotency-key"));
  assert.deepEqual((await db.query(marked, undefined, { rows: "arrays", level: "stale" })).rows, [[2]]);
  const insert = sql`WITH n AS (VALUES (NULL)) INSERT INTO t SELECT * FROM n`;
  assert.equal((await db.run(Object.assign(insert, { isWrite: true }))).changes, 1);
  assert.deepEqual(calls(node), ["execute", "execute", "execute"]);
  const isReadOnly = (error: unknown) => isWalraftError(error, "read_only");
  for (const other of [plain(), sql`${marked}`, JSON.parse(JSON.stringify(marked))]) {
    await assert.rejects(db.first(other), isReadOnly);
  }
  await assert.rejects(db.query(marked, undefined, { asOf: 3 }), isReadOnly);
  assert.deepEqual(calls(node), ["query", "query", "query", "query"]);
});

const MIGRATIONS = [
  "CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT)",
  ["ALTER TABLE note ADD COLUMN city TEXT", "INSERT INTO note (text, city) VALUES ('first', 'Oslo')"],
  "CREATE INDEX note_city ON note (city)",
];

Deno.test("migrate() applies each migration once, in order", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main", level: "stale" });
  assert.equal(await db.migrate(MIGRATIONS.slice(0, 2)), 2);
  assert.equal(await db.migrate(MIGRATIONS), 1);
  calls(node);
  assert.equal(await db.migrate(MIGRATIONS), 0);
  assert.deepEqual(calls(node), ["query"], "nothing is written if no migration is pending");
  assert.equal(await db.migrate(MIGRATIONS.slice(0, 1)), 0, "an older program can run alongside a newer one");
  assert.deepEqual(node.rows("main", "SELECT text, city FROM note"), [{ text: "first", city: "Oslo" }]);
});

Deno.test("migrate() rejects an edited migration before applying later ones", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main" });
  await db.migrate(MIGRATIONS.slice(0, 2));
  const edited = [MIGRATIONS[0] as string, "ALTER TABLE note ADD COLUMN town TEXT", MIGRATIONS[2] as string];
  await assert.rejects(db.migrate(edited), (error) => {
    assert.ok(isWalraftError(error, "invalid_argument"), String(error));
    assert.match(
      error.message,
      /^Cannot migrate main: migration 2 was applied on \d{4}-.* with different SQL/,
    );
    return true;
  });
  assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema WHERE type = 'index'"), []);
});

Deno.test("migrate() accepts sql templates and detects changes to their values", async () => {
  await using node = new SqliteNode();
  const db = connect(node.url, { database: "main" });
  const migrations = (
    city: string,
  ) => [sql`CREATE TABLE city (name)`, [sql`INSERT INTO city VALUES (${city})`]];
  assert.equal(await db.migrate(migrations("Oslo")), 2);
  assert.equal(await db.migrate(["CREATE TABLE city (name)"]), 0);
  assert.equal(await db.migrate(migrations("Oslo")), 0);
  await assert.rejects(db.migrate(migrations("Voss")), /migration 2 was applied/);
  assert.deepEqual(node.rows("main", "SELECT name FROM city"), [{ name: "Oslo" }]);
});

Deno.test("concurrent migrate() calls apply each migration once", async () => {
  await using node = new SqliteNode();
  const serve = node.script;
  const bothAsk = Promise.withResolvers<void>();
  let batches = 0;
  node.script = async (request, self) => {
    if (request.path.endsWith("/batch") && ++batches === 2) bothAsk.resolve();
    if (request.path.endsWith("/batch")) await bothAsk.promise;
    return await serve(request, self);
  };
  const programs = [0, 1].map(() => connect(node.url, { database: "main" }).migrate(MIGRATIONS));
  const [first = 0, second = 0] = await Promise.all(programs);
  assert.equal(first + second, 3);
  assert.deepEqual(node.rows("main", "SELECT text FROM note"), [{ text: "first" }]);
});

Deno.test("migrate() resumes after a crash, even if the last response was lost", async () => {
  await using node = new SqliteNode();
  const serve = node.script;
  node.script = async (request, self) => {
    const response = await serve(request, self);
    return request.path.endsWith("/batch") ? new Response("", { status: 502 }) : response;
  };
  const dying = connect(node.url, { database: "main", attemptsMax: 1 });
  await assert.rejects(dying.migrate(MIGRATIONS), (error) => isWalraftError(error) && error.mayHaveCommitted);
  node.script = serve;
  const broken = [...MIGRATIONS.slice(0, 1), ["CREATE TABLE half (a)", "CREATE TABLE half (a)"]];
  const next = connect(node.url, { database: "main" });
  await assert.rejects(next.migrate(broken), (error) => isWalraftError(error, "sql_error"));
  assert.equal(await next.migrate(MIGRATIONS), 2, "a failed migration leaves no trace");
  assert.deepEqual(node.rows("main", "SELECT name FROM sqlite_schema WHERE name = 'half'"), []);
});
