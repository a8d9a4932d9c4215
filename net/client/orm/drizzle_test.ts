import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { eq, sql, TransactionRollbackError } from "drizzle-orm";
import { NoopCache } from "drizzle-orm/cache/core";
import { alias, blob, integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { atFirstCommit, ClientCluster } from "../../../tests/support/client_cluster.ts";
import { drizzle, type WalraftDatabase } from "./drizzle.ts";
import { migrate } from "./drizzle_migrator.ts";
import { majorVersionOf } from "./drizzle_version.ts";

const t = sqliteTable("t", { id: integer().primaryKey(), rawData: blob({ mode: "buffer" }) });
type Orm = WalraftDatabase<{ t: typeof t }>;

function test(name: string, size: number, body: (orm: Orm, fixture: ClientCluster) => Promise<void>) {
  Deno.test(`Drizzle ${name}`, () =>
    ClientCluster.with(
      size,
      "CREATE TABLE t (id INTEGER PRIMARY KEY, raw_data BLOB)",
      (fixture) => body(drizzle(fixture.db, { schema: { t }, casing: "snake_case" }), fixture),
    ));
}

const ids = async (orm: Orm) => (await orm.select().from(t)).map(({ id }) => id);

test("gives the same results alone and in a batch", 1, async (orm) => {
  const row = { id: 1, rawData: Buffer.of(7) };
  const { changes, lastInsertRowid } = await orm.insert(t).values(row);
  assert.deepEqual([changes, lastInsertRowid, await orm.$count(t)], [1, 1, 1]);
  const queries = [
    orm.select().from(t).leftJoin(alias(t, "u"), sql`false`),
    orm.query.t.findFirst(),
    orm.query.t.findFirst({ where: eq(t.id, 2) }),
    orm.update(t).set(row).returning(),
    orm.all(sql`SELECT id FROM t`),
    orm.get(sql`SELECT id FROM t`),
    orm.get(sql`SELECT id FROM t WHERE false`),
    orm.values(sql`SELECT id FROM t`),
  ] as const;
  const expected = [[{ t: row, u: null }], row, undefined, [row], [{ id: 1 }], { id: 1 }, undefined, [[1]]];
  assert.deepEqual(await Promise.all(queries), expected);
  assert.deepEqual(await orm.batch(queries), expected);
  await assert.rejects(orm.batch([orm.insert(t).values({ id: 2 }), orm.insert(t).values(row)]));
  assert.deepEqual(await ids(orm), [1]);
});

test("isolates concurrent transactions, and nests them", 1, async (orm) => {
  const configs = [{}, { rerun: true }, { rerun: true, behavior: "immediate" }] as const;
  await Promise.all(configs.map((config) =>
    orm.transaction(async (tx) => {
      await tx.insert(t).values({ id: await tx.$count(t) + 1 });
      const nested = tx.transaction((inner) => inner.delete(t).then(() => inner.rollback()));
      await assert.rejects(nested, TransactionRollbackError);
    }, config)
  ));
  await assert.rejects(
    orm.transaction((tx) => tx.delete(t).then(() => tx.rollback())),
    TransactionRollbackError,
  );
  assert.deepEqual(await ids(orm), [1, 2, 3]);
});

test("reports settled outcomes, and reruns a callback only on request", 3, async (orm, fixture) => {
  let runs = 0;
  const work = (tx: Pick<Orm, "insert">) => tx.insert(t).values({ id: ++runs });
  fixture.onResponse = atFirstCommit();
  await orm.transaction(work);
  fixture.onPipeline = atFirstCommit();
  await assert.rejects(orm.transaction(work), { retry: "safe", mayHaveCommitted: false });
  await orm.transaction(async (tx) => {
    await work(tx);
    if (runs === 3) fixture.kill(fixture.cluster.leader!);
    await tx.select().from(t);
  }, { rerun: true });
  assert.deepEqual(await ids(orm), [1, 4]);
});

test("stays concurrent through a nested transaction", 1, async (orm, { db }) => {
  await db.execute("PRAGMA concurrent_transactions = ON");
  let runs = 0;
  await orm.transaction(async (tx) => {
    runs++;
    await tx.transaction((inner) => inner.insert(t).values({}));
    // Under the write lock, this write would wait for the transaction.
    await orm.insert(t).values({});
  }, { rerun: true });
  assert.deepEqual([runs, await ids(orm)], [1, [1, 2]]);
});

test("does not rerun a callback that awaits a write outside its transaction", 1, async (orm) => {
  const work = orm.transaction(async (tx) => {
    await tx.insert(t).values({ id: 9 });
    await orm.insert(t).values({});
  }, { rerun: true });
  await assert.rejects(work, /use tx instead of db/);
  assert.deepEqual(await ids(orm), [1]);
});

test("migrates once and atomically, and keeps child rows in a late rebuild", 1, async (_, { client }) => {
  const migrationsFolder = Deno.makeTempDirSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(migrationsFolder, { recursive: true }));
  Deno.mkdirSync(`${migrationsFolder}/meta`);
  const entries: object[] = [];
  const add = (...statements: string[]) => {
    const tag = `000${entries.length}`;
    entries.push({ tag, when: 1_700_000_000_000 + entries.length });
    Deno.writeTextFileSync(`${migrationsFolder}/${tag}.sql`, statements.join(";--> statement-breakpoint\n"));
    Deno.writeTextFileSync(`${migrationsFolder}/meta/_journal.json`, JSON.stringify({ entries }));
  };
  add("CREATE TABLE p (id INTEGER PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)");
  add("-- A custom migration\nINSERT INTO p VALUES (1); INSERT INTO c VALUES (1);");
  add("-- An empty migration");
  add(
    "PRAGMA foreign_keys=OFF",
    "PRAGMA foreign_keys=ON",
    "CREATE TABLE q (id INTEGER PRIMARY KEY)",
    "INSERT INTO q SELECT * FROM p",
    "DROP TABLE p",
    "ALTER TABLE q RENAME TO p",
  );
  const orm = drizzle(client.database("new"));
  await Promise.all([1, 2].map(() => migrate(orm, { migrationsFolder })));
  add("DELETE FROM c", "SELECT missing");
  await assert.rejects(migrate(orm, { migrationsFolder }), /igration 5.*no such column/);
  assert.deepEqual(await orm.values(sql`SELECT p, (SELECT count(*) FROM __drizzle_migrations) FROM c`), [[
    1,
    4,
  ]]);
  entries.pop();
  add("INSERT INTO p VALUES (2)", "CREATE TABLE seen AS SELECT total_changes()");
  await migrate(orm, { migrationsFolder });
  assert.deepEqual(await orm.values(sql`SELECT * FROM seen`), [[1]]);
});

test("rejects mistaken transaction options", 1, async (orm) => {
  for (
    const config of [
      { reruns: true },
      { rerun: "false" },
      { behavior: "defered" },
      { accessMode: "read only" },
    ]
  ) {
    await assert.rejects(orm.transaction(() => assert.fail(), config as never), { code: "invalid_argument" });
  }
});

test("reads the schema of a missing database", 1, async (_, { client }) => {
  const orm = drizzle(client.database("new"));
  assert.deepEqual(await orm.all(sql`SELECT name FROM sqlite_master`), []);
});

test("exposes the methods of its cache", 1, async (_, { db }) => {
  class CountingCache extends NoopCache {
    #mutations = 0;
    override onMutate(): Promise<void> {
      this.#mutations++;
      return Promise.resolve();
    }
    count(): number {
      return this.#mutations;
    }
  }
  const { $cache } = drizzle(db, { cache: new CountingCache() });
  await $cache.invalidate({ tables: t });
  assert.ok($cache instanceof CountingCache);
  assert.equal($cache.count(), 1);
  assert.ok("invalidate" in $cache && Object.keys($cache).includes("invalidate"));
  const original = Object.getOwnPropertyDescriptor($cache, "invalidate")!;
  const replacement = () => Promise.resolve();
  assert.equal(Object.assign($cache, { invalidate: replacement }).invalidate, replacement);
  await Object.defineProperty($cache, "invalidate", original).invalidate({ tables: t });
  assert.equal($cache.count(), 2);
});

test("rejects a migration that would be skipped, but not an edited one", 1, async (orm) => {
  const migrationsFolder = Deno.makeTempDirSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(migrationsFolder, { recursive: true }));
  Deno.mkdirSync(`${migrationsFolder}/meta`);
  const apply = (journal: Record<string, number>, comment = "") => {
    const entries = Object.entries(journal).map(([tag, when]) => ({ tag, when }));
    for (const { tag } of entries) {
      Deno.writeTextFileSync(`${migrationsFolder}/${tag}.sql`, `CREATE TABLE ${tag} (x) ${comment}`);
    }
    Deno.writeTextFileSync(`${migrationsFolder}/meta/_journal.json`, JSON.stringify({ entries }));
    return migrate(orm, { migrationsFolder });
  };
  await apply({ first: 200 });
  await apply({ first: 200 }, "-- edited");
  const error = await apply({ first: 200, older: 100, tied: 200, newer: 300 }).catch((error) => error);
  assert.equal(error?.code, "invalid_argument");
  assert.match(error.message, /apply older.* to 201\..*\n.*apply tied.* to 202\./);
  await assert.rejects(orm.all(sql`SELECT * FROM newer`));
  await orm.run(sql.raw(/INSERT .*$/.exec(error.message)![0]));
  await apply({ first: 200, older: 201, tied: 200, newer: 300 });
  await assert.rejects(orm.all(sql`SELECT * FROM tied`));
  assert.deepEqual(await orm.all(sql`SELECT * FROM older`), []);
});

Deno.test("Drizzle's early 1.0 prereleases and later major versions are unsupported", () => {
  const versions = [
    "0.45.4",
    "1.0.0-beta.22",
    "1.0.0-rc.5",
    "1.0.0-rc.6",
    "1.0.0-rc.10",
    "1.0.0",
    "1.2.0",
    "2.0.0",
  ];
  assert.deepEqual(versions.map(majorVersionOf), [0, undefined, undefined, 1, 1, 1, 1, undefined]);
});
