/** Tests unmodified libSQL client packages against three nodes. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { type Client, createClient as createHttpClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { connect } from "@tursodatabase/serverless";
import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { type Generated, Kysely } from "kysely";
import { assertDefined } from "../../core/base/assert.ts";
import { type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { installPython, run } from "./foreign_programs.ts";

const baseUrl = (node: NodeProcess, database: string): string => `${node.url}/v1/databases/${database}/`;
const codeOf = (code: string) => (error: unknown) => (error as { code?: string }).code === code;

/** Checks the behavior that all `@libsql/client` transports share. */
async function useClient(client: Client): Promise<void> {
  await client.migrate([
    "CREATE TABLE author (id INTEGER PRIMARY KEY, name TEXT UNIQUE)",
    "CREATE TABLE book (author REFERENCES author ON DELETE CASCADE, title VARCHAR(50))",
  ]);
  const inserted = await client.execute({
    sql: "INSERT INTO author (name) VALUES (:name)",
    args: { name: "Ursula" },
  });
  deepStrictEqual([inserted.lastInsertRowid, inserted.rowsAffected], [1n, 1]);
  await client.batch([
    { sql: "INSERT INTO book VALUES (?, ?)", args: [1, "The Dispossessed"] },
    { sql: "INSERT INTO book VALUES (?, ?)", args: [1, "The Lathe of Heaven"] },
  ], "write");
  // When foreign keys are off, rebuilding a table must not delete the rows that reference that table.
  await client.migrate([
    "CREATE TABLE author_new (id INTEGER PRIMARY KEY, name TEXT UNIQUE, born INTEGER)",
    "INSERT INTO author_new SELECT id, name, 1929 FROM author",
    "DROP TABLE author",
    "ALTER TABLE author_new RENAME TO author",
  ]);
  const { rows, columnTypes } = await client.execute(
    "SELECT title, 9007199254740993 - born AS n, x'00ff' AS b FROM book, author",
  );
  deepStrictEqual([rows.length, columnTypes], [2, ["VARCHAR(50)", "", ""]]);
  await rejects(client.execute("INSERT INTO book VALUES (7, 'nobody')"), codeOf("SQLITE_CONSTRAINT"));
  const taken = client.execute("INSERT INTO author (name) SELECT name FROM author");
  await rejects(taken, codeOf("SQLITE_CONSTRAINT_UNIQUE"));
  await rejects(client.execute("SELEC"), codeOf("SQLITE_ERROR"));

  const given = await client.transaction("write");
  await given.execute("DELETE FROM book");
  given.close();
  const kept = await client.transaction("deferred");
  const { n } = assertDefined((await kept.execute("SELECT count(*) AS n FROM book")).rows[0], "row");
  await kept.execute({ sql: "INSERT INTO book VALUES (1, ?)", args: [`${n} before`] });
  await kept.commit();
  deepStrictEqual(
    (await client.execute("SELECT title FROM book WHERE title LIKE '%before'")).rows[0]?.title,
    "2 before",
  );
  await assertNonBlocking(client);
}

/**
 * Runs transactions that read and then write. Such a transaction must not block other clients. It may fail
 * only if another client changed the data that it read.
 */
async function assertNonBlocking(client: Client): Promise<void> {
  const count = "SELECT count(*) AS n FROM book";
  for (
    const [changed, isRejected] of [["author SET born = 1930", false], [
      "book SET author = NULL",
      true,
    ]] as const
  ) {
    const tx = await client.transaction("deferred");
    await tx.execute(isRejected ? "SELECT author FROM book" : count);
    await client.execute(`UPDATE ${changed}`);
    const write = tx.execute("DELETE FROM book WHERE title = 'none'");
    if (isRejected) await rejects(write, codeOf("SQLITE_BUSY_SNAPSHOT"));
    else await write.then(() => tx.commit());
    tx.close();
  }
  const reader = await client.transaction("read");
  const before = (await reader.execute(count)).rows[0]?.n;
  await client.execute("DELETE FROM book");
  strictEqual((await reader.execute(count)).rows[0]?.n, before);
  await reader.commit();
}

async function useDrizzle(url: string): Promise<void> {
  const directory = await Deno.makeTempDir();
  await Deno.mkdir(`${directory}/meta`);
  const entries = [{ idx: 0, version: "6", when: 1, tag: "0000_first", breakpoints: true }];
  await Deno.writeTextFile(
    `${directory}/meta/_journal.json`,
    JSON.stringify({ version: "7", dialect: "sqlite", entries }),
  );
  await Deno.writeTextFile(
    `${directory}/0000_first.sql`,
    "CREATE TABLE city (id INTEGER PRIMARY KEY, name TEXT NOT NULL);",
  );
  const city = sqliteTable("city", { id: integer("id").primaryKey(), name: text("name").notNull() });
  const db = drizzle({ connection: { url } });
  // The second run must be a no-op.
  for (let times = 0; times < 2; times++) await migrate(db, { migrationsFolder: directory });
  deepStrictEqual(await db.insert(city).values({ name: "Oslo" }).returning(), [{ id: 1, name: "Oslo" }]);
  await db.transaction(async (tx) => {
    await tx.update(city).set({ name: "Bergen" }).where(eq(city.id, 1));
    deepStrictEqual(await tx.select().from(city), [{ id: 1, name: "Bergen" }]);
  });
  await Deno.remove(directory, { recursive: true });
}

async function useKysely(url: string): Promise<void> {
  const db = new Kysely<{ city: { id: Generated<number>; name: string } }>({
    dialect: new LibsqlDialect({ url }),
  });
  await db.schema.createTable("city").addColumn("id", "integer", (id) => id.primaryKey()).addColumn(
    "name",
    "text",
  ).execute();
  await db.transaction().execute((tx) => tx.insertInto("city").values({ name: "Oslo" }).execute());
  deepStrictEqual(await db.selectFrom("city").selectAll().execute(), [{ id: 1, name: "Oslo" }]);
  deepStrictEqual((await db.introspection.getTables()).map(({ name }) => name), ["city"]);
  await db.destroy();
}

async function useServerless(url: string): Promise<void> {
  const db = connect({ url });
  await db.exec("CREATE TABLE city (name); INSERT INTO city VALUES ('Oslo')");
  const statement = await db.prepare("SELECT name FROM city WHERE name = ?");
  deepStrictEqual(await statement.all(["Oslo"]), [{ name: "Oslo" }]);
  await db.batch(["INSERT INTO city VALUES ('Bergen')", "INSERT INTO city VALUES ('Voss')"]);
  const names: unknown[] = [];
  for await (const row of (await db.prepare("SELECT name FROM city")).iterate()) {
    names.push((row as { name: string }).name);
  }
  deepStrictEqual(names, ["Oslo", "Bergen", "Voss"]);
  await db.close();
}

/** Sends the same requests as DBeaver's JDBC driver, which posts each transaction's statements to the base URL. */
async function useDBeaverRequests(url: string): Promise<void> {
  const send = async (...statements: unknown[]): Promise<[number, string]> => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify({ statements }) });
    return [response.status, await response.text()];
  };
  const respond = (columns: string, rows: string, written: number): string =>
    `{"results":{"columns":[${columns}]${columns === "" ? "" : ',"types":[null,null]'},"rows":[${rows}],` +
    `"rows_read":0,"rows_written":${written},"query_duration_ms":0}}`;
  const select = respond('"n","b"', '[9007199254740993,{"base64":"AQI="}]', 0);
  deepStrictEqual(await send("SELECT 9007199254740993 AS n, x'0102' AS b"), [200, `[${select}]`]);
  deepStrictEqual(
    await send("CREATE TABLE t (a, b)", { q: "INSERT INTO t VALUES (?, ?)", params: ["x", 1.5] }, {
      q: "SELECT a AS a, :b AS b FROM t WHERE b = 1.5",
      params: { b: { base64: "AQI=" } },
    }),
    [200, `[${respond("", "", 0)},${respond("", "", 1)},${respond('"a","b"', '["x",{"base64":"AQI="}]', 0)}]`],
  );
  deepStrictEqual(await send("DELETE FROM t", "SELEC"), [
    400,
    '{"error":"SQLite error: near \\"SELEC\\": syntax error"}',
  ]);
  match((await send("SELECT count(*), 0 FROM t"))[1], /"rows":\[\[1,0\]\]/);
  match((await send("BEGIN"))[1], /one transaction/);
  match(await (await fetch(`${url}version`)).text(), /^walraft \S+ \w/);
}

/** Tests only the adapter, because Prisma's other packages download binaries during installation. */
async function usePrismaAdapter(url: string): Promise<void> {
  const adapter = await new PrismaLibSql({ url }).connect();
  await adapter.executeScript("CREATE TABLE city (id INTEGER PRIMARY KEY, name TEXT)");
  const statement = (sql: string, args: unknown[] = []) => ({
    sql,
    args,
    argTypes: args.map(() => ({ scalarType: "string", arity: "scalar" } as const)),
  });
  const transaction = await adapter.startTransaction();
  strictEqual(await transaction.executeRaw(statement("INSERT INTO city (name) VALUES (?)", ["Oslo"])), 1);
  await transaction.commit();
  deepStrictEqual((await adapter.queryRaw(statement("SELECT name FROM city"))).rows, [["Oslo"]]);
  await adapter.dispose();
}

Deno.test("libSQL's clients with three nodes", async (test) => {
  await using cluster = await ProcessCluster.start(3);
  const [follower] = await cluster.followers() as [NodeProcess];
  const leader = await cluster.leader();

  for (const [place, node] of [["leader", leader], ["follower", follower]] as const) {
    await test.step(`@libsql/client over HTTP, at the ${place}`, async () => {
      await useClient(createHttpClient({ url: baseUrl(node, `http-${place}`) }));
    });
    await test.step(`@libsql/client over a WebSocket, at the ${place}`, async () => {
      const client = createSocketClient({ url: baseUrl(node, `ws-${place}`).replace("http", "ws") });
      await useClient(client);
      client.close();
    });
  }
  await test.step("drizzle-orm with its migrator", () => useDrizzle(baseUrl(follower, "drizzle")));
  await test.step("@libsql/kysely-libsql", () => useKysely(baseUrl(follower, "kysely")));
  await test.step("@tursodatabase/serverless", () => useServerless(baseUrl(follower, "serverless")));
  await test.step("DBeaver's requests", () => useDBeaverRequests(baseUrl(follower, "dbeaver")));
  await test.step("@prisma/adapter-libsql", () => usePrismaAdapter(baseUrl(follower, "prisma")));

  const python = await installPython("libsql-client==0.3.1", "libsql==0.1.11");
  await test.step({
    name: "libsql and libsql-client for Python, over HTTP and a WebSocket",
    ignore: python === undefined,
    fn: async () => {
      const urls = [baseUrl(leader, "python-http"), baseUrl(follower, "python-ws").replace("http", "ws")];
      for (const url of urls) await run(python!, `${import.meta.dirname}/python_client.py`, url);
    },
  });

  await test.step("a body without a content type is treated as JSON, unless it comes from a web page", async () => {
    const ask = async (headers: Record<string, string>) => {
      const body = new TextEncoder().encode('{"requests":[{"type":"close"}]}');
      return (await fetch(`${baseUrl(follower, "main")}v3/pipeline`, { method: "POST", headers, body }))
        .status;
    };
    deepStrictEqual([await ask({}), await ask({ origin: "http://elsewhere.example" })], [200, 415]);
  });

  await test.step("a URL without a trailing slash gets a helpful error, and the root URL serves the main database", async () => {
    const client = createHttpClient({ url: baseUrl(follower, "main").slice(0, -1) });
    await rejects(client.execute("SELECT 1"), /must end with a slash/);
    await createHttpClient({ url: follower.url }).execute("CREATE TABLE at_the_root (a)");
    strictEqual((await follower.query("SELECT count(*) FROM at_the_root")).status, 200);
  });

  await test.step("killing the leader during a transaction returns an error stating that nothing was committed", async () => {
    const client = createHttpClient({ url: baseUrl(follower, "killed") });
    await client.execute("CREATE TABLE t (a)");
    const transaction = await client.transaction("write");
    await transaction.execute("INSERT INTO t VALUES (1)");
    await leader.kill();
    await rejects(transaction.execute("INSERT INTO t VALUES (2)"), (error) => {
      match(String(error), /nothing was committed; begin again/);
      return true;
    });
    transaction.close();
    const again = await client.batch(["INSERT INTO t VALUES (3)", "SELECT a FROM t"], "write");
    deepStrictEqual(again[1]?.rows.map(({ a }) => a), [3]);
  });
  ok(cluster.running.length === 2);
});
