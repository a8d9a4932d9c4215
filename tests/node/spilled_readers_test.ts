/** Tests the readers of changes with transactions that are larger than memory and the Raft log. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { ArchivingCluster, assertSameBytes } from "../support/archiving_cluster.ts";
import { activeWrite, KIB, LIMITS } from "../support/large_transactions.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import type { EncodedFields } from "../../core/sql/values.ts";

const TUNING = { limits: LIMITS, logBytesMax: 1_024 * KIB, checkpointBytes: 1 };
const MS = 60_000;
/** Each row fills a page. */
const ROWS = 600;
const FILL = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS}) ` +
  "INSERT INTO t SELECT zeroblob(3000) FROM n";
const COUNT = "SELECT count(*) FROM t";

const groupOf = (cluster: NodeCluster) => cluster.node(1).member.group;
const parse = ({ bytes }: EncodedFields) => JSON.parse(`{${new TextDecoder().decode(bytes)}}`);

async function withTables(cluster: NodeCluster): Promise<NodeCluster> {
  for (const database of ["main", "other"]) await cluster.execute("CREATE TABLE t (a)", database);
  return cluster;
}

/** Starts a large write, and returns when this many of its 86 parts are committed. */
async function beginParts(cluster: NodeCluster, count: number) {
  const written = cluster.write(1, FILL, { timeoutMs: MS });
  written.catch(() => {});
  const { store } = groupOf(cluster).options;
  await cluster.until(() => store.snapshotIndex + count <= store.publishedIndex);
  return { written };
}

async function cancelHalfway(cluster: NodeCluster): Promise<void> {
  const { written } = await beginParts(cluster, 40);
  activeWrite(cluster).cancel();
  await rejects(cluster.finish(written), { code: "cancelled" });
  await cluster.advance(2_000, 50);
}

/** Returns the number of changes in a named consumer's next difference, or the reason for its reset. */
async function consume(cluster: NodeCluster, database: string): Promise<number | string> {
  const request = { database, consumer: "search", changesMax: 250, format: "json", timeoutMs: MS } as const;
  for (let count = 0, after: string | undefined;;) {
    const response = await cluster.finish(cluster.node(1).readChanges({ ...request, after }));
    count += parse(response.fields).changes.length;
    if (!response.hasMore) return response.reset ?? count;
    after = response.position;
  }
}

Deno.test("consumers, live queries and replicas receive a retried transaction once, and keep their positions", async () => {
  const cluster = await withTables(await NodeCluster.start(2, TUNING));
  const node = cluster.node(1);
  const counts: unknown[] = [];
  const query = { sql: COUNT, parameters: [], format: "json", rowShape: "arrays", timeoutMs: MS } as const;
  const stop = node.live(
    { ...query, database: "main", level: "linearizable" },
    (update) => counts.push("result" in update ? parse(update.result!).rows[0][0] : update),
  );
  for (const database of ["main", "other"]) await consume(cluster, database);
  const generation = await cluster.finish(node.startReplica("main", MS));
  const framesFrom = async (first: number) =>
    (await cluster.finish(
      node.readFrames({ database: "main", generation, first, count: 128, timeoutMs: MS }),
    ))
      .frames;
  await cluster.execute("INSERT INTO t VALUES (1)", "other");
  await cancelHalfway(cluster);
  deepStrictEqual(await framesFrom(1), []);
  await cluster.execute(FILL);
  await cluster.advance(2_000, 50);
  deepStrictEqual([await consume(cluster, "main"), await consume(cluster, "other")], [ROWS, 1]);
  deepStrictEqual(counts, [0, ROWS]);
  const frames = [];
  while (!frames.at(-1)?.pageCount) frames.push(...await framesFrom(frames.length + 1));
  deepStrictEqual(frames.map(({ pageCount }) => pageCount).filter(Boolean), [frames.length]);
  stop();
  await cluster.close();
});

Deno.test("a position between the parts survives a restart, even if the first part was compacted", async () => {
  const cluster = await withTables(await NodeCluster.start(2, TUNING));
  await consume(cluster, "other");
  const { written } = await beginParts(cluster, 12);
  await cluster.execute("INSERT INTO t VALUES (1)", "other");
  await cluster.finish(written);
  await cluster.advance(2_000, 50);
  ok(metric(cluster.node(1), "log_bytes") < ROWS * 4 * KIB);
  for (const id of [2, 1]) await cluster.restart(id);
  await cluster.until(() => cluster.node(1).isReady());
  await cluster.advance(2_000, 50);
  strictEqual(await consume(cluster, "other"), 1);
  await cluster.close();
});

Deno.test("a branch that is copied during a large transaction neither fails nor blocks it", async () => {
  const cluster = await withTables(await NodeCluster.start(2, TUNING));
  const { written } = await beginParts(cluster, 1);
  cluster.member(2).branchGate.hold();
  const made = cluster.node(1).branch("main", { name: "copy", timeoutMs: MS });
  await cluster.finish(Promise.race([written, made]));
  await cluster.advance(1_000, 50);
  cluster.member(2).branchGate.release();
  await cluster.finish(made);
  deepStrictEqual(await cluster.rows(2, COUNT, { database: "copy" }), [[0]]);
  await cluster.close();
});

Deno.test("the archive and the retained history show the earlier state between the parts", async () => {
  await using archiving = await ArchivingCluster.start(2, {}, { ...TUNING, retainMs: 10 * MS });
  const cluster = await withTables(archiving.cluster);
  const before = await archiving.live();
  await cancelHalfway(cluster);
  const { written } = await beginParts(cluster, 20);
  const between = [{ wallMs: archiving.wallMs }, { index: groupOf(cluster).options.store.publishedIndex }];
  await cluster.finish(written);
  await archiving.assertArchiveMatches();
  assertSameBytes(await archiving.restored("main", between[0]), before);
  for (const asOf of between) {
    deepStrictEqual(await cluster.rows(2, COUNT, { level: "as_of", asOf }), [[0]]);
    const options = { fromAsOf: asOf, rowsMax: 0, format: "json", timeoutMs: MS } as const;
    const { fields, rest } = await cluster.finish(cluster.node(2).diff("main", options));
    await rest.return?.();
    strictEqual(parse(fields).tables[0].added, ROWS);
  }
  await archiving.check();
  strictEqual(archiving.status.problem, undefined);
});

Deno.test("a search for a time reads a bounded number of parts per event loop turn", async () => {
  const cluster = await withTables(await NodeCluster.start(1, { ...TUNING, retainMs: MS }));
  const { reads, options: { log, clock } } = groupOf(cluster);
  // The parts get no time samples of their own, as on a node that has run for long.
  const wallMs = clock.wallMs();
  // A larger step would count as a clock jump.
  cluster.network.clock.stepWall(-900);
  const { index } = await cluster.execute(FILL);
  const entries = log.entries.bind(log);
  let readCount = 0;
  log.entries = (...range) => (readCount++, entries(...range));
  const found = reads.indexAsOf("main", { wallMs }, Infinity);
  strictEqual(readCount, 1);
  strictEqual(await cluster.finish(found), index);
  await cluster.close();
});

Deno.test("the archive and a consumer find the overwritten pages of a transaction that is stored as runs", async () => {
  await using archiving = await ArchivingCluster.start(1, {}, { checkpointBytes: 1 });
  const cluster = await withTables(archiving.cluster);
  await cluster.execute(FILL.replace("zeroblob(3000)", "format('%.42000c', 'a')"));
  await archiving.settle();
  await consume(cluster, "main");
  // This statement changes only overflow pages, and too many for the change feed to list.
  await cluster.execute("UPDATE t SET a = format('%.5000c%.37000c', 'a', 'b') WHERE rowid % 6");
  strictEqual(await consume(cluster, "main"), 500);
  await archiving.assertArchiveMatches();
});

Deno.test("the archive streams the merged files of a large transaction", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const cluster = await withTables(archiving.cluster);
  await archiving.settle();
  const { store } = archiving;
  const { pool } = groupOf(cluster).options;
  const [packPages, put] = [pool.pages.packPages.bind(pool.pages), store.put.bind(store)];
  const held = new Set<Uint8Array>();
  let heldBytesMax = 0;
  pool.pages.packPages = async (...job) => {
    const packed = await packPages(...job);
    held.add(packed.frames);
    heldBytesMax = Math.max(heldBytesMax, held.values().reduce((sum, { length }) => sum + length, 0));
    return packed;
  };
  store.put = async (name, chunks, timeMs) => {
    const accept = (chunk: Uint8Array) => (held.delete(chunk), chunk);
    return await put(name, await Array.fromAsync(chunks, accept), timeMs);
  };
  for (let second = 0; second < 18; second++) {
    await cluster.execute(
      second === 7 ? FILL.replace("zeroblob(3000)", "randomblob(20000)") : "INSERT INTO t VALUES (1)",
    );
    await archiving.wait(1_000);
  }
  ok(archiving.files().some(({ level, bytes }) => level === 1 && bytes > 11_000 * KIB));
  // Three archive levels each upload one file, and each upload buffers at most two 1 MiB chunks.
  ok(heldBytesMax > 0 && heldBytesMax < 6_500 * KIB, `${heldBytesMax} bytes were in memory`);
  await archiving.assertArchiveMatches();
});
