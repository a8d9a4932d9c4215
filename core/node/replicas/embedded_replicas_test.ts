/** Tests the positions and history of embedded replicas, on full nodes that retain nothing by default. */
import { deepStrictEqual, notStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import type { NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { HEADER_BYTES } from "../../pages/database_header.ts";
import type { FramesResponse } from "../../service/replicas.ts";

const PAGE = LIMITS.replicaPageBytes;
const MS = 10_000;
const MIB = 1024 * 1024;
const START_AGAIN = { code: "view_expired", message: /delete the local file/ };

async function start(size: number, tuning: NodeTuning = {}): Promise<NodeCluster> {
  // Every change is checkpointed as soon as nothing holds it.
  const cluster = await NodeCluster.start(size, { checkpointBytes: 1, ...tuning });
  await cluster.execute("CREATE TABLE t (v)");
  return cluster;
}

/** Follows the protocol as libSQL's client does, and keeps the pages in memory. */
class Replica {
  readonly #cluster: NodeCluster;
  pages: Uint8Array[] = [];
  generation = 0;
  frames = 0;

  constructor(cluster: NodeCluster) {
    this.#cluster = cluster;
  }

  static async open(cluster: NodeCluster, id: NodeId = 1): Promise<Replica> {
    const replica = new Replica(cluster);
    replica.generation = await cluster.finish(cluster.node(id).startReplica("main", MS));
    replica.pages = await pagesOf(cluster, cluster.node(id).exportReplica("main", replica.generation, MS));
    return replica;
  }

  read(id: NodeId, first = this.frames + 1): Promise<FramesResponse> {
    const request = { database: "main", generation: this.generation, first, count: 128, timeoutMs: MS };
    return this.#cluster.finish(this.#cluster.node(id).readFrames(request));
  }

  /** Syncs through the nodes in turn, and compares the result with a backup. */
  async sync(...ids: NodeId[]): Promise<void> {
    for (let turn = 0, isInTransaction = false;; turn++) {
      const { frames, pages, generation } = await this.read(ids[turn % ids.length]!);
      frames.forEach(({ pageNumber, pageCount }, i) => {
        this.pages[pageNumber - 1] = pages.slice(i * PAGE, (i + 1) * PAGE);
        isInTransaction = pageCount === 0;
        if (!isInTransaction) this.pages.length = pageCount;
      });
      this.frames += frames.length;
      if (frames.length > 0) continue;
      ok(!isInTransaction);
      if (generation === this.generation) break;
      [this.generation, this.frames] = [this.generation + 1, 0];
    }
    const expected = await pagesOf(this.#cluster, this.#cluster.node(ids[0]!).backup("main", MS));
    const withoutHeader = ([first, ...rest]: Uint8Array[]) => [first!.subarray(HEADER_BYTES), ...rest];
    deepStrictEqual(withoutHeader(this.pages), withoutHeader(expected));
  }
}

async function pagesOf(
  cluster: NodeCluster,
  file: Promise<{ readonly chunks: AsyncIterable<Uint8Array> }>,
): Promise<Uint8Array[]> {
  const chunks = await cluster.finish(file.then(({ chunks }) => Array.fromAsync(chunks)));
  return chunks.flatMap((chunk) =>
    Array.from(
      { length: chunk.length / PAGE },
      (_, i) => Uint8Array.from(chunk.subarray(i * PAGE, (i + 1) * PAGE)),
    )
  );
}

async function insert(cluster: NodeCluster, bytes = 5_000, database = "main"): Promise<void> {
  await cluster.execute(`INSERT INTO t VALUES (randomblob(${bytes}))`, database);
}

async function discardHistory(cluster: NodeCluster, id: NodeId): Promise<void> {
  await cluster.finish(cluster.node(id).checkpoint("main", "full", MS));
}

Deno.test("a replica's position means the same pages on every node, through restarts and VACUUM", async () => {
  const cluster = await start(3);
  const replica = await Replica.open(cluster, 2);
  const initial = [...replica.pages];
  for (const sql of ["INSERT INTO t VALUES (randomblob(700000))", "DELETE FROM t", "VACUUM"]) {
    await cluster.execute(sql);
  }
  await insert(cluster);
  const expected = await replica.read(1);
  // Wait until only the replicated hold keeps the history.
  await cluster.advance(LIMITS.feedWindowMs + 15_000, 50);
  await cluster.finish(cluster.node(2).stop());
  await cluster.boot(2);
  await cluster.restart(1);
  await cluster.advance(3_000, 25);
  for (const id of [1, 2, 3]) {
    deepStrictEqual(await replica.read(id), expected);
    const later = await Replica.open(cluster, id);
    deepStrictEqual([later.generation, later.pages], [replica.generation, initial]);
  }
  await replica.sync(1, 2, 3);
  await rejects(replica.read(1, replica.frames + 2), START_AGAIN);
  await cluster.close();
});

Deno.test("a generation ends after about 16 MiB, at the same transaction for every replica", async () => {
  const cluster = await start(1, { logBytesMax: 128 * MIB });
  const [eager, late] = [await Replica.open(cluster), await Replica.open(cluster)];
  const first = eager.generation;
  for (let i = 0; i < 5; i++) {
    await cluster.execute(`INSERT INTO t (v) VALUES (randomblob(${4.5 * MIB}))`);
    if (i >= 2) await eager.sync(1);
  }
  await late.sync(1);
  strictEqual(eager.generation, first + 1);
  deepStrictEqual([late.generation, late.frames], [eager.generation, eager.frames]);
  const fresh = await Replica.open(cluster);
  strictEqual(fresh.generation, first + 1);
  await fresh.sync(1);
  await cluster.close();
});

Deno.test("a node without the history asks the others, and reports expiry only if all of them lack it", async () => {
  const cluster = await start(3);
  const [current, behind] = [await Replica.open(cluster), await Replica.open(cluster)];
  await insert(cluster);
  for (const id of [1, 2]) await discardHistory(cluster, id);
  cluster.crash(3);
  await rejects(current.read(2), { code: "index_not_reached", message: /node 3, which may have them/ });
  await cluster.boot(3);
  await cluster.advance(2_000, 25);
  await current.sync(2);
  await cluster.advance(2_000, 25);
  await discardHistory(cluster, 3);
  await rejects(behind.read(1), START_AGAIN);
  // The stored mark lets a current replica continue without any history.
  await insert(cluster);
  await current.sync(1, 2, 3);
  const fresh = await Replica.open(cluster);
  notStrictEqual(fresh.generation, current.generation);
  await insert(cluster);
  for (const replica of [fresh, current]) await replica.sync(3, 2, 1);
  await cluster.close();
});

Deno.test("other databases' writes expire only a replica that is behind, and snapshots expire none", async () => {
  const cluster = await start(3, { logBytesMax: 8 * MIB });
  await cluster.execute("CREATE TABLE t (v)", "other");
  const [current, behind] = [await Replica.open(cluster), await Replica.open(cluster)];
  await insert(cluster);
  await current.sync(1);
  await cluster.advance(2_000, 25);
  cluster.crash(3);
  for (let i = 0; i < 24; i++) {
    await cluster.execute(`REPLACE INTO t (rowid, v) VALUES (1, randomblob(${MIB / 2}))`, "other");
    await cluster.advance(100, 25);
  }
  await cluster.boot(3);
  await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
  await insert(cluster);
  await current.sync(3);
  await rejects(behind.read(3), START_AGAIN);
  await cluster.close();
});

Deno.test("a restore, a rollback, a drop and a re-creation each invalidate every position", async () => {
  const cluster = await start(1);
  const node = cluster.node(1);
  const rollBack = (database: string, keepAs: string) =>
    node.rollback("main", { target: { database }, keepAs, timeoutMs: MS });
  await cluster.finish(node.branch("main", { name: "past", timeoutMs: MS }));
  const replacements: (() => Promise<unknown>)[] = [
    async () => node.restore("main", (await node.backup("main", MS)).chunks, MS),
    () => rollBack("past", "undone"),
    // This returns the name to the database that had it two steps ago.
    () => rollBack("undone", "redone"),
    () => node.dropDatabase("main", MS).then(() => node.createDatabase("main", true, MS)),
    () => node.dropDatabase("main", MS),
  ];
  const replicas: Replica[] = [];
  for (const replace of replacements) {
    const replica = await Replica.open(cluster);
    await cluster.execute(`CREATE TABLE t${replicas.length} (v)`);
    await replica.sync(1);
    for (const earlier of replicas) await rejects(earlier.read(1, 1), START_AGAIN);
    replicas.push(replica);
    await cluster.finish(replace());
    await rejects(replica.read(1), START_AGAIN);
  }
  await cluster.close();
});

Deno.test("an idle replica causes no writes, and a database without replicas keeps no history", async () => {
  const cluster = await start(1);
  const node = cluster.node(1);
  await cluster.execute("CREATE TABLE t (v)", "other");
  const replica = await Replica.open(cluster);
  for (const database of ["main", "other"]) await insert(cluster, 10, database);
  await replica.sync(1);
  await cluster.advance(2_000, 25);
  const before = node.changeIndex(SETTINGS_DATABASE);
  await replica.sync(1);
  await Replica.open(cluster);
  await cluster.advance(2_000, 25);
  strictEqual(node.changeIndex(SETTINGS_DATABASE), before);
  const other = await cluster.finish(node.describeDatabase("other"));
  strictEqual(other.checkpointIndex, other.index);
  await rejects(cluster.finish(node.startReplica(SETTINGS_DATABASE, MS)), { code: "bad_request" });
  await cluster.close();
});
