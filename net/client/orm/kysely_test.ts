import assert from "node:assert/strict";
import { CompiledQuery, type Generated, Kysely, sql } from "kysely";
import { type Migration, Migrator } from "kysely/migration";
import { atFirstCommit, ClientCluster } from "../../../tests/support/client_cluster.ts";
import { answer, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import { connect } from "../client.ts";
import { transactionWithReruns, WalraftDialect } from "./kysely.ts";

type Orm = Kysely<{ t: { id: Generated<number>; v: string | number } }>;

function test(name: string, size: number, body: (orm: Orm, fixture: ClientCluster) => Promise<void>) {
  Deno.test(`Kysely ${name}`, () =>
    ClientCluster.with(
      size,
      "CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)",
      (fixture) => body(new Kysely({ dialect: new WalraftDialect(fixture.db) }), fixture),
    ));
}

const insert = (orm: Orm, v: string | number) => orm.insertInto("t").values({ v }).executeTakeFirstOrThrow();
const values = async (orm: Orm) =>
  (await orm.selectFrom("t").select("v").orderBy("id").execute()).map(({ v }) => v);

test("runs statements, transactions and savepoints", 1, async (orm) => {
  assert.deepEqual({ ...await insert(orm, "a") }, { insertId: 1n, numInsertedOrUpdatedRows: 1n });
  await assert.rejects(
    orm.transaction().execute((trx) => insert(trx, "undone").then(() => insert(trx, "a"))),
    { code: "constraint_failed" },
  );
  await assert.rejects(orm.transaction().setAccessMode("read only").execute((trx) => insert(trx, 1)), {
    code: "read_only",
  });
  const trx = await orm.startTransaction().execute();
  await insert(trx, "b");
  const inner = await trx.savepoint('odd "name').execute();
  await insert(inner, "undone");
  await inner.rollbackToSavepoint('odd "name').execute();
  await inner.releaseSavepoint('odd "name').execute();
  assert.deepEqual(await values(orm), ["a"]);
  await trx.commit().execute();
  assert.deepEqual(await Array.fromAsync(orm.selectFrom("t").select("v").stream()), [{ v: "a" }, { v: "b" }]);
  assert.throws(() => new WalraftDialect({ url: "" } as never), /needs a database/);
});

test("reports settled outcomes, and reruns a callback only on request", 3, async (orm, fixture) => {
  let runs = 0;
  const work = (trx: Orm) => insert(trx, ++runs);
  fixture.onResponse = atFirstCommit();
  await orm.transaction().execute(work);
  fixture.onPipeline = atFirstCommit();
  await assert.rejects(orm.transaction().execute(work), { retry: "safe", mayHaveCommitted: false });
  fixture.onPipeline = atFirstCommit(() => fixture.kill(fixture.cluster.leader!));
  await transactionWithReruns(orm, work);
  assert.deepEqual(await values(orm), [1, 4]);
});

test("runs concurrently with reruns, and hides a conflict", 1, async (orm, { db }) => {
  await db.execute("PRAGMA concurrent_transactions = ON");
  let runs = 0;
  await transactionWithReruns(orm, async (trx) => {
    await insert(trx, `saw ${(await values(trx)).length}`);
    // Under the write lock, this write would wait for the transaction.
    if (++runs === 1) await insert(orm, "outside");
  });
  assert.deepEqual([runs, await values(orm)], [2, ["outside", "saw 1"]]);
});

test("rejects a statement that arrives after the rollback", 1, async (orm, { db }) => {
  const driver = new WalraftDialect(db).createDriver();
  const connection = await driver.acquireConnection();
  await driver.beginTransaction(connection, {});
  await driver.rollbackTransaction(connection);
  const late = connection.executeQuery(CompiledQuery.raw("INSERT INTO t (v) VALUES ('late')"));
  await driver.releaseConnection(connection);
  await assert.rejects(late, /has ended/);
  await orm.connection().execute(async (pinned) => {
    await assert.rejects(transactionWithReruns(pinned, () => Promise.reject(new Error())));
    await insert(pinned, "pinned");
  });
  assert.deepEqual(await values(orm), ["pinned"]);
});

test("does not rerun a callback that awaits a write outside its transaction", 1, async (orm) => {
  let runs = 0;
  await assert.rejects(
    transactionWithReruns(orm, async (trx) => {
      await insert(trx, "undone");
      await insert(orm, ++runs);
    }),
    /use tx instead of db/,
  );
  assert.deepEqual(await values(orm), [1]);
});

test(
  "migrates a new database once and atomically, and rebuilds a referenced table",
  1,
  async (_, { client }) => {
    const db = client.database("new");
    const of = (...statements: string[]): Migration => ({
      async up(orm) {
        for (const statement of statements) await sql.raw(statement).execute(orm);
      },
    });
    const migrations: Record<string, Migration> = {
      a: of("CREATE TABLE p (id INTEGER PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)"),
      b: of("INSERT INTO p VALUES (1), (2)", "INSERT INTO c VALUES (1), (2)"),
      c: of(
        "PRAGMA foreign_keys = OFF",
        "CREATE TABLE q (id INTEGER PRIMARY KEY)",
        "INSERT INTO q SELECT * FROM p",
        "DROP TABLE p",
        "ALTER TABLE q RENAME TO p",
        "PRAGMA foreign_keys = ON",
      ),
      d: of("DELETE FROM p WHERE id = 2"),
    };
    const provider = { getMigrations: () => Promise.resolve(migrations) };
    const migrate = () =>
      new Migrator({ db: new Kysely({ dialect: new WalraftDialect(db) }), provider }).migrateToLatest();
    const runs = await Promise.all([migrate(), migrate()]);
    assert.deepEqual(runs.map(({ error, results }) => error ?? results?.length).sort(), [0, 4]);
    migrations.e = of("DELETE FROM c", "SELECT missing");
    assert.match(String((await migrate()).error), /no such column/);
    assert.deepEqual((await db.query("SELECT p FROM c")).rows, [{ p: 1 }]);
  },
);

function migrateWith(db: Orm, up: (orm: Orm) => Promise<unknown>, disableTransactions = true) {
  const migrations = { a: { up: async (orm: Orm) => void await up(orm) } };
  const provider = { getMigrations: () => Promise.resolve(migrations) };
  return new Migrator({ db, provider, disableTransactions }).migrateToLatest();
}

test("applies a slow migration once without transactions", 1, async (orm, { db, runtime }) => {
  let runs = 0;
  const up = async (pinned: Orm) => {
    await pinned.transaction().execute((trx) => insert(trx, ++runs));
    await runtime.sleep(30_000, NEVER_ABORTED);
  };
  const outcomes = await Promise.all([migrateWith(orm, up), migrateWith(orm, up), migrateWith(orm, up)]);
  assert.deepEqual(outcomes.map(({ error, results }) => error ?? results?.length).sort(), [0, 0, 1]);
  assert.deepEqual(await values(orm), [1]);
  assert.deepEqual(await db.first("SELECT is_locked FROM kysely_migration_lock"), { is_locked: 0 });
});

test("stops a migrator that lost its lock, and takes the lock of a dead one", 1, async (orm, fixture) => {
  const steps = [
    (pinned: Orm) => insert(pinned, "late"),
    (pinned: Orm) => pinned.transaction().execute((trx) => insert(trx, "late")),
  ];
  for (const step of steps) {
    const { error } = await migrateWith(orm, async (pinned) => {
      await fixture.db.execute("UPDATE kysely_migration_lock SET is_locked = 'dead:1'");
      await fixture.runtime.sleep(5_000, NEVER_ABORTED);
      await step(pinned);
    });
    assert.match(String(error), /another migrator took the lock/);
  }
  assert.equal((await migrateWith(orm, (trx) => insert(trx, 1), false)).error, undefined);
  assert.deepEqual(await values(orm), [1]);
});

test("does not block its own long migration by renewing the lock", 1, async (orm, { runtime }) => {
  const up = (trx: Orm) => runtime.sleep(20_000, NEVER_ABORTED).then(() => insert(trx, 1));
  assert.equal((await migrateWith(orm, up, false)).error, undefined);
});

test("logs transaction control, and returns counters only for writes", 1, async (_, { db }) => {
  const logged: string[] = [];
  const orm: Orm = new Kysely({
    dialect: new WalraftDialect(db),
    log: ({ query }) => void logged.push(query.sql),
  });
  const trx = await orm.startTransaction().execute();
  const inner = await trx.savepoint("a").execute();
  await inner.rollbackToSavepoint("a").execute();
  await inner.releaseSavepoint("a").execute();
  await trx.rollback().execute();
  await orm.transaction().execute((trx) => Array.fromAsync(trx.selectFrom("t").selectAll().stream()));
  assert.equal(
    logged.join("; "),
    'begin; savepoint "a"; rollback to "a"; release "a"; rollback; begin; select * from "t"; commit',
  );
  assert.deepEqual(await sql`WITH c AS (SELECT 1 AS n) SELECT n FROM c`.execute(orm), { rows: [{ n: 1 }] });
  const write = sql`WITH c AS (SELECT 1) INSERT INTO t (v) SELECT * FROM c RETURNING v`;
  assert.deepEqual(await write.execute(orm), { rows: [{ v: 1 }], numAffectedRows: 1n, insertId: 1n });
});

test("reads the schema of a missing database without creating it", 1, async (_, { client }) => {
  const db = client.database("new");
  const orm: Orm = new Kysely({ dialect: new WalraftDialect(db) });
  for (
    const text of [
      "SELECT * FROM sqlite_master",
      "PRAGMA table_info(t)",
      "SELECT * FROM pragma_index_list('t')",
    ]
  ) {
    assert.deepEqual((await sql.raw(text).execute(orm)).rows, [], text);
  }
  await assert.rejects(values(orm), { code: "database_not_found" });
  await assert.rejects(db.query("SELECT 1"), { code: "database_not_found" });
  await sql`PRAGMA user_version = 7`.execute(orm);
  assert.deepEqual(await db.first("PRAGMA user_version"), { user_version: 7 });
});

Deno.test("cancelQuery() stops a read, and lets a write finish", async () => {
  await using node = new ScriptedNode();
  const db = connect(node.url, { database: "main", discover: false });
  const connection = await new WalraftDialect(db).createDriver().acquireConnection() as unknown as {
    executeQuery(query: CompiledQuery, options: object): Promise<{ numAffectedRows: bigint }>;
    cancelQuery(): Promise<void>;
  };
  node.script = () => connection.cancelQuery().then(() => answer({ changes: 1 }));
  const run = (text: string) =>
    connection.executeQuery(CompiledQuery.raw(text), { signal: AbortSignal.abort() });
  await assert.rejects(run("SELECT 1"), { code: "cancelled" });
  assert.equal((await run("DELETE FROM t")).numAffectedRows, 1n);
  await assert.doesNotReject(run("WITH n AS (SELECT 1) DELETE FROM t"));
});

test("streams a read, and fetches a write's result or an older node's whole", 1, async (orm, { runtime }) => {
  const rows = [1, 2, 3].map((v) => ({ v }));
  assert.deepEqual(await Array.fromAsync(orm.insertInto("t").values(rows).returning("v").stream()), rows);
  const read = (from: Orm) => Array.fromAsync(from.selectFrom("t").select("v").stream(2));
  for (const mode of ["read only", "read write"] as const) {
    assert.deepEqual(await orm.transaction().setAccessMode(mode).execute(read), rows);
  }
  for (const [route, expected] of [["stream", ["stream"]], ["unknown", ["stream", "query"]]] as const) {
    const routes: unknown[] = [];
    const fetch: typeof runtime.fetch = (url, init) => {
      routes.push(url.split("/").at(-1));
      return runtime.fetch(url.replace("stream", route), init);
    };
    const db = connect("http://127.0.0.1:8001", { database: "main", discover: false, fetch });
    assert.deepEqual(
      [
        await read(new Kysely({ dialect: new WalraftDialect(db) })),
        routes.filter((each) => each !== "livez"),
      ],
      [rows, expected],
    );
  }
});

test("names the application's function in the stack of an error in a transaction", 1, async (orm) => {
  const failing = (target: Orm) => target.selectFrom("t").select(sql`missing`.as("v"));
  const applicationQuery = async (target: Orm) => void await failing(target).execute();
  const applicationStream = async (target: Orm) => void await failing(target).stream().next();
  for (const work of [applicationQuery, applicationStream]) {
    await assert.rejects(orm.transaction().execute(work), { stack: new RegExp(work.name) });
    await assert.rejects(transactionWithReruns(orm, work), { stack: new RegExp(work.name) });
  }
});
