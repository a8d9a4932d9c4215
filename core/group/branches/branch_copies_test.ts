import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { BranchCluster, ROW_COUNT } from "../../../tests/support/branch_cluster.ts";
import { Gate, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { readRemains, recoverData } from "../../node/start/recover_data.ts";
import { verifyData } from "../../node/start/verify_data.ts";
import { readCatalog } from "../../pages/catalog.ts";

const MIB = 1024 * 1024;
const COUNT = "SELECT count(*) FROM t";
const SMALL_LOG = { logBytesMax: 2 * MIB };

/** A gate that kills every executor that reaches it. */
class DeadlyGate extends Gate {
  override get opened(): Promise<void> {
    return Promise.reject(new Error("out of memory"));
  }
}

/**
 * Starts a cluster in which the branch `test` is visible and has one more row than `main`, but node 3 has not
 * copied it.
 */
async function withSlowMember(tuning: NodeTuning = {}): Promise<BranchCluster> {
  const cluster = await BranchCluster.start(3, tuning);
  cluster.holdCopies(3);
  await cluster.branch("main", "test");
  await cluster.insert("test", 1);
  await cluster.catchUp(3);
  strictEqual(cluster.store(3).uncopied.size, 1);
  return cluster;
}

/** Crashes all nodes and corrupts one log entry on node 3. */
function corruptEntry(cluster: BranchCluster, index: number): void {
  const { log, disk } = cluster.node(3).member.group.options;
  const position = log.positionOf(index);
  const { list } = log.segments();
  const at = list.findLastIndex(({ startPosition }) => startPosition <= position);
  const path = `raft/log/${disk.list("raft/log")[at]}`;
  for (const id of [1, 2, 3]) cluster.crash(id);
  cluster.member(3).disk.flipBit(path, position - list[at]!.startPosition + 20, 1);
}

function happened(cluster: BranchCluster, name: string, node: number): boolean {
  return cluster.events.some((event) => event.name === name && event.facts.node === node);
}

Deno.test("a node serves other databases but neither reads nor checkpoints a branch until it has copied it", async () => {
  const cluster = await withSlowMember({ checkpointAgeMs: 100 });
  const stale = { database: "test", level: "stale", timeoutMs: 1_000 } as const;
  await rejects(cluster.rows(3, COUNT, stale), { code: "index_not_reached", message: /copy of the branch/ });
  await rejects(cluster.finish(cluster.node(3).backup("test", 1_000)), { code: "index_not_reached" });
  await cluster.insert("main", 2);
  deepStrictEqual(await cluster.rows(3, COUNT), [[ROW_COUNT + 2]]);
  deepStrictEqual(cluster.member(3).disk.list("db").filter((name) => name.startsWith("test")), []);
  const waiting = cluster.rows(3, COUNT, { database: "test" });
  await cluster.advance(200);
  cluster.releaseCopies(3);
  deepStrictEqual(await waiting, [[ROW_COUNT + 1]]);
  await cluster.assertPages("test", await cluster.pages(1, "test"));
  await cluster.close();
});

Deno.test("a backup that waited for a branch copy reports the index of its contents", async () => {
  const cluster = await withSlowMember();
  const backup = cluster.node(3).backup("test", 10_000, "stale");
  const written = await cluster.insert("test", 1);
  await cluster.catchUp(3);
  cluster.releaseCopies(3);
  const { index, chunks } = await cluster.finish(backup);
  await cluster.finish(Array.fromAsync(chunks));
  strictEqual(index, written.index);
  await cluster.close();
});

Deno.test("a disk failure during a copy is fatal and the copy is not retried", async () => {
  const cluster = await withSlowMember();
  const { disk, fatal } = cluster.member(3);
  let failureCount = 0;
  disk.onOperation = ({ kind, path }) => {
    if (kind === "rename" && path === "db/test.db" && ++failureCount < 3) {
      throw new Error("Input/output error");
    }
  };
  cluster.releaseCopies(3);
  await cluster.advance(1_000);
  deepStrictEqual([fatal.splice(0).length, failureCount], [1, 1]);
  disk.onOperation = undefined;
  await cluster.restart(3);
  await cluster.assertPages("test", await cluster.pages(1, "test"));
  await cluster.close();
});

Deno.test("a node that becomes leader before it has copied a branch loses no writes (promise 5)", async () => {
  const cluster = await withSlowMember();
  await cluster.finish(cluster.node(1).transferLeadership(3, 10_000));
  const write = cluster.write(3, "INSERT INTO t (bytes) VALUES (1)", { database: "test" });
  await cluster.insert("main", 1, 3);
  await cluster.advance(500);
  cluster.releaseCopies(3);
  await cluster.finish(write);
  deepStrictEqual(await cluster.rows(2, COUNT, { database: "test" }), [[ROW_COUNT + 2]]);
  await cluster.assertPages("test", await cluster.pages(3, "test"));
  await cluster.close();
});

for (const fate of ["written", "dropped", "replaced"] as const) {
  Deno.test(`a node copies a branch after a restart even if the source was ${fate} and the log is full (promise 3)`, async () => {
    const cluster = await BranchCluster.start(3, SMALL_LOG);
    await cluster.branch("main", "busy");
    await cluster.churn("busy", 0.6 * MIB);
    await cluster.churn("main", 1);
    const pages = await cluster.pages(1, "main");
    cluster.crash(3);
    // A running copy would keep the log from growing.
    cluster.member(3).branchGate = new DeadlyGate();
    await cluster.boot(3);
    await cluster.branch("main", "test");
    if (fate === "written") await cluster.churn("main", 1);
    else if (fate === "dropped") await cluster.finish(cluster.node(1).dropDatabase("main", 1_000));
    else {
      const { chunks } = await cluster.finish(cluster.node(1).backup("busy", 1_000));
      await cluster.finish(cluster.node(1).restore("main", chunks, 10_000));
    }
    await cluster.churn("busy", 2.5 * MIB);
    ok(happened(cluster, "log_limit_reached", 3) && happened(cluster, "branch_not_copied", 3));
    cluster.crash(3);
    await cluster.boot(3);
    await cluster.assertPages("test", pages);
    ok(!happened(cluster, "snapshot_installed", 3));
    await cluster.close();
  });
}

Deno.test("a node remembers a staged branch after its entry is compacted away", async () => {
  const cluster = await BranchCluster.start(3, SMALL_LOG);
  await cluster.churn("main", MIB);
  const pages = await cluster.pages(1, "main");
  cluster.holdCopies(1);
  const made = cluster.begin("main", "test");
  await cluster.churn("main", 0.9 * MIB);
  const { log, store } = cluster.node(2).member.group.options;
  ok(log.firstIndex() > Math.max(...store.list().map(({ id }) => id)));
  await cluster.restart(2);
  cluster.releaseCopies(1);
  await cluster.finish(made);
  await cluster.assertPages("test", pages);
  await cluster.close();
});

Deno.test("a node copies a branch of a branch even if both sources were dropped", async () => {
  const cluster = await withSlowMember();
  await cluster.branch("test", "last");
  await cluster.insert("last", 1);
  for (const name of ["main", "test"]) await cluster.finish(cluster.node(1).dropDatabase(name, 1_000));
  await cluster.advance(500);
  cluster.crash(3);
  await cluster.boot(3);
  await cluster.assertPages("last", await cluster.pages(1, "last"));
  await cluster.close();
  deepStrictEqual(cluster.member(3).disk.list("db"), ["last.db", "last.meta", "last.sum"]);
});

Deno.test("a node exits if it lost the files of a branch whose source has since been checkpointed", async () => {
  const cluster = await BranchCluster.start(1);
  await cluster.branch("main", "test");
  await cluster.insert("main", 1);
  await cluster.checkpoint(1);
  await cluster.finish(cluster.node(1).stop());
  const { disk, fatal } = cluster.member(1);
  disk.remove("db/test.meta");
  deepStrictEqual(
    (await verifyData(disk)).filter(({ state }) => state === "damaged").map(({ what }) => what),
    [
      "branch test",
    ],
  );
  await cluster.boot(1);
  await cluster.until(() => fatal.length > 0);
  ok(String(fatal[0]).includes("Cannot copy branch test: its files are missing"));
});

Deno.test("a copying follower stays within its log limit without blocking the other nodes", async () => {
  const cluster = await withSlowMember(SMALL_LOG);
  await cluster.churn("main", 5 * MIB);
  ok(cluster.logBytes(3) <= 2 * MIB, `${cluster.logBytes(3)} bytes`);
  cluster.releaseCopies(3);
  for (const name of ["main", "test"]) await cluster.assertPages(name, await cluster.pages(1, name));
  await cluster.close();
});

Deno.test("a snapshot replaces a copy in progress and transfers only pages that differ from the source", async () => {
  const cluster = await withSlowMember(SMALL_LOG);
  await cluster.insert("main", 1);
  await cluster.advance(1_000);
  cluster.crash(3);
  await cluster.branch("main", "busy");
  await cluster.churn("busy", 3 * MIB);
  await cluster.finish(cluster.node(1).dropDatabase("busy", 1_000));
  cluster.holdCopies(3);
  await cluster.boot(3);
  const pages = await cluster.pages(1, "test");
  await cluster.assertPages("test", pages);
  const { keptPages } = cluster.events.find(({ name }) => name === "snapshot_fetched")?.facts ?? {};
  ok(keptPages as number >= ROW_COUNT, `${keptPages} pages were kept`);
  cluster.releaseCopies(3);
  await cluster.advance(500);
  await cluster.restart(3);
  await cluster.assertPages("test", pages);
  await cluster.close();
});

Deno.test("a snapshot includes a branch that the sender has not copied yet", async () => {
  const cluster = await BranchCluster.start(3, SMALL_LOG);
  cluster.crash(3);
  await cluster.churn("main", 3 * MIB);
  const pages = await cluster.pages(1, "main");
  cluster.holdCopies(1);
  const made = cluster.begin("main", "test");
  await cluster.churn("main", 1);
  await cluster.boot(3);
  await cluster.until(() => happened(cluster, "snapshot_installed", 3));
  cluster.releaseCopies(1);
  await cluster.finish(made);
  await cluster.assertPages("test", pages);
  ok(!happened(cluster, "branch_copied", 3));
  await cluster.close();
});

Deno.test("a corrupt source page is detected and repaired in the branch", async () => {
  const cluster = await BranchCluster.start();
  const pages = await cluster.pages(1, "main");
  cluster.member(3).disk.flipBit("db/main.db", 5 * 4_096 + 2_000, 1);
  await cluster.branch("main", "test");
  await rejects(cluster.pages(3, "test"), { code: "data_damaged" });
  await cluster.until(() => happened(cluster, "damage_repaired", 3));
  await cluster.assertPages("test", pages);
  await cluster.close();
});

Deno.test("a branch is intact after a power failure at any step of its copy (promise 4)", async () => {
  const cluster = await BranchCluster.start();
  const { disk } = cluster.member(3);
  await cluster.checkpoint(3);
  await cluster.insert("main", 2);
  for (let step = 1, isCopied = false; !isCopied; step++) {
    const name = `test${step}`;
    cluster.holdCopies(3);
    await cluster.branch("main", name);
    await cluster.execute("UPDATE t SET bytes = 1 WHERE id = 1", name);
    await cluster.catchUp(3);
    await cluster.advance(700, 50);
    disk.crashAtOperation(disk.operationCount + step);
    cluster.releaseCopies(3);
    await cluster.until(() => disk.isDown || (isCopied = cluster.store(3).uncopied.size === 0));
    // Let the process hit the failed disk and exit.
    await cluster.advance(50);
    cluster.crash(3);
    cluster.member(3).fatal.length = 0;
    await cluster.boot(3);
    await cluster.assertPages(name, await cluster.pages(1, name), [3]);
    ok(!isCopied || step > 10);
  }
  await cluster.close();
});

Deno.test("verify reports an uncopied branch, and recover copies it", async () => {
  const cluster = await withSlowMember();
  await cluster.churn("main", 1);
  const pages = [await cluster.pages(1, "main"), await cluster.pages(1, "test")];
  await cluster.catchUp(3);
  for (const id of [1, 2, 3]) cluster.crash(id);
  const { disk } = cluster.member(3);
  deepStrictEqual((await verifyData(disk)).filter(({ state }) => state !== "ok"), [
    { what: "branch test", state: "note", text: "will be copied from main at the next start" },
  ]);
  await recoverData(disk, await readRemains(disk), new SeededRandom(1), cluster.network.clock.wallMs());
  await cluster.boot(3);
  deepStrictEqual([await cluster.pages(3, "main"), await cluster.pages(3, "test")], pages);
  await cluster.finish(cluster.node(3).stop());
});

Deno.test("recover abandons a branch if its source has a corrupt log entry before the branch point", async () => {
  const cluster = await BranchCluster.start();
  const { index } = await cluster.execute("DELETE FROM t WHERE id = 1");
  cluster.holdCopies(3);
  await cluster.branch("main", "test");
  await cluster.advance(1_000);
  corruptEntry(cluster, index);
  const { disk } = cluster.member(3);
  const remains = await readRemains(disk);
  deepStrictEqual(remains.plan.databases.map(({ name, state }) => [name, state]), [
    ["main", "cut"],
    ["test", "lost"],
  ]);
  await recoverData(disk, remains, new SeededRandom(1), cluster.network.clock.wallMs());
  await cluster.boot(3);
  deepStrictEqual((await cluster.finish(cluster.node(3).listDatabases())).map(({ name }) => name), ["main"]);
  await cluster.finish(cluster.node(3).stop());
});

Deno.test("recover abandons a branch whose entry is corrupt even if the catalog lists it", async () => {
  const cluster = await BranchCluster.start(3, SMALL_LOG);
  await cluster.churn("main", 0.6 * MIB);
  for (const id of [1, 2, 3]) await cluster.checkpoint(id);
  cluster.holdCopies(3);
  const { shows: { index } } = await cluster.branch("main", "test");
  await cluster.churn("test", 0.6 * MIB);
  await cluster.advance(1_000);
  const { disk } = cluster.member(3);
  ok(readCatalog(disk)?.databases.some(({ name }) => name === "test"));
  corruptEntry(cluster, index);
  const { plan } = await readRemains(disk);
  strictEqual(plan.databases.find(({ name }) => name === "test")?.state, "lost");
});

Deno.test("recover copies a database that was created from a template's uncopied cleaned copy", async () => {
  const cluster = await withSlowMember();
  for (const name of ["a", "b"]) await cluster.branch("main", name, 1, { isTemplate: true });
  const pages = await cluster.pages(1, "b");
  await cluster.catchUp(3);
  for (const id of [1, 2, 3]) cluster.crash(id);
  const { disk } = cluster.member(3);
  await recoverData(disk, await readRemains(disk), new SeededRandom(1), cluster.network.clock.wallMs());
  await cluster.boot(3);
  deepStrictEqual(await cluster.pages(3, "b"), pages);
  await cluster.finish(cluster.node(3).stop());
});

Deno.test("a node can branch from a template's cleaned copy that it received in a snapshot", async () => {
  const cluster = await BranchCluster.start(3, SMALL_LOG);
  cluster.crash(3);
  await cluster.branch("main", "a", 1, { isTemplate: true });
  await cluster.churn("a", 3 * MIB);
  await cluster.boot(3);
  await cluster.catchUp(3);
  ok(cluster.events.some(({ name }) => name === "snapshot_fetched"));
  await cluster.branch("main", "b", 1, { isTemplate: true });
  await cluster.assertPages("b", await cluster.pages(1, "b"));
  await cluster.close();
});
