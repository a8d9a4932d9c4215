import assert from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../tests/support/sql_database.ts";
import type { PageSource } from "./page_source.ts";
import { DEFAULT_SESSION_LIMITS } from "./session_limits.ts";
import { SqlSession } from "./sql_session.ts";
import { TemporarySpace } from "./temporary_file.ts";
import { ViewFiles } from "./view_files.ts";
import { loadEngineModule } from "./wasm/load_engine.ts";

/** Opens a reader on a database with an empty table `t`. */
async function open(): Promise<{ session: SqlSession; source: PageSource }> {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t(a)");
  const { pages, clock, random } = database;
  const source = pages.source();
  const fileSystem = new ViewFiles(source, new TemporarySpace(0));
  fileSystem.moveTo(pages.tip);
  const cancel = { isCancelled: () => false };
  const options = { module: loadEngineModule(), clock, random, cancel, limits: DEFAULT_SESSION_LIMITS };
  return { session: await SqlSession.open({ ...options, fileSystem }, "read_only"), source };
}

Deno.test("SqlSession caches a query, but never a PRAGMA, EXPLAIN or SAVEPOINT statement", async () => {
  const { session } = await open();
  const compile = (sql: string) =>
    session.guard(() => session.policy.inTransaction(() => session.use({ sql }, (compiled) => compiled)));
  const statements = ["SELECT 1", "PRAGMA table_info(t)", "EXPLAIN SELECT 1", "SAVEPOINT one"];
  const first = statements.map(compile);
  assert.deepEqual(statements.filter((sql, at) => compile(sql) === first[at]), ["SELECT 1"]);
  session.close();
});

Deno.test("a failed page read ends the session and its instance, even if the work ignores the error (promise 7)", async () => {
  const { session, source } = await open();
  const { connection } = session;
  const abandon = connection.abandon.bind(connection);
  let abandonCount = 0;
  connection.abandon = () => {
    abandonCount++;
    abandon();
  };
  source.readPage = () => {
    throw new Error("the page is unreadable");
  };
  const read = () => session.use({ sql: "SELECT a FROM t" }, ({ engine }) => engine.step());
  const error = errorOf(() => session.guard(() => assert.throws(read)));
  assert.match(error.message, /the page is unreadable/);
  assert.deepEqual([session.isDead, abandonCount], [true, 1]);
});
