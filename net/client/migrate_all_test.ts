import assert from "node:assert/strict";
import { SqliteNode } from "../../tests/support/sqlite_node.ts";
import { connect } from "./client.ts";
import type { DatabaseMigration } from "./migrate_all.ts";

const CREATE = "CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT)";
const FILL = "INSERT INTO note (id, text) VALUES (1, 'first')";

Deno.test("migrateAll() continues after a failure, reports it and finishes on the next call", async () => {
  await using node = new SqliteNode();
  const client = connect(node.url);
  for (const name of ["customer-1", "customer-2", "customer-3", "other"]) {
    await client.database(name).migrate([CREATE]);
  }
  // This row conflicts with FILL.
  await client.database("customer-2").execute("INSERT INTO note VALUES (1, 'mine')");
  const seen: DatabaseMigration[] = [];
  const onProgress = (result: DatabaseMigration) => void seen.push(result);
  await assert.rejects(client.migrateAll("customer-*", [CREATE, FILL], { onProgress }), (error) => {
    assert.ok(error instanceof AggregateError);
    assert.equal(error.errors.length, 1);
    assert.match(
      error.message,
      /^Cannot migrate 1 of the databases:\n {2}customer-2: .*UNIQUE.*\nFix the cause/s,
    );
    return true;
  });
  assert.deepEqual(
    seen.map(({ database, applied, error }) => [database, applied, error !== undefined]).sort(),
    [["customer-1", 1, false], ["customer-2", 0, true], ["customer-3", 1, false]],
  );
  await client.database("customer-2").execute("DELETE FROM note");
  const results = await client.migrateAll("customer-*", [CREATE, FILL]);
  assert.deepEqual(results.map(({ database, applied }) => [database, applied]).sort(), [
    ["customer-1", 0],
    ["customer-2", 1],
    ["customer-3", 0],
  ]);
  assert.deepEqual(
    node.rows("other", "SELECT count(*) AS n FROM note"),
    [{ n: 0 }],
    "a database that matches no pattern is unchanged",
  );
});

Deno.test("migrateAll() creates named databases but does not recreate matched ones", async () => {
  await using node = new SqliteNode();
  const client = connect(node.url);
  assert.deepEqual(await client.migrateAll(["new"], [CREATE]), [{ database: "new", applied: 1 }]);
  for (const name of ["a.b", "axb", "a.c"]) await client.database(name).migrate([CREATE]);
  const results = await client.migrateAll(["a.*"], [], {
    concurrency: 1,
    onProgress: () => void node.databases.delete("a.c"),
  });
  assert.deepEqual(
    results,
    [{ database: "a.b", applied: 0 }],
    "a.c was dropped during the run, and the dot matches literally",
  );
  assert.ok(!node.databases.has("a.c"));
});

Deno.test("migrateAll() stops early if the cluster is unreachable", async () => {
  await using node = new SqliteNode();
  const client = connect(node.url, { timeoutMs: 200, attemptsMax: 1 });
  const names = Array.from({ length: 500 }, (_, i) => `customer-${i}`);
  await node[Symbol.asyncDispose]();
  await assert.rejects(client.migrateAll(names, [CREATE], { concurrency: 2 }), (error) => {
    assert.ok(error instanceof AggregateError);
    assert.ok(error.errors.length <= 2);
    assert.match(
      error.message,
      /^Cannot migrate \d of the databases, and 49[89] were not tried:\n {2}customer-/,
    );
    return true;
  });
});

Deno.test("migrateAll() includes a database that was created during the run", async () => {
  await using node = new SqliteNode();
  const client = connect(node.url);
  await client.database("hidden").migrate([CREATE]);
  const results = await client.migrateAll(["template", "team-*"], [CREATE, FILL], {
    onPatterns() {
      node.databases.set("team-late", node.databases.get("hidden")!);
      node.databases.delete("hidden");
    },
  });
  assert.deepEqual(results, [{ database: "template", applied: 2 }, { database: "team-late", applied: 1 }]);
});

Deno.test("migrateAll() reports the failed databases even if it cannot list them again", async () => {
  await using node = new SqliteNode();
  const client = connect(node.url);
  await client.database("team-a").migrate([CREATE]);
  const onPatterns = () => client.databases = () => Promise.reject(new Error("unreachable"));
  await assert.rejects(client.migrateAll("team-*", [CREATE, CREATE], { onPatterns }), /team-a: .*exists/);
});
