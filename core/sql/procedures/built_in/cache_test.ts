import assert from "node:assert/strict";
import { callText } from "../../../sql_text/call_statement.ts";
import { batchJob, errorOf, SqlDatabase } from "../../../../tests/support/sql_database.ts";

class Cache {
  readonly database: SqlDatabase;

  constructor(database: SqlDatabase) {
    this.database = database;
  }

  static async open(): Promise<Cache> {
    return new Cache(await SqlDatabase.open());
  }

  call(procedure: string, input: unknown): unknown {
    const { rows } = this.database.execute(callText("cache", procedure), [JSON.stringify(input)]);
    return JSON.parse(rows![0]![0] as string);
  }

  get(key: string): unknown {
    return this.call("get", { key });
  }

  /** Returns the subset of `keys` that is cached. */
  having(...keys: string[]): string[] {
    return keys.filter((key) => this.get(key) !== null);
  }
}

Deno.test("a value stays cached until it is deleted, is replaced or expires", async () => {
  const cache = await Cache.open();
  assert.equal(cache.get("a"), null);
  cache.call("set", { key: "a", value: { n: [1, "ü"] } });
  cache.call("set", { key: "b", value: 1, ttl_ms: 1_000 });
  assert.deepEqual([cache.get("a"), cache.get("b")], [{ n: [1, "ü"] }, 1]);
  cache.call("set", { key: "a", value: 2 });
  cache.database.clock.advance(1_000);
  assert.deepEqual([cache.get("a"), cache.get("b")], [2, null]);
  assert.equal(errorOf(() => cache.call("set", { key: "user:*" })).details.field, "key");
  assert.equal(
    errorOf(() => cache.call("set", { key: "a", value: "x".repeat(2 ** 20) })).code,
    "bad_request",
  );
});

Deno.test("a pattern deletes keys by prefix, and deleting the last key drops the table", async () => {
  const cache = await Cache.open();
  const keys = ["user", "user:1", "user:2", "user:ü", "users"];
  for (const key of keys) cache.call("set", { key, value: 1 });
  assert.deepEqual(cache.call("delete", { keys: "user:*" }), { count: 3 });
  assert.deepEqual(cache.having(...keys), ["user", "users"]);
  assert.deepEqual(cache.call("delete", { keys: "user" }), { count: 1 });
  assert.deepEqual(cache.call("delete", { keys: "*" }), { count: 1 });
  await assert.rejects(cache.database.rows("SELECT * FROM sqlite_walraft_cache"), /no such table/);
  assert.equal(errorOf(() => cache.call("delete", { keys: "*:1" })).details.field, "keys");
});

Deno.test("a full cache evicts the least recently used entries first", async () => {
  const cache = await Cache.open();
  const value = "x".repeat(1_000);
  cache.call("limit", { bytes: 3_500 });
  for (const key of ["a", "b", "c"]) {
    cache.call("set", { key, value });
    cache.database.clock.advance(100_000);
  }
  assert.deepEqual(cache.call("touch", { keys: ["a", "none"] }), { count: 1 });
  assert.deepEqual(cache.call("touch", { keys: ["a"] }), { count: 0 });
  cache.call("set", { key: "d", value });
  assert.deepEqual(cache.having("a", "b", "c", "d"), ["a", "c", "d"]);
  cache.call("limit", { bytes: 1_500 });
  assert.deepEqual(cache.having("a", "b", "c", "d"), ["d"]);
  const sizes = await cache.database.rows("SELECT key, size FROM sqlite_walraft_cache ORDER BY key");
  assert.equal(sizes[0]![1], sizes[1]![1], "the first row stores the total size of all entries");
});

Deno.test("expired entries are removed before live ones are evicted", async () => {
  const cache = await Cache.open();
  cache.call("limit", { bytes: 3_500 });
  cache.call("set", { key: "session", value: "ann", ttl_ms: 86_400_000 });
  for (let page = 0; page < 6; page++) {
    cache.call("set", { key: `page:${page}`, value: "x".repeat(1_000), ttl_ms: 1_000 });
    cache.database.clock.advance(1_000);
  }
  const sizes = await cache.database.rows("SELECT key, size FROM sqlite_walraft_cache ORDER BY key");
  assert.deepEqual(sizes, [["", 1_148], ["page:5", 1_072], ["session", 76]]);
});

Deno.test("deleting all keys drops the table although the last entry has been swept away", async () => {
  const cache = await Cache.open();
  cache.call("set", { key: "a", value: 1, ttl_ms: 1_000 });
  cache.database.clock.advance(1_000);
  cache.database.writer.limitSize(1);
  assert.equal(
    errorOf(() => cache.database.execute("CREATE TABLE t AS SELECT zeroblob(99999)")).code,
    "database_full",
  );
  assert.deepEqual(cache.call("delete", { keys: "*" }), { count: 0 });
  assert.deepEqual(await cache.database.rows("SELECT name FROM sqlite_schema WHERE name LIKE '%cache'"), []);
});

Deno.test("a full database finds expired entries behind more than one search's worth of live ones", async () => {
  const { database } = await Cache.open();
  const set = (key: string) => `CALL cache.set('{"key":"${key}","value":1}')`;
  database.execute("CREATE TABLE t (a)");
  for (let first = 0; first < 20_000; first += 1_000) {
    database.run(batchJob(Array.from({ length: 1_000 }, (_, at) => set(`${first + at}`))));
  }
  database.clock.advance(1);
  new Cache(database).call("set", { key: "page", value: "x".repeat(200_000), ttl_ms: 1_000 });
  database.writer.limitSize(4_096 * Number(database.execute("PRAGMA page_count").rows![0]![0]));
  const insert = () => database.execute("INSERT INTO t VALUES (zeroblob(100000))");
  assert.equal(errorOf(insert).code, "database_full");
  database.clock.advance(5_000);
  insert();
});

Deno.test("a key that cannot be stored is a miss", async () => {
  const cache = await Cache.open();
  cache.call("set", { key: "a", value: 1 });
  assert.deepEqual(cache.having("a", "/search?q=lamp*", "x".repeat(501), ""), ["a"]);
});
