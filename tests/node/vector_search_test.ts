/** Vector copies in a node's executors. `sql/vectors/copy` tests them without checkpoints and scheduling. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { deployment } from "../support/module_text.ts";
import { metric, NodeCluster, type NodeTuning } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { Subscription } from "../support/subscription.ts";
import { VectorWorkload } from "../support/vector_workload.ts";
import { CopyHolders } from "../../core/executor/scheduling/copy_holders.ts";
import { IDLE_COPY_MS_MAX } from "../../core/executor/pool/pool_timing.ts";
import { VectorTable } from "../../core/sql/vectors/copy/vector_table.ts";

const RETAIN_MS = 2_000;
const NEAREST = "SELECT id FROM vector_top_k('near', '[1,0]', 1)";

/** Counts the leaves that copies read. */
function countLeaves() {
  const { read } = VectorTable.prototype;
  let count = 0;
  VectorTable.prototype.read = function (leaf) {
    count++;
    return read.call(this, leaf);
  };
  return {
    take: () => [count, count = 0][0]!,
    [Symbol.dispose]: () => void (VectorTable.prototype.read = read),
  };
}

/** The table has 100 leaves, and row 1 is the nearest. */
async function createDocs(cluster: NodeCluster): Promise<void> {
  await cluster.execute("CREATE TABLE doc (id INTEGER PRIMARY KEY, padding, e F32_BLOB(2))");
  await cluster.execute("CREATE INDEX near ON doc (libsql_vector_idx(e))");
  await cluster.execute(`WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 200)
    INSERT INTO doc SELECT i, zeroblob(1500), vector32(json_array(1, i)) FROM n`);
}

async function startDocs(size: number, tuning: NodeTuning = { retainMs: 0 }): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size, tuning);
  await createDocs(cluster);
  return cluster;
}

const moveNear = (id: number) => `UPDATE doc SET e = vector32('[1,${1 / id}]') WHERE id = ${id}`;

Deno.test("a copy survives idle minutes and checkpoints, and is released when searches stop", async () => {
  using leaves = countLeaves();
  const cluster = await startDocs(1);
  await cluster.rows(1, NEAREST);
  ok(leaves.take() >= 100);
  for (const id of [50, 100, 150]) {
    const { index } = await cluster.execute(moveNear(id));
    await cluster.advance(60_000, 2_000);
    ok((await cluster.checkpoint(1)).index >= index);
    // Later versions make the page index discard the checkpointed ones.
    await cluster.execute(`CREATE TABLE later${id} AS SELECT zeroblob(1e6)`);
    deepStrictEqual([await cluster.rows(1, NEAREST), leaves.take()], [[[id]], 1]);
  }
  await cluster.advance(IDLE_COPY_MS_MAX + 20_000, 10_000);
  await cluster.rows(1, NEAREST);
  ok(leaves.take() >= 100);
  await cluster.close();
});

Deno.test("a copy that missed checkpointed versions is rebuilt", async () => {
  const cluster = await startDocs(1);
  const { beforeCheckpoint } = CopyHolders.prototype;
  CopyHolders.prototype.beforeCheckpoint = () => {};
  try {
    await cluster.rows(1, NEAREST);
    await cluster.execute(moveNear(100));
    await cluster.checkpoint(1);
    deepStrictEqual(await cluster.rows(1, NEAREST), [[100]]);
  } finally {
    CopyHolders.prototype.beforeCheckpoint = beforeCheckpoint;
  }
  await cluster.close();
});

Deno.test("a copy is rebuilt when its database or table is replaced by one with the same layout", async () => {
  using leaves = countLeaves();
  const cluster = await startDocs(2, { retainMs: 60_000 });
  const leader = cluster.node(1);
  const expect = async (id: number, leavesMin = 100): Promise<void> => {
    for (const node of [1, 2]) {
      deepStrictEqual(await cluster.rows(node, NEAREST), [[id]]);
      ok(leaves.take() >= leavesMin);
    }
  };
  const { index } = await cluster.execute(moveNear(50));
  await cluster.execute(moveNear(100));
  await expect(100);
  const { chunks } = await cluster.finish(leader.backup("main", 10_000));
  await cluster.finish(leader.rollback("main", { target: { index }, keepAs: "kept", timeoutMs: 10_000 }));
  await expect(50);
  await cluster.finish(leader.restore("main", chunks, 10_000));
  await expect(100);
  await cluster.finish(leader.dropDatabase("main", 10_000));
  await createDocs(cluster);
  await expect(1);
  await cluster.execute(moveNear(150));
  await expect(150, 1);
  await cluster.execute("DROP TABLE doc");
  await createDocs(cluster);
  await expect(1, 1);
  await cluster.close();
});

Deno.test("a follower's copy is rebuilt after it installs a snapshot", async () => {
  using leaves = countLeaves();
  const cluster = await startDocs(3, { retainMs: 0, logBytesMax: 1024 * 1024 });
  await cluster.execute("CREATE TABLE other (x)");
  await cluster.rows(3, NEAREST);
  ok(leaves.take() >= 100);
  cluster.network.partition([3], [1, 2]);
  await cluster.execute(moveNear(100));
  for (let i = 0; i < 20; i++) {
    await cluster.execute("INSERT INTO other VALUES (zeroblob(200000))");
    await cluster.advance(200, 50);
  }
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => metric(cluster.node(3), "snapshots_installed_total") === 1);
  deepStrictEqual(await cluster.rows(3, NEAREST), [[100]]);
  ok(leaves.take() >= 100);
  await cluster.close();
});

const FILTERED = "SELECT id FROM doc WHERE id % 2 = 0 ORDER BY vector_distance_l2(e, '[1,0]') LIMIT 1";

for (const sql of [NEAREST, FILTERED, "CALL m.nearest()"]) {
  Deno.test(`a live search on a follower uses the copy, and reruns only for its table: ${sql}`, async () => {
    using leaves = countLeaves();
    const cluster = await startDocs(2);
    const module = deployment("m", `nearest: () => ask("${NEAREST}")[0].id`, ["nearest"]);
    const statements = [{ sql: "CALL modules.deploy(?)", parameters: [module] }];
    await cluster.finish(cluster.write(1, "", { statements }));
    await cluster.execute("CREATE TABLE other (x)");
    // A filter is not sampled in a short range of rowids.
    await cluster.execute("UPDATE doc SET id = 1000 WHERE id = 200");
    await cluster.advance(200);
    const live = new Subscription(cluster.node(2), sql, {});
    await cluster.until(() => live.hasStarted);
    ok(leaves.take() >= 100);
    await cluster.execute(moveNear(100));
    await cluster.advance(200);
    strictEqual(String(live.rows![0]![0]), "100");
    const runs = metric(cluster.node(2), "live_runs_total");
    await cluster.execute("INSERT INTO other VALUES (1)");
    await cluster.advance(200);
    strictEqual(metric(cluster.node(2), "live_runs_total"), runs);
    await cluster.close();
  });
}

for (const seed of [1, 2]) {
  Deno.test(`searches equal the scan across checkpoints, history and rollbacks (seed ${seed})`, async () => {
    using leaves = countLeaves();
    const random = new SeededRandom(seed);
    const workload = new VectorWorkload(random, 384);
    const cluster = await NodeCluster.start(1, { retainMs: RETAIN_MS }, seed);
    let indexes: number[] = [];
    const write = async (texts: string[]) => {
      const statements = texts.map((sql) => ({ sql, parameters: [] }));
      const kind = texts.length > 1 ? "batch" : "execute";
      indexes.push((await cluster.finish(cluster.write(1, "", { kind, statements }))).index);
    };
    await write(workload.create(250));
    for (let step = 0; step < 60; step++) {
      await write(workload.change());
      if (step % 20 === 10) {
        const target = { index: indexes.at(-1)! };
        await write(["DELETE FROM doc WHERE id % 2"]);
        await cluster.rows(1, workload.searches()[0]!);
        const options = { target, keepAs: `undone${step}`, timeoutMs: 10_000 };
        indexes = [(await cluster.finish(cluster.node(1).rollback("main", options))).index];
      } else if (random.chance(0.25)) {
        await cluster.advance(2 * RETAIN_MS, 500);
        await cluster.checkpoint(1);
        indexes = indexes.slice(-1);
      }
      const options = random.chance(0.3)
        ? { level: "as_of", asOf: { index: random.pick(indexes) } } as const
        : {};
      const query = workload.query();
      const scan =
        `SELECT id FROM doc WHERE length(e) ORDER BY 0 + vector_distance_l2(e, ${query}), id LIMIT 5`;
      deepStrictEqual(
        await cluster.rows(1, `SELECT id FROM vector_top_k('by_distance', ${query}, 5)`, options),
        await cluster.rows(1, scan, options),
        `step ${step}`,
      );
    }
    ok(leaves.take() > 500);
    await cluster.close();
  });
}
