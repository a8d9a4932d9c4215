import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric } from "../support/node_cluster.ts";
import {
  activeWrite,
  beginParts,
  count,
  fill,
  KIB,
  LIMITS,
  RUN,
  start,
  storeOf,
} from "../support/large_transactions.ts";
import { encodeCreate, encodePart, encodeRollback } from "../../core/pages/entry_body.ts";
import { PageStore } from "../../core/pages/page_store.ts";

Deno.test("statements larger than memory and the log replicate, and survive a restart", async () => {
  const cluster = await start(2, { logBytesMax: 1_024 * KIB });
  for (
    const sql of [
      fill(3_000),
      "CREATE INDEX by_b ON t (b)",
      "UPDATE t SET a = a + 1",
      "CREATE TABLE copy AS SELECT * FROM t ORDER BY +b",
      "ALTER TABLE copy DROP COLUMN id",
      "DELETE FROM t WHERE id % 2",
      "VACUUM",
    ]
  ) await cluster.finish(cluster.write(2, sql));
  await cluster.restart(2);
  await cluster.until(() => cluster.node(2).isReady());
  const sums = "SELECT (SELECT sum(a) FROM t), sum(a), (SELECT * FROM pragma_integrity_check) FROM copy";
  deepStrictEqual(await cluster.rows(2, sums), [[2_253_000, 4_504_500, "ok"]]);
  await cluster.close();
});

Deno.test("a temporary table larger than memory spills", async () => {
  const cluster = await start(2);
  const statements = ["CREATE TEMP TABLE t (id, a, b)", fill(), "INSERT INTO main.t SELECT * FROM t"]
    .map((sql) => ({ sql, parameters: [] }));
  await cluster.finish(cluster.write(2, "", { kind: "batch", statements }));
  strictEqual(await count(cluster, 2), 2_000);
  await cluster.close();
});

Deno.test("a spilled write shares a batch, a key, a dry run and a savepoint like any other", async () => {
  const cluster = await start(1);
  await cluster.finish(cluster.write(1, fill(), { isDry: true }));
  await rejects(cluster.execute(`${fill()} UNION ALL SELECT abs(-1 << 63), 0`), /overflow/);
  strictEqual(await count(cluster, 1), 0);
  const keyed = () => cluster.write(1, fill(), { idempotencyKey: "once" });
  await cluster.finish(Promise.all([cluster.write(1, fill(1)), keyed(), keyed(), cluster.write(1, fill(1))]));
  strictEqual(await count(cluster, 1), 2_002);
  const options = { access: "write", keepsLock: true, timeoutMs: 1_000 } as const;
  const transaction = await cluster.finish(cluster.node(1).beginTransaction("main", options));
  for (
    const texts of [
      ["SAVEPOINT s", fill(), "ROLLBACK TO s", fill(1)],
      [fill(), "UPDATE t SET a = 0"],
      [fill(1)],
    ]
  ) {
    for (const sql of texts) await cluster.finish(transaction.run({ sql, parameters: [] }, RUN));
    await cluster.finish(transaction.commit(10_000));
  }
  await cluster.finish(transaction.rollback());
  deepStrictEqual(await cluster.rows(1, "SELECT count(*), sum(a) FROM t"), [[4_004, 1]]);
  await cluster.close();
});

Deno.test("between the parts, other databases commit and reads see the earlier state (promise 2)", async () => {
  const cluster = await start(3);
  const { written } = await beginParts(cluster, 6_000);
  const small = await cluster.execute("INSERT INTO t VALUES (1)", "other");
  strictEqual(await count(cluster, 2), 0);
  ok(small.index < (await cluster.finish(written)).index);
  strictEqual(await count(cluster, 3), 6_000);
  await cluster.close();
});

Deno.test("a transaction that ends between its parts changes nothing and releases the log (promise 5)", async () => {
  const cluster = await start(3);
  const endings = {
    cancelled: () => activeWrite(cluster).cancel(),
    statement_timeout: async () => {
      cluster.member(1).writerGate.hold();
      await cluster.advance(3_100, 50);
      cluster.member(1).writerGate.release();
    },
  };
  for (const [code, end] of Object.entries(endings)) {
    const { written } = await beginParts(cluster, 2_000, 3_000);
    await end();
    await rejects(cluster.finish(written), { code });
    await cluster.advance(2_000);
    for (const id of [1, 2, 3]) {
      strictEqual(await count(cluster, id), 0, code);
      await cluster.checkpoint(id);
      strictEqual(storeOf(cluster, id).find("main")!.oldestPosition, undefined, code);
    }
  }
  await cluster.close();
});

Deno.test("a leader crash between the parts changes nothing", async () => {
  const cluster = await start(3);
  await beginParts(cluster, 2_000);
  cluster.crash(1);
  await cluster.until(() => [2, 3].some((id) => cluster.node(id).member.group.driver.role === "leader"));
  await cluster.finish(cluster.write(2, fill(1_000)));
  await cluster.boot(1);
  await cluster.until(() => cluster.node(1).isReady());
  strictEqual(await count(cluster, 1), 1_000);
  await cluster.close();
});

Deno.test("a node that needs a snapshot can supply the vote for a last part, whatever happened between the parts", async () => {
  const cluster = await start(3, { logBytesMax: 1_024 * KIB, checkpointBytes: KIB });
  await cluster.execute("CREATE TABLE t (a)", "dropped");
  cluster.network.partition([3], [1, 2]);
  for (let i = 0; i < 30; i++) await cluster.execute("INSERT INTO t VALUES (zeroblob(40000))", "other");
  await cluster.advance(3_000);
  const { written } = await beginParts(cluster, 10_000);
  await cluster.finish(Promise.all([
    cluster.write(1, "INSERT INTO t VALUES (1)", { database: "other" }),
    cluster.write(1, "CREATE TABLE t AS SELECT 1", { database: "created" }),
    cluster.node(1).dropDatabase("dropped", 10_000),
  ]));
  const { spans } = storeOf(cluster, 1);
  strictEqual(spans.open.length, 1);
  cluster.network.link(1, 2).drop = () => spans.open.length === 0;
  await cluster.until(() => spans.open.length === 0);
  cluster.network.partition([3], [1], false);
  await cluster.finish(written);
  ok(cluster.events.some(({ name }) => name === "snapshot_installed"));
  await cluster.restart(3);
  await cluster.until(() => cluster.node(3).isReady());
  const counts = [
    await count(cluster, 3),
    await count(cluster, 3, "other"),
    await count(cluster, 3, "created"),
  ];
  deepStrictEqual(counts, [10_000, 31, 1]);
  await rejects(count(cluster, 3, "dropped"), { code: "database_not_found" });
  await cluster.close();
});

Deno.test("one transaction larger than the log costs no database its history", async () => {
  const cluster = await start(1, { logBytesMax: 1_024 * KIB, retainMs: 20_000 });
  const { index } = await cluster.execute("INSERT INTO t VALUES (1)", "other");
  await cluster.execute("DELETE FROM t", "other");
  await cluster.execute(fill(4_000));
  await cluster.advance(2_000);
  deepStrictEqual(
    await cluster.rows(1, "SELECT a FROM t", { database: "other", level: "as_of", asOf: { index } }),
    [[1]],
  );
  await cluster.until(() => metric(cluster.node(1), "log_bytes") < 1_024 * KIB, 100);
  await cluster.close();
});

Deno.test("without space to spill, a transaction uses memory, and a larger one reports the space it needs", async () => {
  const cluster = await start(1);
  cluster.member(1).disk.freeBytes = () => 2_000 * KIB;
  await cluster.execute(fill(400));
  await rejects(cluster.execute(fill()), {
    code: "transaction_too_large",
    message: /need more than \d+ bytes/,
  });
  await cluster.execute("DELETE FROM t WHERE 0");
  await cluster.execute("VACUUM");
  strictEqual(await count(cluster, 1), 400);
  await cluster.close();
});

Deno.test("an option limits the size of a transaction", async () => {
  const cluster = await start(2, { limits: { ...LIMITS, spilledTransactionBytesMax: 800 * KIB } });
  await rejects(cluster.execute(fill()), {
    code: "transaction_too_large",
    message: /819200.*--transaction-bytes/,
  });
  await cluster.execute(fill(400));
  strictEqual(await count(cluster, 2), 400);
  await cluster.close();
});

Deno.test("a follower reports a large commit's progress, and can cancel it", async () => {
  const cluster = await start(2);
  const { written } = await beginParts(cluster, 6_000);
  const { activities } = await cluster.finish(cluster.node(2).activity("main"));
  const { id, writtenBytes = 0, replicatedBytes = 0 } = activities[0]!;
  ok(writtenBytes > 3_000_000 && replicatedBytes > 0 && replicatedBytes < writtenBytes);
  await cluster.finish(cluster.node(2).cancel("main", id));
  await rejects(cluster.finish(written), { code: "cancelled" });
  await cluster.close();
});

Deno.test("a catalog that is saved between the parts keeps the databases that a later rollback renamed", () => {
  const shape = { wallMs: 0, pageSize: 512 };
  const frames = [{ pageNumber: 2, bytes: new Uint8Array(512) }];
  const bodies = [
    ...["large", "a", "b"].map((name) => encodeCreate({ ...shape, name, staged: false })),
    encodePart(frames, { ...shape, databaseId: 1, pageCount: 2 }, true, false),
    encodeRollback({ wallMs: 0, databaseId: 3, name: "a", keepAs: "kept" }),
  ];
  const replay = (store: PageStore) => {
    bodies.forEach((body, at) => store.append({ index: at + 1, body, bodyPosition: at * KIB }));
    store.publish(bodies.length);
    return store;
  };
  const catalog = replay(new PageStore()).catalog();
  strictEqual(catalog.index, 3);
  const restarted = replay(new PageStore([], catalog));
  deepStrictEqual(restarted.list().map(({ name, id }) => [name, id]), [["a", 3], ["kept", 2], ["large", 1]]);
});
