/** Tests a node whose requests are spread over many small databases. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NO_INLINE_WORK, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { SOURCES_WITH_FILES_MAX } from "../../core/executor/process/executor_core.ts";
import { TURN_MS_MAX } from "../../core/executor/inline/turn_budget.ts";
import { INSTANCE_BYTES, type InstancePool } from "../../core/sql/instance_pool.ts";
import { ReaderSession } from "../../core/sql/reader_session.ts";
import { WriterSession } from "../../core/sql/writer/writer_session.ts";

const MIB = 1024 * 1024;
const ADD = "UPDATE t SET n = n + 1 WHERE id = 1";
const GET = "SELECT name, n FROM t WHERE id = 1";
/** The function keeps these two statements off the main thread. */
const ADD_IN_EXECUTOR = "UPDATE t SET n = n + length('x') WHERE id = 1";
const GET_IN_EXECUTOR = "SELECT lower(trim(name)), n FROM t WHERE id = 1";

/** One node with databases that each hold their own name and a counter. */
class Tenants {
  /** The expected value of every counter. */
  #count = 0;

  constructor(readonly cluster: NodeCluster, readonly names: readonly string[]) {}

  static async start(count: number, tuning: NodeTuning = {}): Promise<Tenants> {
    const cluster = await NodeCluster.start(1, tuning);
    const tenants = new Tenants(cluster, Array.from({ length: count }, (_, i) => `tenant-${i}`));
    await tenants.each((database) =>
      cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, name, n)", { database })
    );
    await tenants.each((database) =>
      cluster.write(1, `INSERT INTO t VALUES (1, '${database}', 0)`, { database })
    );
    return tenants;
  }

  each<T>(run: (database: string) => Promise<T>): Promise<T[]> {
    return this.cluster.finish(Promise.all(this.names.map(run)));
  }

  /** Increments every counter concurrently. */
  async add(sql = ADD): Promise<void> {
    this.#count++;
    await this.each((database) => this.cluster.write(1, sql, { database }));
  }

  async check(sql = GET): Promise<void> {
    for (const database of this.names) {
      deepStrictEqual(await this.cluster.rows(1, sql, { database }), [[database, this.#count]]);
    }
  }

  /** Increments and checks every counter, and returns how many of the writes and reads ran inline. */
  async round(): Promise<number[]> {
    const counts = () =>
      ["writes", "reads"].map((kind) => metric(this.cluster.node(1), `short_${kind}_total`));
    const before = counts();
    await this.add();
    await this.check();
    return counts().map((count, i) => count - before[i]!);
  }

  async warm(): Promise<void> {
    for (let i = 0; i < 3; i++) await this.round();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.close();
  }
}

Deno.test("short reads and writes run inline in every one of many databases", async () => {
  await using tenants = await Tenants.start(70);
  await tenants.warm();
  deepStrictEqual(await tenants.round(), [70, 70]);
});

Deno.test("the sessions of each thread stay within their memory, and closed ones reopen unnoticed", async () => {
  const sessions = new Map<InstancePool, (ReaderSession | WriterSession)[]>();
  const restore = [ReaderSession, WriterSession].map((type) => {
    const open = type.open as (options: { pool: InstancePool }) => Promise<ReaderSession | WriterSession>;
    const recording: typeof open = async (options) => {
      const session = await open(options);
      sessions.getOrInsert(options.pool, []).push(session);
      return session;
    };
    Object.assign(type, { open: recording });
    return () => Object.assign(type, { open });
  });
  try {
    await using tenants = await Tenants.start(30, { sessionBytesMax: 3 * MIB });
    const { cluster } = tenants;
    for (let i = 0; i < 4; i++) {
      const inline = await tenants.round();
      // No writer is closed before its batch, which would send it to an executor.
      ok(i < 3 || (inline[0] === 30 && inline[1]! > 0), `${inline} ran inline`);
      await tenants.add(ADD_IN_EXECUTOR);
      for (const [pool, all] of sessions) {
        const bytes = all.reduce((sum, session) => sum + (session.isDead ? 0 : session.memoryBytes), 0);
        ok(bytes + pool.instanceCount * INSTANCE_BYTES <= 3 * MIB, `sessions take ${bytes} bytes`);
      }
    }
    const begin = { access: "write", timeoutMs: 10_000 } as const;
    await cluster.finish(cluster.write(1, "CREATE TABLE t (v)"));
    await tenants.add(ADD_IN_EXECUTOR);
    const transaction = await cluster.finish(cluster.node(1).beginTransaction("main", begin));
    const format = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
    await cluster.finish(transaction.run({ sql: "INSERT INTO t VALUES (1)", parameters: [] }, format));
    await tenants.add(ADD_IN_EXECUTOR);
    await cluster.finish(transaction.commit(10_000));
    deepStrictEqual(await cluster.rows(1, "SELECT v FROM t"), [[1]]);
    await tenants.check();
  } finally {
    for (const undo of restore) undo();
  }
});

Deno.test("a statement that crashes SQLite causes no error in other databases (promise 7)", async () => {
  // This limit allows only one shared instance per thread.
  await using tenants = await Tenants.start(12, { sessionBytesMax: 7 * MIB });
  const { cluster } = tenants;
  await cluster.execute("CREATE TABLE t (a)", "deep");
  const statements = Array.from({ length: 6 }, (_, level) => {
    const from = level === 0 ? "t" : `v${level - 1}`;
    return { sql: `CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${from}`, parameters: [] };
  });
  await cluster.finish(cluster.write(1, "", { database: "deep", kind: "batch", statements }));
  await cluster.execute("CREATE TABLE t (v)");
  const begin = { access: "write", timeoutMs: 10_000 } as const;
  const transaction = await cluster.finish(cluster.node(1).beginTransaction("main", begin));
  const format = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
  await cluster.finish(transaction.run({ sql: "INSERT INTO t VALUES (1)", parameters: [] }, format));
  const crashed = { code: "sql_error", message: /nested too deeply/ };
  for (let i = 0; i < 2; i++) {
    await Promise.all([
      rejects(cluster.execute("INSERT INTO t SELECT a FROM v5", "deep"), crashed),
      tenants.add(ADD_IN_EXECUTOR),
    ]);
    await Promise.all([
      rejects(cluster.rows(1, "SELECT a FROM v5", { database: "deep" }), crashed),
      tenants.check(GET_IN_EXECUTOR),
    ]);
  }
  await cluster.finish(transaction.commit(10_000));
  deepStrictEqual(await cluster.rows(1, "SELECT v FROM t"), [[1]]);
});

Deno.test("when a write crashes SQLite, the other writes of its batch succeed exactly once (promise 7)", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  // The depth check does not detect nesting through views, so reading the last view overflows the stack.
  for (let level = 0; level < 20; level++) {
    const from = level === 0 ? "(SELECT 1 AS a)" : `v${level - 1}`;
    await cluster.execute(`CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${from}`);
  }
  // The first write holds the lock, so the other three share the next batch.
  await cluster.finish(Promise.all([
    cluster.write(1, "INSERT INTO t VALUES (1)"),
    cluster.write(1, "INSERT INTO t VALUES (2)"),
    rejects(cluster.write(1, "SELECT a FROM v19"), { code: "sql_error" }),
    cluster.write(1, "INSERT INTO t VALUES (3)"),
  ]));
  deepStrictEqual(await cluster.rows(1, "SELECT a FROM t ORDER BY a"), [[1], [2], [3]]);
  await cluster.close();
});

Deno.test("when an executor dies in a group of writes, only the deadly write fails and the others run once", async () => {
  await using tenants = await Tenants.start(12, { inline: NO_INLINE_WORK });
  const { cluster } = tenants;
  const sql = "UPDATE t SET n = n + length(?) WHERE id = 1";
  const write = (database: string, text: string) =>
    cluster.write(1, sql, { database, statements: [{ sql, parameters: [text] }] });
  for (let i = 0; i < 2; i++) {
    await cluster.advance(1_000);
    await tenants.each((database) => write(database, ""));
  }
  cluster.isDeadly = ({ parameters }) => (parameters as unknown[])[0] === "deadly";
  const outcomes = await tenants.each((database) =>
    write(database, database === "tenant-7" ? "deadly" : "x").then(() => "ok", ({ code }) => code)
  );
  deepStrictEqual(outcomes, tenants.names.map((name) => name === "tenant-7" ? "engine_failed" : "ok"));
  for (const database of tenants.names) {
    deepStrictEqual(await cluster.rows(1, GET, { database }), [[database, database === "tenant-7" ? 0 : 1]]);
  }
});

Deno.test("the number of open database files is limited on the main thread and in executors", async () => {
  await using tenants = await Tenants.start(90);
  const { cluster } = tenants;
  for (const database of tenants.names) await cluster.checkpoint(1, database);
  const { disk } = cluster.member(1);
  const openFile = disk.openFile.bind(disk);
  const open = new Set<object>();
  disk.openFile = (path, mode) => {
    const file = openFile(path, mode);
    if (path.startsWith("db/")) open.add(file);
    return { ...file, close: () => (open.delete(file), file.close()) };
  };
  for (let i = 0; i < 3; i++) await tenants.check();
  const { mainThread, executor } = SOURCES_WITH_FILES_MAX;
  ok(open.size > 0 && open.size <= 2 * (mainThread + executor), `${open.size} files are open`);
  await tenants.check(GET_IN_EXECUTOR);
  ok(open.size <= 2 * (mainThread + executor), `${open.size} files are open`);
  await tenants.round();
});

Deno.test("inline writes stop for the rest of a turn once they have used its time", async () => {
  await using tenants = await Tenants.start(40);
  const { cluster } = tenants;
  await tenants.warm();
  const { clock } = cluster.network;
  const { runBatch } = WriterSession.prototype;
  const nowMs = clock.nowMs.bind(clock);
  let extraMs = 0;
  // Each batch takes a millisecond. In this fixture, a turn ends with the next microtask.
  let inTurn = 0;
  let inTurnMax = 0;
  clock.nowMs = () => nowMs() + extraMs;
  WriterSession.prototype.runBatch = function (...values) {
    extraMs++;
    if (inTurn++ === 0) queueMicrotask(() => inTurn = 0);
    inTurnMax = Math.max(inTurnMax, inTurn);
    return runBatch.apply(this, values);
  };
  try {
    strictEqual((await tenants.round())[0], 40);
  } finally {
    WriterSession.prototype.runBatch = runBatch;
  }
  ok(inTurnMax > 1 && inTurnMax <= TURN_MS_MAX, `${inTurnMax} batches ran in one turn`);
});
