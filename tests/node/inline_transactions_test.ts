/** Tests that a deferred transaction's queries see its snapshot when they run inline on the main thread. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { AS_ROWS, toRows } from "../../core/base/settings.ts";
import type { Transaction } from "../../core/service/sql.ts";

const ROWS = 20;
const BY_ID = "SELECT v FROM t WHERE id = ?";
const TIMEOUT_MS = 5_000;

/** A table whose rows span several pages, and a node on which `BY_ID` runs inline. */
class Fixture implements AsyncDisposable {
  constructor(readonly cluster: NodeCluster, readonly id: number) {}

  static async start(size = 1, tuning: NodeTuning = {}): Promise<Fixture> {
    const fixture = new Fixture(await NodeCluster.start(size, tuning), size);
    await fixture.write("CREATE TABLE t (id INTEGER PRIMARY KEY, v, padding)");
    await fixture.write(
      `WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT ${ROWS}) ` +
        "INSERT INTO t SELECT i, 0, zeroblob(1500) FROM n",
    );
    await fixture.warm(BY_ID);
    return fixture;
  }

  get inlineCount(): number {
    return metric(this.cluster.node(this.id), "short_reads_total");
  }

  warm(sql: string): Promise<unknown> {
    return this.cluster.untilInline(
      this.id,
      "reads",
      () => this.cluster.rows(this.id, sql, { parameters: [0] }),
    );
  }

  write(sql: string): Promise<unknown> {
    return this.cluster.finish(this.cluster.write(1, sql));
  }

  /** Begins a transaction and takes its snapshot. */
  async begin(): Promise<Transaction> {
    // A follower runs only read-only transactions itself.
    const options = { access: this.id === 1 ? "deferred" : "read", timeoutMs: TIMEOUT_MS } as const;
    const transaction = await this.cluster.finish(
      this.cluster.node(this.id).beginTransaction("main", options),
    );
    await this.value(transaction, 0);
    return transaction;
  }

  /** Runs a statement with one parameter, and returns the first value of its result. */
  async value(transaction: Transaction, parameter: number, sql = BY_ID): Promise<unknown> {
    const options = { ...AS_ROWS, timeoutMs: TIMEOUT_MS, needsWriter: !sql.startsWith("SELECT") };
    const { bytes } = await this.cluster.finish(transaction.run({ sql, parameters: [parameter] }, options));
    return options.needsWriter ? undefined : toRows<unknown[]>(bytes)[0]?.[0];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.close();
  }
}

for (const [role, size] of [["leader", 1], ["follower", 3]] as const) {
  Deno.test(`inline queries at a ${role} see their own snapshots across writes and checkpoints (promise 3)`, async () => {
    await using fixture = await Fixture.start(size);
    const { cluster, id } = fixture;
    const random = new SeededRandom(size);
    const current = new Array<number>(ROWS).fill(0);
    const open: { transaction: Transaction; snapshot: readonly number[] }[] = [];
    let oldValues = 0;
    for (let step = 1; step <= 60; step++) {
      open.push({ transaction: await fixture.begin(), snapshot: [...current] });
      if (open.length > 5) await open.splice(random.integer(0, 5), 1)[0]!.transaction.rollback();
      const row = random.integer(0, ROWS - 1);
      await fixture.write(`UPDATE t SET v = ${current[row] = step} WHERE id = ${row}`);
      // The checkpoint advances only to the oldest open view, and then times out.
      if (step % 15 === 0) {
        await rejects(
          cluster.finish(cluster.node(id).checkpoint("main", "full", 500)),
          /an older view is open/,
        );
      }
      deepStrictEqual(await cluster.rows(id, BY_ID, { parameters: [row] }), [[step]]);
      const before = fixture.inlineCount;
      for (const { transaction, snapshot } of open) {
        for (const each of [row, random.integer(0, ROWS - 1)]) {
          strictEqual(await fixture.value(transaction, each), snapshot[each], `step ${step}, row ${each}`);
          if (snapshot[each] !== current[each]) oldValues++;
        }
      }
      strictEqual(fixture.inlineCount - before, 2 * open.length, `step ${step}`);
    }
    ok(oldValues > 250, String(oldValues));
  });
}

Deno.test("a transaction keeps its schema while newer queries run inline under another", async () => {
  await using fixture = await Fixture.start();
  const old = await fixture.begin();
  await fixture.write("DROP TABLE t");
  await fixture.write("CREATE TABLE t (padding, v, id INTEGER PRIMARY KEY)");
  await fixture.write("INSERT INTO t VALUES (1, 'new', 0)");
  for (let round = 0; round < 2; round++) {
    await fixture.warm(BY_ID);
    strictEqual(await fixture.value(await fixture.begin(), 0), "new");
    strictEqual(await fixture.value(old, 0), 0);
  }
});

Deno.test("a transaction's inline queries see a fixed time, and other inline queries do not", async () => {
  await using fixture = await Fixture.start();
  const now = "SELECT unixepoch() + ?";
  await fixture.warm(now);
  const transaction = await fixture.begin();
  const first = await fixture.value(transaction, 0, now);
  await fixture.cluster.advance(2_000);
  const before = fixture.inlineCount;
  strictEqual(await fixture.value(transaction, 0, now), first);
  deepStrictEqual(await fixture.cluster.rows(1, now, { parameters: [-2] }), [[first]]);
  strictEqual(fixture.inlineCount, before + 2);
});

Deno.test("a transaction's first write revalidates its inline queries", async () => {
  await using fixture = await Fixture.start();
  const [stale, valid] = [await fixture.begin(), await fixture.begin()];
  const before = fixture.inlineCount;
  await fixture.value(stale, 1);
  await fixture.value(valid, 2);
  strictEqual(fixture.inlineCount, before + 2);
  await fixture.write("UPDATE t SET v = 1 WHERE id = 1");
  const update = "UPDATE t SET v = 7 WHERE id = ?";
  await rejects(fixture.value(stale, 3, update), { code: "transaction_conflict" });
  await fixture.value(valid, 3, update);
  strictEqual(fixture.inlineCount, before + 6, "both transactions rerun their two queries inline");
  strictEqual(await fixture.value(valid, 3), 7, "a query after the write sees it");
  await fixture.cluster.finish(valid.rollback());
});

Deno.test("an inline query fails once the transaction's view has expired (promise 3)", async () => {
  await using fixture = await Fixture.start(1, { logBytesMax: 1024 * 1024 });
  const transaction = await fixture.begin();
  for (let i = 0; i < 12; i++) await fixture.write("UPDATE t SET v = 1, padding = randomblob(5000)");
  await fixture.cluster.until(() => fixture.cluster.events.some(({ name }) => name === "views_expired"));
  await fixture.warm(BY_ID);
  await rejects(fixture.value(transaction, 0), { code: "view_expired" });
});
