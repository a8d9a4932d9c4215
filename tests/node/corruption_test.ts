import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { corruptLog, fill, newestSegment, usedBytes } from "../support/disk_faults.ts";
import { addressOf, metric, NodeCluster } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { SimDisk } from "../support/sim_disk.ts";
import { NodeError } from "../../core/base/errors.ts";
import { writeCatalog } from "../../core/pages/catalog.ts";

Deno.test("a node with a corrupt log also tries the --join addresses, because all nodes may have moved", async () => {
  const cluster = await NodeCluster.start(3, { checkpointBytes: 50_000 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  for (let i = 0; i < 20; i++) {
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(3000))"));
  }
  const join = [11, 12, 13].map(addressOf);
  for (const id of [1, 2, 3]) cluster.crash(id);
  corruptLog(cluster.member(3).disk, 0.5);
  for (const id of [1, 2, 3]) {
    cluster.wanted.set(id, { raftAddress: join[id - 1]! });
    cluster.join.set(id, join);
    await cluster.boot(id);
  }
  ok(cluster.events.some(({ name }) => name === "log_repaired"), "the corruption was not detected");
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  deepStrictEqual(await cluster.rows(3, "SELECT count(*) FROM t"), [[20]]);
  await cluster.close();
});

Deno.test("a corrupt log that ends with unreplicated entries is rebuilt even if the cluster is idle", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  for (let i = 0; i < 20; i++) {
    await cluster.finish(cluster.write(1, "INSERT INTO t (bytes) VALUES (randomblob(3000))"));
  }
  cluster.network.partition([1], [2, 3]);
  const lost: Promise<void>[] = [];
  for (let i = 0; i < 5; i++) {
    lost.push(rejects(cluster.write(1, "INSERT INTO t (bytes) VALUES ('lost')")));
    await cluster.advance(20);
  }
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  await cluster.finish(Promise.all(lost));
  cluster.crash(1);
  cluster.network.partition([1], [2, 3], false);
  corruptLog(cluster.member(1).disk, 0.96);
  await cluster.boot(1);
  ok(cluster.events.some(({ name }) => name === "log_rebuilt"), "the corruption was not detected");
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t WHERE bytes = 'lost'"), [[0]]);
  await cluster.close();
});

for (const corruptId of [1, 2]) {
  Deno.test(`voter ${corruptId} of two repairs its corrupt log from the other without a leader (promise 6)`, async () => {
    const cluster = await NodeCluster.start(2);
    await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
    for (let i = 0; i < 20; i++) {
      await cluster.finish(cluster.write(1, "INSERT INTO t (bytes) VALUES (randomblob(3000))"));
    }
    // Only the leader gets these entries, so its log is longer.
    cluster.network.partition([1], [2]);
    const open = Array.from({ length: 3 }, () => cluster.write(1, "INSERT INTO t (bytes) VALUES ('open')"));
    await cluster.advance(100);
    const settled = Promise.allSettled(open);
    cluster.crash(corruptId);
    cluster.network.partition([1], [2], false);
    for (const part of [0.3, 0.6]) corruptLog(cluster.member(corruptId).disk, part);
    await cluster.advance(5_000);
    await cluster.boot(corruptId);
    ok(cluster.events.some(({ name }) => name === "log_repaired"), "the corruption was not detected");
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    await cluster.finish(cluster.write(corruptId, "INSERT INTO t (bytes) VALUES ('after')"));
    deepStrictEqual(await cluster.rows(corruptId, "SELECT count(*) FROM t WHERE bytes <> 'open'"), [[21]]);
    deepStrictEqual(await cluster.rows(corruptId, "PRAGMA integrity_check"), [["ok"]]);
    // Writes on a crashed node never settle.
    if (corruptId !== 1) await cluster.finish(settled);
    await cluster.close();
  });
}

Deno.test("two voters lose no acknowledged write, regardless of the leader and the position of the corruption (promises 5, 6)", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = new SeededRandom(seed);
    const cluster = await NodeCluster.start(2, {}, seed);
    await cluster.finish(cluster.write(1, "CREATE TABLE t (n, bytes BLOB)"));
    const acknowledged: number[] = [];
    const corrupt = random.integer(1, 2);
    const { disk } = cluster.member(corrupt);
    const write = async (n: number): Promise<void> => {
      const written = cluster.write(random.integer(1, 2), `INSERT INTO t VALUES (${n}, randomblob(500))`);
      written.then(() => acknowledged.push(n), () => {});
      await cluster.advance(random.integer(0, 60));
    };
    for (let n = 0; n < 20; n++) await write(n);
    // Limit the corruption to the entries written so far. Later entries may never reach the other node, which
    // would leave no copy to repair them from.
    const shared = usedBytes(disk);
    cluster.network.partition([1], [2], random.chance(0.5));
    for (let n = 20; n < 30; n++) await write(n);
    cluster.crash(corrupt);
    if (random.chance(0.5)) await cluster.restart(3 - corrupt);
    cluster.network.partition([1], [2], false);
    for (let flips = random.integer(1, 3); flips > 0; flips--) {
      corruptLog(disk, 0.01 + 0.98 * random.next(), shared);
    }
    await cluster.boot(corrupt);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    for (const id of [1, 2]) {
      const rows = new Set((await cluster.rows(id, "SELECT n FROM t")).map(([n]) => n));
      deepStrictEqual(acknowledged.filter((n) => !rows.has(n)), [], `seed ${seed}, member ${id}`);
    }
    await cluster.finish(cluster.write(corrupt, "INSERT INTO t VALUES (99, '')"));
    await cluster.close();
  }
});

Deno.test("one of two voters rebuilds a log with a corrupt segment header from the other, which need not be the leader", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t (bytes) VALUES (randomblob(3000))"));
  await cluster.advance(500);
  cluster.crash(2);
  const { disk } = cluster.member(2);
  // Corrupt the segment header, which identifies the entry before its first record.
  disk.flipBit(`raft/log/${disk.list("raft/log")[0]}`, 25, 0);
  await cluster.advance(5_000);
  await cluster.boot(2);
  ok(cluster.events.some(({ name }) => name === "log_rebuilt"), "the corruption was not detected");
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  await cluster.finish(cluster.write(2, "INSERT INTO t (bytes) VALUES ('after')"));
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[2]]);
  await cluster.close();
});

const TABLE = "(id INTEGER PRIMARY KEY, bytes BLOB)";

Deno.test("on a full disk the log shrinks until the databases fill the disk", async () => {
  const cluster = await NodeCluster.start(1, { checkpointBytes: 500_000, logBytesMax: 16 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, `CREATE TABLE t ${TABLE}`));
  const { disk, fatal } = cluster.member(1);
  disk.capacityBytes = 12 * 1024 * 1024;
  let count = 0;
  for (let added = -1; added !== 0; count += added) {
    added = await fill(cluster);
    await cluster.advance(10_000, 50);
  }
  // Rows take up most of the disk. The reserve and one log segment take the rest.
  ok(count * 10_000 > 7 * 1024 * 1024, `${count} rows`);
  await cluster.restart(1);
  await cluster.until(() => cluster.node(1).isReady());
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[count]]);
  deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
  deepStrictEqual(fatal, []);
  await cluster.close();
});

for (
  const [name, statements] of Object.entries({
    "DELETE and VACUUM": ["DELETE FROM big WHERE id > 3", "VACUUM"],
    "DROP TABLE and VACUUM": ["DROP TABLE big", "VACUUM"],
    "dropping a database": [],
  })
) {
  Deno.test(`${name} frees space on a full disk, even after a restart and during other writes`, async () => {
    const cluster = await NodeCluster.start(1, { checkpointBytes: 500_000, logBytesMax: 16 * 1024 * 1024 });
    await cluster.finish(cluster.write(1, `CREATE TABLE big ${TABLE}`, { database: "old" }));
    await cluster.finish(cluster.write(1, `CREATE TABLE t ${TABLE}`));
    const { disk, fatal } = cluster.member(1);
    disk.capacityBytes = 12 * 1024 * 1024;
    while (await fill(cluster, "big", "old") > 0) await cluster.advance(10_000, 50);
    await cluster.restart(1);
    await cluster.until(() => cluster.node(1).isReady());
    await fill(cluster, "big", "old");
    for (const sql of statements) {
      const others = [1, 2, 3].map(() =>
        cluster.write(1, "INSERT INTO big (bytes) VALUES (randomblob(9000))", { database: "old" }).catch(
          () => {},
        )
      );
      const key = sql === "VACUUM" ? {} : { idempotencyKey: sql };
      await cluster.finish(cluster.write(1, sql, { database: "old", ...key }));
      await cluster.finish(Promise.all(others));
    }
    if (statements.length === 0) await cluster.finish(cluster.node(1).dropDatabase("old", 10_000));
    await cluster.advance(10_000, 50);
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1, randomblob(9000))"));
    deepStrictEqual(fatal, []);
    await cluster.close();
  });
}

Deno.test("running out of space during fsync is treated as a full disk and loses no data (promise 1)", async () => {
  const cluster = await NodeCluster.start(1, { checkpointBytes: 500_000, logBytesMax: 4 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, `CREATE TABLE t ${TABLE}`));
  const { disk, fatal } = cluster.member(1);
  let acknowledged = 0;
  for (let i = 0; i < 30; i++) {
    disk.failNextSyncs(i % 4, "full");
    await cluster.finish(cluster.write(1, "INSERT INTO t (bytes) VALUES (randomblob(10000))")).then(
      () => acknowledged++,
      (error) => deepStrictEqual(error.code, "disk_full"),
    );
    deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t", { level: "stale" }), [[acknowledged]]);
    if (i % 5 === 0) await cluster.advance(2_000, 50);
  }
  ok(acknowledged >= 10, `${acknowledged} rows`);
  disk.failNextSyncs(0);
  await cluster.restart(1);
  await cluster.until(() => cluster.node(1).isReady());
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[acknowledged]]);
  deepStrictEqual(fatal, []);
  await cluster.close();
});

Deno.test("a node starts on a full disk by using its reserve, and serves reads", async () => {
  const cluster = await NodeCluster.start(1, { logBytesMax: 4 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(100000))"));
  const { disk, fatal } = cluster.member(1);
  // On the second start the reserve file is gone, but its space is still free.
  for (let start = 1; start <= 2; start++) {
    cluster.member(1).kill();
    if (start === 1) disk.capacityBytes = disk.usedBytes;
    await cluster.boot(1);
    await cluster.until(() => cluster.node(1).isReady());
    deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[1]]);
    await rejects(cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(100000))")), {
      code: "disk_full",
    });
  }
  disk.capacityBytes = Infinity;
  await cluster.advance(2_000);
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1)"));
  deepStrictEqual(fatal, []);
  await cluster.close();
});

Deno.test("a leader with a full disk transfers leadership, falls behind, and later catches up", async () => {
  const cluster = await NodeCluster.start(3, { checkpointBytes: 50_000, logBytesMax: 2 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  const { disk } = cluster.member(1);
  disk.capacityBytes = disk.usedBytes;
  let rejected = 0;
  for (let i = 0; i < 300;) {
    await cluster.finish(cluster.write(2, "INSERT INTO t (bytes) VALUES (randomblob(10000))")).then(
      () => i++,
      (error) => {
        deepStrictEqual((error as NodeError).code, "disk_full");
        ok(rejected++ < 100, "leadership did not move");
      },
    );
    await cluster.advance(5);
  }
  ok(
    cluster.leader !== undefined && cluster.leader.id !== 1,
    "the node with the full disk is still the leader",
  );
  // The node cannot serve linearizable reads, so it must not report itself as ready.
  await cluster.until(() => !cluster.node(1).isReady());
  ok(cluster.node(2).isReady() && cluster.node(3).isReady());
  disk.capacityBytes = Infinity;
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[300]]);
  deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
  await cluster.close();
});

const FILL = "INSERT INTO t (bytes) VALUES (randomblob(3000))";

Deno.test("a bad entry in the last append counts as corruption if the .db file proves that it was durable (promise 6)", async () => {
  for (const size of [3, 1]) {
    const cluster = await NodeCluster.start(size);
    const id = size;
    await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(3000))"));
    await cluster.advance(500);
    await cluster.checkpoint(id);
    cluster.crash(id);
    const { disk } = cluster.member(id);
    corruptLog(disk, 0.99);
    const before = disk.contentOf(newestSegment(disk));
    if (size === 1) {
      await rejects(cluster.boot(id), { name: "DamageError" });
      deepStrictEqual(disk.contentOf(newestSegment(disk)), before);
      continue;
    }
    await cluster.boot(id);
    ok(cluster.events.some(({ name }) => name === "log_repaired"), "the corruption was not detected");
    await cluster.until(() => cluster.node(id).isReady());
    deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t"), [[1]]);
    await cluster.close();
  }
});

Deno.test("a bad entry in the last append counts as corruption if the catalog proves that it was durable (promise 6)", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t AS SELECT randomblob(3000)");
  const { disk, node } = cluster.member(1);
  await writeCatalog(disk, node.member.group.options.store.catalog());
  cluster.crash(1);
  corruptLog(disk, 0.99);
  await rejects(cluster.boot(1), { name: "DamageError" });
});

Deno.test("the last entry is marked durable soon after it is written, even if no entry follows (promise 6)", async () => {
  for (const size of [3, 1]) {
    const cluster = await NodeCluster.start(size);
    const id = size;
    await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(3000))"));
    await cluster.advance(2_000);
    cluster.crash(id);
    corruptLog(cluster.member(id).disk, 0.97);
    if (size === 1) {
      await rejects(cluster.boot(id), { name: "DamageError" });
      continue;
    }
    await cluster.boot(id);
    ok(cluster.events.some(({ name }) => name === "log_repaired"), "the corruption was not detected");
    await cluster.until(() => cluster.node(id).isReady());
    deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t"), [[1]]);
    await cluster.close();
  }
});

Deno.test("a corrupt entry that all other nodes have compacted is fatal, even if it is the oldest that a database needs", async () => {
  const logBytesMax = 1024 * 1024;
  const cluster = await NodeCluster.start(3, { logBytesMax });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
  await cluster.advance(500);
  await cluster.checkpoint(2);
  // Wait until the scrubber has finished its pass and is idle.
  await cluster.advance(3_000);
  await cluster.finish(cluster.write(1, FILL.replace("(bytes)", "")));
  await cluster.advance(500);
  const { disk, readerGate, fatal } = cluster.member(2);
  corruptLog(disk, 0.99);
  // Delay this node's checkpoints until the other nodes have compacted their logs.
  readerGate.hold();
  for (let i = 0; i < 16; i++) {
    const sql = `CREATE TABLE t${i} AS SELECT randomblob(100000)`;
    await cluster.finish(cluster.write(1, sql, { database: "filler" }));
    await cluster.advance(300);
  }
  readerGate.release();
  await cluster.until(() => fatal.length > 0);
  deepStrictEqual(fatal.splice(0)[0]?.name, "DamageError");
  await cluster.restart(2);
  await cluster.until(() => cluster.node(2).isReady());
  deepStrictEqual(await cluster.rows(2, "SELECT length(bytes) FROM t"), [[3000]]);
  ok(metric(cluster.node(2), "log_bytes") <= logBytesMax);
  await cluster.close();
});

/**
 * Corrupts node 2 of a three-node cluster that has both checkpointed pages and pages that exist only in the
 * log.
 */
async function corrupt(
  corruption: (disk: SimDisk) => void,
  rows: (cluster: NodeCluster) => Promise<void>,
): Promise<void> {
  const cluster = await NodeCluster.start(3, { checkpointBytes: 1e9 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  for (let i = 0; i < 40; i++) await cluster.finish(cluster.write(1, FILL));
  await cluster.advance(500);
  const { complete } = await cluster.checkpoint(2);
  ok(complete);
  for (let i = 0; i < 40; i++) await cluster.finish(cluster.write(1, FILL));
  await cluster.advance(500);
  corruption(cluster.member(2).disk);
  await rows(cluster);
  ok(cluster.events.some(({ name }) => name === "damage_repaired"), "nothing was repaired");
  await cluster.restart(2);
  await cluster.until(() => cluster.node(2).isReady());
  deepStrictEqual(await cluster.rows(2, "PRAGMA integrity_check", { level: "stale" }), [["ok"]]);
  await cluster.close();
}

async function readUntilRepaired(cluster: NodeCluster): Promise<void> {
  const read = () => cluster.rows(2, "SELECT count(length(bytes)) FROM t", { level: "stale" });
  await rejects(read(), { code: "data_damaged" });
  await cluster.advance(1_000);
  deepStrictEqual(await read(), [[80]]);
}

const PLACES: Record<string, (disk: SimDisk) => void> = {
  "page of the .db file": (disk) => disk.flipBit("db/main.db", 20 * 4096 + 77, 3),
  "page checksum": (disk) => disk.flipBit("db/main.sum", 16 + 4 * 20, 3),
  "page in the log": (disk) => {
    const [segment] = disk.list("raft/log").slice(-1);
    disk.flipBit(
      `raft/log/${segment}`,
      disk.contentOf(`raft/log/${segment}`).findLastIndex((byte) => byte !== 0) - 99,
      3,
    );
  },
};

for (const [what, corruption] of Object.entries(PLACES)) {
  Deno.test(`a corrupt ${what} fails the query that reads it and is repaired from another node`, async () => {
    await corrupt(corruption, readUntilRepaired);
  });

  Deno.test(`the scrubber finds a corrupt ${what} that no query reads`, async () => {
    await corrupt(
      corruption,
      // The scrubber first pauses for ten minutes.
      (cluster) => cluster.until(() => cluster.events.some(({ name }) => name === "damage_repaired"), 50),
    );
  });
}

Deno.test("repairs that failed during a partition resume when one of them succeeds", async () => {
  const cluster = await NodeCluster.start(3);
  const tables = ["a", "b", "c"];
  for (const table of tables) await cluster.execute(`CREATE TABLE ${table} AS SELECT 1 AS n`);
  await cluster.advance(200);
  await cluster.checkpoint(3);
  cluster.network.partition([3], [1, 2]);
  for (const page of [1, 2, 3]) cluster.member(3).disk.flipBit("db/main.db", page * 4_096 + 100, 0);
  const read = (table: string) => cluster.rows(3, `SELECT n FROM ${table}`, { level: "stale" });
  for (const table of tables) await rejects(read(table), { code: "data_damaged" });
  await cluster.advance(6_000, 50);
  cluster.network.partition([3], [1, 2], false);
  await rejects(read("a"), { code: "data_damaged" });
  await cluster.advance(500);
  for (const table of tables) deepStrictEqual(await read(table), [[1]]);
  await cluster.close();
});
