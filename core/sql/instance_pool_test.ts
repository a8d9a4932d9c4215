import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { codeOf, errorOf, job, queryJson, SqlDatabase } from "../../tests/support/sql_database.ts";
import { encodePages } from "../pages/entry_body.ts";
import type { AddedFunctions } from "./engine.ts";
import {
  INSTANCE_BYTES,
  InstancePool,
  type PooledInstance,
  SWAPPED_HEAP_BYTES_MAX,
} from "./instance_pool.ts";
import type { SqlParameters } from "./values.ts";
import { Layout } from "./wasm/memory_image.ts";
import { STACK_BYTES } from "./wasm/own_stack.ts";
import type { SqliteWasmRuntime } from "./wasm/sqlite_wasm_runtime.ts";

const MIB = 1024 * 1024;
/** Selecting from `v5` overflows the stack in SQLite's compiler. */
const TRAP_VIEWS = Array.from(
  { length: 6 },
  (_, level) =>
    `CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${level === 0 ? "t" : `v${level - 1}`}`,
);

/** A pool that lets a test look into its instances. */
class WatchedPool extends InstancePool {
  readonly built = new Set<PooledInstance>();
  last!: SqliteWasmRuntime;

  override acquire<T extends PooledInstance>(heapBytesMax: number, create: () => T): T {
    const instance = super.acquire(heapBytesMax, create);
    this.built.add(instance);
    this.last = instance as PooledInstance as SqliteWasmRuntime;
    return instance;
  }

  holds(text: string): boolean {
    return Buffer.from(this.last.memory.bytes.buffer).includes(text);
  }
}

async function withTable(options: Parameters<typeof SqlDatabase.open>[0]): Promise<SqlDatabase> {
  const database = await SqlDatabase.open(options);
  database.execute("CREATE TABLE t(a)");
  return database;
}

function inTransaction(database: SqlDatabase, sql: string, parameters: SqlParameters = []): void {
  database.writer.runInTransaction({ ...job(sql), statement: { sql, parameters } });
}

Deno.test("a trap in a shared instance ends only its own session, even next to an open transaction (promise 7)", async () => {
  const pool = new WatchedPool(1);
  const [culprit, neighbor] = [await withTable({ pool }), await withTable({ pool })];
  culprit.batch(TRAP_VIEWS);
  const reader = await neighbor.openReader();
  neighbor.writer.beginTransaction();
  inTransaction(neighbor, "INSERT INTO t VALUES (1)");
  // The new writer takes the instance that the open transaction was using.
  const instance = pool.last;
  await culprit.reopenWriter();
  assert.ok(pool.last === instance);

  const batch = culprit.runBatch([job("INSERT INTO t VALUES (7)"), job("INSERT INTO t SELECT * FROM v5")]);
  assert.deepEqual([batch.diedAt, batch.pages, pool.instanceCount], [1, [], 0]);

  inTransaction(neighbor, "INSERT INTO t VALUES (2)");
  neighbor.commitTransaction();
  assert.deepEqual(queryJson(reader, "SELECT a FROM t", [], neighbor.pages.tip).rows, [[1], [2]]);
  assert.deepEqual([culprit.writer.isDead, neighbor.writer.isDead], [true, false]);
  assert.ok(pool.last !== instance);
});

Deno.test("no byte of a database remains in an instance that another database uses", async () => {
  const secret = "the neighbor's secret";
  const pool = new WatchedPool(1);
  const other = await withTable({ pool });
  const owner = await withTable({ pool });
  const uses = [
    () => owner.execute("INSERT INTO t VALUES (?)", [secret.repeat(3_000)]),
    () => owner.execute("SELECT json_object('a', ?1), printf('%s', ?1)", [secret]),
    () => {
      // This stands for a deeply recursive call that keeps user data in its frames.
      owner.execute("SELECT 1");
      const stackEnd = Layout.heap + STACK_BYTES;
      for (let depth = 1_000; depth < MIB; depth += 12_000) {
        pool.last.memory.bytes.set(Buffer.from(secret), stackEnd - depth);
      }
    },
    () => {
      owner.execute("SELECT ?", [secret]);
      owner.close();
    },
  ];
  for (const use of uses) {
    use();
    assert.equal(pool.holds(secret), true);
    other.execute("INSERT INTO t VALUES (1)");
    assert.equal(pool.holds(secret), false, String(use));
  }
  assert.equal(pool.built.size, 1);
});

Deno.test("a stray write to SQLite's constants or variables does not reach the next session", async () => {
  const pool = new WatchedPool(1);
  const [neighbor, culprit] = [await withTable({ pool }), await withTable({ pool })];
  culprit.execute("SELECT 1");
  pool.last.memory.bytes.fill(0xff, 0, Layout.heapEnd);
  neighbor.execute("INSERT INTO t VALUES (upper('a'))");
  assert.deepEqual(await neighbor.rows("SELECT a FROM t"), [["A"]]);
  assert.equal(pool.built.size, 1);
});

Deno.test("a session's random numbers depend only on its own seed", async () => {
  const draw = (database: SqlDatabase): unknown => [
    database.execute("SELECT random(), hex(randomblob(8))").rows,
    // After the largest rowid, SQLite picks rowids at random.
    database.execute("INSERT INTO t VALUES (0) RETURNING rowid").rows,
  ];
  const open = async (seed: number, pool?: InstancePool): Promise<SqlDatabase> => {
    const database = await withTable({ seed, pool });
    database.execute("INSERT INTO t(rowid) VALUES (9223372036854775807)");
    return database;
  };
  const pool = new InstancePool(1);
  const shared = [await open(1, pool), await open(2, pool)];
  const separate = [await open(1), await open(2)];
  for (let round = 0; round < 3; round++) {
    const drawn = shared.map(draw);
    assert.deepEqual(drawn, separate.map(draw));
    assert.notDeepEqual(drawn[0], drawn[1]);
  }
});

Deno.test("the clock, functions and temporary files belong to the calling session", async () => {
  const pool = new InstancePool(1);
  const open = (name: string, temporaryBytesMax: number): Promise<SqlDatabase> => {
    const functions: AddedFunctions = new Map([["walraft_name", {
      isDeterministic: true,
      place: "executor",
      run: () => name,
    }]]);
    return withTable({ pool, functions, limits: { temporaryBytesMax, cacheKib: 100 } });
  };
  const [first, second] = [await open("first", 0), await open("second", 64 * MIB)];
  second.clock.advance(5_000);
  const facts = (database: SqlDatabase): unknown =>
    database.execute("SELECT walraft_name(), unixepoch()").rows;
  const start = Math.floor(first.clock.wallMs() / 1000);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual([first, second].map(facts), [[["first", start]], [["second", start + 5]]]);
  }
  const sort = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
    INSERT INTO t SELECT printf('%1000d', i) AS a FROM n ORDER BY a DESC`;
  assert.equal(errorOf(() => first.execute(sort)).details.limit?.name, "temporary_bytes");
  assert.equal(second.execute(sort).changes, 3_000);
});

Deno.test("a session that fills its heap takes the instance with it, and neighbors keep their whole limit", async () => {
  const pool = new WatchedPool(1);
  const limits = { heapBytesMax: 24 * MIB };
  const [greedy, neighbor] = [await withTable({ pool, limits }), await withTable({ pool, limits })];
  const allocate = "SELECT length(randomblob(?))";
  const small = greedy.writer.memoryBytes;
  assert.ok(small < INSTANCE_BYTES / 2, `${small} bytes`);
  assert.equal(errorOf(() => greedy.execute(allocate, [30 * MIB])).details.limit?.name, "engine_heap_bytes");
  // The value stays in the transaction's page cache.
  greedy.writer.beginTransaction();
  inTransaction(greedy, "INSERT INTO t VALUES (randomblob(?))", [7 * MIB]);
  assert.ok(greedy.writer.memoryBytes > 14 * MIB);
  const bloated = pool.last;

  neighbor.execute("SELECT 1");
  assert.ok(pool.last !== bloated);
  assert.ok(pool.last.heapBytes < SWAPPED_HEAP_BYTES_MAX && neighbor.writer.memoryBytes < 2 * small);
  assert.deepEqual(neighbor.execute(allocate, [20 * MIB]).rows, [[20 * MIB]]);
  greedy.commitTransaction();
  neighbor.close();
  assert.equal(pool.instanceCount, 0);
});

Deno.test("a session keeps its own heap limit in a pool of sessions with other limits", async () => {
  const pool = new InstancePool(1);
  const [large, small] = [
    await withTable({ pool }),
    await withTable({ pool, limits: { heapBytesMax: 4 * MIB } }),
  ];
  const allocate = `SELECT length(randomblob(${8 * MIB}))`;
  assert.equal(errorOf(() => small.execute(allocate)).details.limit?.name, "engine_heap_bytes");
  assert.deepEqual(large.execute(allocate).rows, [[8 * MIB]]);
});

Deno.test("a session is not swapped out while SQLite is calling back into it", async () => {
  const pool = new InstancePool(1);
  const inner = await withTable({ pool });
  const run = (): number => inner.execute("INSERT INTO t VALUES (1)").changes as number;
  const outer = await withTable({
    pool,
    functions: new Map([["walraft_id", { isDeterministic: false, place: "executor", run }]]),
  });
  outer.execute("INSERT INTO t VALUES (walraft_id()), (walraft_id())");
  assert.deepEqual(await outer.rows("SELECT count(*) FROM t"), [[2]]);
  assert.deepEqual(await inner.rows("SELECT count(*) FROM t"), [[2]]);
});

Deno.test("sessions that fit in the pool never swap, and busy sessions displace idle ones", async () => {
  const pool = new WatchedPool(4);
  const all: SqlDatabase[] = [];
  const swapsOf = (databases: SqlDatabase[]): number => {
    const before = pool.swapCount;
    for (let round = 0; round < 200; round++) for (const each of databases) each.execute("SELECT 1");
    return pool.swapCount - before;
  };
  while (all.length < 4) all.push(await withTable({ pool }));
  assert.equal(swapsOf(all), 0);
  while (all.length < 40) all.push(await withTable({ pool }));
  const busy = all.slice(10, 13);
  assert.ok(swapsOf(busy) > 0);
  assert.deepEqual([swapsOf(busy), pool.built.size], [0, 4]);
});

Deno.test("a pool with a lowered limit gives up instances, even one with an open transaction", async () => {
  const pool = new InstancePool(3);
  const databases = [await withTable({ pool }), await withTable({ pool }), await withTable({ pool })];
  for (const database of databases) {
    database.writer.beginTransaction();
    inTransaction(database, "INSERT INTO t VALUES (1)");
  }
  pool.limit(1);
  for (const database of databases) {
    inTransaction(database, "INSERT INTO t VALUES (2)");
    assert.equal(database.writer.commitTransaction(99, {}).pages.length, 1);
  }
  assert.equal(pool.instanceCount, 1);
});

Deno.test("a closed session frees its image and its WAL, and cannot be used", async () => {
  const pool = new WatchedPool(1);
  const database = await withTable({ pool });
  const { writer } = database;
  const { pages, pageCount } = writer.runBatch([job("INSERT INTO t VALUES (1)")], 99);
  const images: Uint8Array[] = [];
  const save = pool.last.save.bind(pool.last);
  pool.last.save = (reused) => images[images.push(save(reused)) - 1]!;
  await withTable({ pool });
  assert.ok(images[0]!.length > 0);
  writer.close();
  assert.deepEqual([images[0]!.length, pages.map(({ bytes }) => bytes.length)], [0, [0]]);
  const options = { databaseId: 1, pageSize: 4096, pageCount, entryBytesMax: MIB, wallMs: 0 };
  assert.throws(() => encodePages(pages, options), /has 0 bytes/);
  assert.throws(() => writer.runBatch([], 100), /closed/);
});

Deno.test("a writer keeps its WAL within its share", async () => {
  const database = await withTable({});
  const insert = (): void => {
    for (let row = 0; row < 200; row++) database.execute("INSERT INTO t VALUES (?)", [row]);
  };
  const empty = database.writer.memoryBytes;
  insert();
  assert.ok(database.writer.memoryBytes > empty + MIB / 2);
  database.writer.limitWal(28 * 1024);
  insert();
  assert.ok(database.writer.memoryBytes < empty + 64 * 1024);
  assert.deepEqual(await database.rows("SELECT count(*) FROM t"), [[400]]);
});

/** Table layouts that store the same rows in different ways, with equal schema cookies where possible. */
const LAYOUTS = [
  "CREATE TABLE rows(key INTEGER PRIMARY KEY, value)",
  "CREATE TABLE rows(value, key PRIMARY KEY) WITHOUT ROWID",
  "CREATE TABLE rows(padding DEFAULT (randomblob(300)), key UNIQUE, value)",
  "CREATE VIRTUAL TABLE rows USING fts5(key, value)",
];

/** One database of the model test, with the rows that it must contain. */
class Tenant {
  committed = new Map<number, string>();
  /** The rows as the open transaction sees them. */
  pending: Map<number, string> | undefined;

  constructor(readonly database: SqlDatabase, readonly name: string, readonly canTrap: boolean) {}

  async step(random: SeededRandom): Promise<string> {
    const { database, pending } = this;
    const choice = random.integer(0, 99);
    if (choice < 30) return await this.check();
    if (choice < 70) return this.#write(random);
    if (choice < 76 && this.canTrap) {
      const sql = "SELECT * FROM v5";
      if (random.chance(0.5)) await assert.rejects(database.rows(sql), { code: "sql_error" });
      else {
        const run = () => pending === undefined ? database.execute(sql) : inTransaction(database, sql);
        assert.equal(codeOf(run), "sql_error");
        await this.#reopen();
      }
      return "trap";
    }
    if (choice < 71) {
      assert.deepEqual(await database.rows("SELECT length(randomblob(?))", [MIB]), [[MIB]]);
      return "growth";
    }
    if (choice < 78) return await this.#reopen();
    if (pending === undefined) {
      database.writer.beginTransaction();
      this.pending = new Map(this.committed);
      return "begin";
    }
    this.pending = undefined;
    if (choice < 85) {
      database.writer.rollBackTransaction();
      return "rollback";
    }
    database.commitTransaction();
    this.committed = pending;
    return "commit";
  }

  #write(random: SeededRandom): string {
    const { database, pending } = this;
    const rows = pending ?? this.committed;
    const key = random.integer(1, 12);
    const value = `${this.name} ${"x".repeat(random.integer(0, 3_000))}`;
    const sql = rows.has(key)
      ? "UPDATE rows SET value = ?2 WHERE key = ?1"
      : "INSERT INTO rows(key, value) VALUES (?1, ?2)";
    if (pending === undefined) database.execute(sql, [key, value]);
    else inTransaction(database, sql, [key, value]);
    rows.set(key, value);
    return "write";
  }

  async #reopen(): Promise<string> {
    this.pending = undefined;
    this.database.writer.close();
    await this.database.reopenWriter();
    return "reopen";
  }

  async check(): Promise<string> {
    const expected = [...this.committed].sort(([a], [b]) => a - b);
    assert.deepEqual(await this.database.rows("SELECT key, value FROM rows ORDER BY key"), expected);
    return "read";
  }
}

for (const seed of [1, 2]) {
  Deno.test(`databases in a pool match a model through traps, growth and transactions (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const pool = new InstancePool(seed);
    const tenants: Tenant[] = [];
    for (let id = 0; id < 24; id++) {
      const database = await withTable({ pool, seed: id });
      database.execute(LAYOUTS[id % LAYOUTS.length]!);
      const canTrap = id % 5 === seed;
      if (canTrap) database.batch(TRAP_VIEWS);
      tenants.push(new Tenant(database, `tenant-${id}.`, canTrap));
    }
    const seen = new Set<string>();
    for (let step = 0; step < 1_000; step++) {
      seen.add(await tenants[random.integer(0, tenants.length - 1)]!.step(random));
    }
    assert.equal(seen.size, 8, [...seen].join());
    assert.ok(pool.swapCount > 500, `${pool.swapCount} swaps`);
    for (const tenant of tenants) {
      await tenant.check();
      assert.deepEqual(await tenant.database.rows("PRAGMA integrity_check"), [["ok"]]);
      // The file includes free pages and the unused space within pages.
      const { pages } = tenant.database;
      const names = Buffer.from(pages.toFile(pages.tip)).toString("latin1").match(/tenant-\d+\./g) ?? [];
      assert.deepEqual(names.filter((name) => name !== tenant.name), []);
    }
  });
}

Deno.test("a deletion whose row IDs outgrow the heap suggests key ranges, which succeed", async () => {
  const db = await withTable({ limits: { heapBytesMax: 2 * MIB, cacheKib: 64 } });
  db.execute("CREATE TABLE p (id INTEGER PRIMARY KEY)");
  db.execute("CREATE TABLE c (id REFERENCES p)");
  db.execute("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3e5) INSERT INTO p SELECT i FROM n");
  db.execute("UPDATE p SET id = id WHERE id > (SELECT count(*) FROM c)");
  assert.match(errorOf(() => db.execute("DELETE FROM p")).message, /WHERE rowid BETWEEN/);
  assert.match(errorOf(() => db.execute("DROP TABLE p")).message, /WHERE rowid BETWEEN/);
  db.execute("DELETE FROM p WHERE rowid BETWEEN 1 AND 30000");
  assert.doesNotMatch(errorOf(() => db.execute("SELECT randomblob(9e6)")).message, /rowid/);
});

Deno.test("a session that frees its page cache when it is swapped out keeps its transaction and its authorizer", async () => {
  const pool = new WatchedPool(1);
  const [large, neighbor] = [await withTable({ pool }), await withTable({ pool })];
  large.execute("INSERT INTO t VALUES (length(randomblob(600000)))");
  large.inside("INSERT INTO t VALUES (1)");
  assert.ok(pool.last.heapBytes > SWAPPED_HEAP_BYTES_MAX / 2 && pool.last.isReusable);
  neighbor.execute("INSERT INTO t VALUES (1)");
  assert.equal(pool.built.size, 1);
  assert.equal(codeOf(() => large.inside("PRAGMA journal_mode = DELETE")), "statement_refused");
  assert.deepEqual(large.inside("SELECT count(*) FROM t").rows, [[2]]);
});

Deno.test("a trap while a session is swapped out ends only that session", async () => {
  const pool = new WatchedPool(1);
  const [large, neighbor] = [await withTable({ pool }), await withTable({ pool })];
  const reader = await large.openReader();
  const read = () => queryJson(reader, "SELECT length(randomblob(600000))", [], large.pages.tip);
  read();
  const broken = pool.last;
  assert.ok(broken.heapBytes > SWAPPED_HEAP_BYTES_MAX / 2 && broken.isReusable);
  broken.memory.bytes.fill(0x7f, Layout.variables, Layout.heapEnd);
  neighbor.execute("INSERT INTO t VALUES (1)");
  assert.ok(pool.last !== broken);
  assert.deepEqual([codeOf(read), reader.isDead], ["engine_failed", true]);
  assert.deepEqual((await neighbor.query("SELECT a FROM t")).rows, [[1]]);
});

Deno.test("a session with a write transaction keeps its instance while another can leave", async () => {
  const pool = new WatchedPool(2);
  const [busy, first, second] = [
    await withTable({ pool }),
    await withTable({ pool }),
    await withTable({ pool }),
  ];
  busy.inside("INSERT INTO t VALUES (1)");
  for (let count = 0; count < 100; count++) {
    for (const each of [first, second]) each.execute("INSERT INTO t VALUES (1)");
    const { swapCount } = pool;
    busy.inside("SELECT 1");
    assert.equal(pool.swapCount, swapCount);
  }
});
