/**
 * Checks that the amount of work stays constant, or grows at most linearly, as the number of databases grows.
 * The tests count operations instead of timing them.
 */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { SimDisk } from "../../../tests/support/sim_disk.ts";
import { LIMITS } from "../../base/limits.ts";
import { CATALOG_PATH, readCatalog } from "../../pages/catalog.ts";
import { encodePages } from "../../pages/entry_body.ts";
import { newestPublished } from "./checkpoints.ts";

const MIB = 1024 * 1024;
const TICK_MS = 50;
const SHORT_LOG = { logBytesMax: MIB, checkpointBytes: MIB / 2 };

async function create(cluster: NodeCluster, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, i) => `tenant-${i}`);
  await cluster.finish(Promise.all(
    names.map((database) => cluster.write(1, `CREATE TABLE t AS SELECT '${database}' AS a`, { database })),
  ));
  return names;
}

/** Writes until node 1 has compacted its log the given number of times. */
async function trim(cluster: NodeCluster, times: number): Promise<void> {
  const goal = metric(cluster.node(1), "log_trims_total") + times;
  await cluster.finish(cluster.write(1, "CREATE TABLE IF NOT EXISTS filler (id INTEGER PRIMARY KEY, bytes)"));
  while (metric(cluster.node(1), "log_trims_total") < goal) {
    await cluster.finish(cluster.write(1, "REPLACE INTO filler VALUES (1, randomblob(40000))"));
    await cluster.advance(TICK_MS);
  }
}

/** @returns a function that counts how often files with the suffix have been opened since this call */
function countOpened(disk: SimDisk, ending: string): () => number {
  let count = 0;
  const openFile = disk.openFile.bind(disk);
  disk.openFile = (path, mode) => {
    if (path.endsWith(ending)) count++;
    return openFile(path, mode);
  };
  return () => count;
}

async function assertHolds(cluster: NodeCluster, id: number, names: readonly string[]): Promise<void> {
  for (const database of names) {
    deepStrictEqual(await cluster.rows(id, "SELECT a FROM t", { database, level: "stale" }), [[database]]);
  }
}

Deno.test("log compaction writes the catalog only after a database was created or dropped", async () => {
  const cluster = await NodeCluster.start(1, SHORT_LOG);
  const { disk } = cluster.member(1);
  const names = async () => (await cluster.finish(cluster.node(1).listDatabases())).map(({ name }) => name);
  await create(cluster, 2);
  await trim(cluster, 1);
  const written = countOpened(disk, `${CATALOG_PATH}.tmp`);
  await trim(cluster, 8);
  ok(readCatalog(disk)!.index < metric(cluster.node(1), "log_first_index") - 1);
  await cluster.restart(1);
  await trim(cluster, 2);
  strictEqual(written(), 0);
  await cluster.finish(cluster.node(1).dropDatabase("tenant-1", 10_000));
  await trim(cluster, 8);
  strictEqual(written(), 1);
  await cluster.finish(cluster.node(1).createDatabase("empty", true, 10_000));
  // After a restart, the node must learn from its log that the catalog is outdated.
  await cluster.restart(1);
  await trim(cluster, 8);
  await cluster.restart(1);
  deepStrictEqual(await names(), ["empty", "main", "tenant-0"]);
  await assertHolds(cluster, 1, ["tenant-0"]);
  await cluster.close();
});

Deno.test("many small databases are checkpointed in a few ticks, and startup reads each .meta file once", async () => {
  const cluster = await NodeCluster.start(1, { checkpointAgeMs: 60_000 });
  const names = await create(cluster, LIMITS.checkpointsPerRoundMax + 6);
  const done = () => metric(cluster.node(1), "checkpoints_total");
  await cluster.until(() => done() > 0, TICK_MS);
  const beganMs = cluster.network.clock.nowMs();
  // Advance in small steps so that the event loop turns of a checkpoint do not count as ticks.
  await cluster.until(() => done() === names.length, 1);
  const ticks = (cluster.network.clock.nowMs() - beganMs) / TICK_MS;
  ok(ticks < names.length / 4, `${ticks} ticks`);
  const read = countOpened(cluster.member(1).disk, ".meta");
  await cluster.restart(1);
  strictEqual(read(), names.length);
  await assertHolds(cluster, 1, names);
  await cluster.close();
});

Deno.test("a snapshot fetches small databases concurrently and does not reread the .meta files it wrote", async () => {
  const cluster = await NodeCluster.start(3, SHORT_LOG);
  cluster.crash(3);
  const names = await create(cluster, LIMITS.snapshotDatabasesAtOnceMax + 4);
  await cluster.finish(cluster.node(1).createDatabase("empty", true, 10_000));
  await trim(cluster, 4);
  const { disk } = cluster.member(3);
  const [staged, read] = [countOpened(disk, ".db"), countOpened(disk, ".meta")];
  const { readerGate } = cluster.member(1);
  readerGate.hold();
  await cluster.boot(3);
  await cluster.until(() => staged() > 0);
  await cluster.advance(4 * TICK_MS);
  strictEqual(staged(), LIMITS.snapshotDatabasesAtOnceMax);
  const { held } = cluster.node(1).member.group.options.store;
  ok(held.size <= 1, `every tick visits ${held.size} databases that have nothing in the log`);
  readerGate.release();
  await cluster.until(() => metric(cluster.node(3), "snapshots_installed_total") === 1);
  strictEqual(read(), 0);
  await assertHolds(cluster, 3, names);
  await cluster.close();
});

Deno.test("a scrubber pass iterates over the databases once", async () => {
  const cluster = await NodeCluster.start(1, { checkpointAgeMs: 1_000 });
  const names = await create(cluster, 10);
  await cluster.until(() => metric(cluster.node(1), "checkpoints_total") === names.length, TICK_MS);
  await cluster.restart(1);
  const checked = countOpened(cluster.member(1).disk, ".sum");
  const { store } = cluster.node(1).member.group.options;
  const visible = store.visible.bind(store);
  let passes = 0;
  store.visible = () => (passes++, visible());
  cluster.events.length = 0;
  await cluster.until(() => cluster.events.some(({ name }) => name === "scrub_done"), TICK_MS);
  deepStrictEqual([checked(), passes], [names.length, 1]);
  await cluster.close();
});

Deno.test("newestPublished() handles the maximum number of databases", () => {
  const checkpoints = Array.from(
    { length: LIMITS.databaseCountMax },
    (_, i) => ({ databaseId: i, name: "a", pageSize: 4_096, pageCount: 1, index: i + 1 }),
  );
  strictEqual(newestPublished(checkpoints, undefined), LIMITS.databaseCountMax);
});

Deno.test("each tick examines a different subset of the changed databases", async () => {
  const cluster = await NodeCluster.start(1, { logBytesMax: 2 * MIB, retainMs: 60_000 });
  const { writes: { catalog }, options: { store } } = cluster.node(1).member.group;
  const names = Array.from({ length: LIMITS.checkpointLooksPerTickMax + 100 }, (_, i) => `tenant-${i}`);
  // Use one-page uploads, because opening this many SQLite sessions would take seconds.
  const frames = [{ pageNumber: 1, bytes: new Uint8Array(1_024) }];
  const shape = { pageSize: 1_024, pageCount: 1, entryBytesMax: MIB, wallMs: 0 };
  await cluster.finish(Promise.all(names.map(async (name) => {
    const databaseId = await catalog.beginImport(name, shape.pageSize, Infinity);
    await catalog.importPages(databaseId, encodePages(frames, { ...shape, databaseId })[0]!, Infinity);
    // History covers only visible databases, not uploads.
    store.get(databaseId)!.visibleFrom = databaseId;
  })));
  ok(
    metric(cluster.node(1), "log_bytes") > 0.7 * MIB,
    "the log is due for compaction but must retain history",
  );
  await cluster.advance(1_000, TICK_MS);
  const looked = new Set<string>();
  for (const database of store.uncheckpointed) {
    const { feed, name } = database;
    Object.defineProperty(database, "feed", { get: () => (looked.add(name), feed) });
  }
  await cluster.advance(TICK_MS, TICK_MS);
  ok(looked.size <= LIMITS.checkpointLooksPerTickMax + 1, `${looked.size} databases`);
  await cluster.advance(7 * TICK_MS, TICK_MS);
  strictEqual(looked.size, names.length);
  await cluster.close();
});
