import { deepEqual, equal, throws } from "node:assert/strict";
import { codeOf, errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";

const WRITE = "INSERT INTO t VALUES (zeroblob(60000))";

/** Opens a database whose quota is used up by a cache entry that expires after a second. */
async function open(isInline = false): Promise<SqlDatabase> {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t (a)");
  database.execute("CALL cache.set(?)", [
    JSON.stringify({ key: "a", value: "x".repeat(100_000), ttl_ms: 1_000 }),
  ]);
  const value = database.pages.pageCountAt(database.pages.tip) * 4_096;
  database.writer.limitSize(value);
  deepEqual(errorOf(() => database.execute(WRITE)).details.limit, { name: "size_bytes", value });
  await database.reopenWriter(undefined, isInline);
  database.writer.limitSize(value);
  database.clock.advance(2_000);
  return database;
}

Deno.test("expired cache entries give way to a write or a transaction that needs their space", async () => {
  const database = await open();
  deepEqual(database.runBatch([job("SELECT missing")]).pages, []);
  equal(database.execute(WRITE).changes, 1);
  equal(codeOf(() => database.execute(WRITE)), "database_full");
  const other = await open();
  other.writer.beginTransaction({ foreignKeys: true, changes: 7 });
  deepEqual(other.inside("SELECT changes()").rows, [[7]]);
  other.inside(WRITE);
  other.commitTransaction();
  deepEqual(await other.rows("SELECT count(*) FROM t"), [[1]]);
});

Deno.test("an inline session leaves the removal of expired entries to an executor", async () => {
  // The quota rejects the commit, which aborts the session.
  const { results, pages } = (await open(true)).runBatch([job(WRITE), job("SELECT 1")]);
  deepEqual(
    [results.map((each) => each.ok || each.error.code), pages],
    [["engine_failed", "engine_failed"], []],
  );
  const database = await open(true);
  throws(() => database.writer.beginTransaction(), /An executor must/);
  database.writer.limitSize();
  equal(database.inside(WRITE).changes, 1);
});

Deno.test("a removal that fails leaves the client's own error and a usable session", async () => {
  const { pages, clock } = await open();
  const database = await SqlDatabase.open({ pages, clock, limits: { transactionBytesMax: 3 * 4_096 } });
  database.writer.limitSize(4_096);
  equal(codeOf(() => database.execute("INSERT INTO t VALUES (zeroblob(5000))")), "database_full");
  equal(database.execute("INSERT INTO t VALUES (1)").changes, 1);
});
