/** A cluster with limits so low that a small table spills and commits in parts. */
import { NodeCluster, type NodeTuning } from "./node_cluster.ts";

export const KIB = 1_024;
/** With these limits, a table of 1 MB is four times larger than memory. */
export const LIMITS = {
  spillAfterBytes: 64 * KIB,
  transactionBytesMax: 256 * KIB,
  temporaryBytesMax: 256 * KIB,
  entryBytesMax: 32 * KIB,
  cacheKib: 64,
};
export const RUN = { timeoutMs: 60_000, format: "json", rowShape: "arrays", needsWriter: true } as const;
export const fill = (count = 2_000) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) ` +
  "INSERT INTO t (a, b) SELECT i, format('%.500c', char(65 + i % 26)) || i FROM n";

export async function start(size: number, tuning: NodeTuning = {}) {
  const cluster = await NodeCluster.start(size, { limits: LIMITS, ...tuning });
  await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)");
  await cluster.execute("CREATE TABLE t (a)", "other");
  return cluster;
}

export const count = async (cluster: NodeCluster, id: number, database = "main") =>
  (await cluster.rows(id, "SELECT count(*) FROM t", { database }))[0]![0];
export const storeOf = (cluster: NodeCluster, id: number) => cluster.node(id).member.group.options.store;
export const activeWrite = (cluster: NodeCluster) => cluster.node(1).member.group.writes.active("main")[0]!;

/** Starts a large write on node 1, and returns when some of its parts are committed. */
export async function beginParts(cluster: NodeCluster, rows: number, timeoutMs = 60_000) {
  const written = cluster.write(1, fill(rows), { timeoutMs });
  written.catch(() => {});
  const store = storeOf(cluster, 1);
  await cluster.until(() => store.snapshotIndex + 2 < store.publishedIndex);
  return { written };
}
