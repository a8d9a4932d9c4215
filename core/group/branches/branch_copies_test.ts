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
  const bench = await BranchCluster.start(3, tuning);
  bench.holdCopies(3);
  await bench.branch("main", "test");
  await bench.insert("test", 1);
  await bench.catchUp(3);
  strictEqual(bench.store(3).uncopied.size, 1);
  return bench;
}

/** Crashes all nodes and corrupts one log entry on node 3. */
function corruptEntry(bench: BranchCluster, index: number): void {
  const { log, disk } = bench.cluster.node(3).member.group.options;
  const position = log.positionOf(index);
  const { list } = log.segments();
  const at = list.findLastIndex(({ startPosition }) => startPosition <= position);
  const path = `raft/log/${disk.list("raft/log")[at]}`;
  for (const id of [1, 2, 3]) bench.crash(id);
  bench.cluster.member(3).disk.flipBit(path, position - list[at]!.startPosition + 20, 1);
}

function happened({ cluster }: BranchCluster, name: string, node: number): boolean {
  return cluster.events.some((event) => event.name === name && event.facts.node === node);
}

Deno.test("a node serves other databases but neither reads nor checkpoints a branch until it has copied it", async () => {
  const bench = await withSlowMember({ checkpointAgeMs: 100 });
  const { cluster } = bench;
  const stale = { database: "test", level: "stale", timeoutMs: 1_000 } as const;
  await rejects(cluster.rows(3, COUNT, stale), { code: "index_not_reached", message: /copy of the branch/ });
  await rejects(cluster.finish(cluster.node(3).backup("test", 1_000)), { code: "index_not_reached" });
  await bench.insert("main", 2);
  deepStrictEqual(await cluster.rows(3, COUNT), [[ROW_COUNT + 2]]);
  deepStrictEqual(cluster.member(3).disk.list("db").filter((name) => name.startsWith("test")), []);
  const waiting = cluster.rows(3, COUNT, { database: "test" });
  await cluster.advance(200);
  bench.releaseCopies(3);
  deepStrictEqual(await waiting, [[ROW_COUNT + 1]]);
  await bench.mustHave("test", await bench.pages(1, "test"));
  await bench.close();
});

Deno.test("a backup that waited for a branch copy reports the index of its contents", async () => {
  const bench = await withSlowMember();
  const backup = bench.cluster.node(3).backup("test", 10_000, "stale");
  const written = await bench.insert("test", 1);
  await bench.catchUp(3);
  bench.releaseCopies(3);
  const { index, chunks } = await bench.cluster.finish(backup);
  await bench.cluster.finish(Array.fromAsync(chunks));
  strictEqual(index, written.index);
  await bench.close();
});

Deno.test("a disk failure during a copy is fatal and the copy is not retried", async () => {
  const bench = await withSlowMember();
  const { cluster } = bench;
  const { disk, fatal } = cluster.member(3);
  let failureCount = 0;
  disk.onOperation = ({ kind, path }) => {
    if (kind === "rename" && path === "db/test.db" && ++failureCount < 3) {
      throw new Error("Input/output error");
    }
  };
  bench.releaseCopies(3);
  await cluster.advance(1_000);
  deepStrictEqual([fatal.splice(0).length, failureCount], [1, 1]);
  disk.onOperation = undefined;
  await cluster.restart(3);
  await bench.mustHave("test", await bench.pages(1, "test"));
  await bench.close();
});

Deno.test("a node that becomes leader before it has copied a branch loses no writes (promise 5)", async () => {
  const bench = await withSlowMember();
  const { cluster } = bench;
  await cluster.finish(cluster.node(1).transferLeadership(3, 10_000));
  const write = cluster.write(3, "INSERT INTO t (bytes) VALUES (1)", { database: "test" });
  await bench.insert("main", 1, 3);
  await cluster.advance(500);
  bench.releaseCopies(3);
  await cluster.finish(write);
  deepStrictEqual(await cluster.rows(2, COUNT, { database: "test" }), [[ROW_COUNT + 2]]);
  await bench.mustHave("test", await bench.pages(3, "test"));
  await bench.close();
});

for (const fate of ["written", "dropped", "replaced"] as const) {
  Deno.test(`a node copies a branch after a restart even if the source was ${fate} and the log is full (promise 3)`, async () => {
    const bench = await BranchCluster.start(3, SMALL_LOG);
    const { cluster } = bench;
    await bench.branch("main", "busy");
    await bench.churn("busy", 0.6 * MIB);
    await bench.churn("main", 1);
    const pages = await bench.pages(1, "main");
    bench.crash(3);
    // A running copy would keep the log from growing.
    cluster.member(3).branchGate = new DeadlyGate();
    await cluster.boot(3);
    await bench.branch("main", "test");
    if (fate === "written") await bench.churn("main", 1);
    else if (fate === "dropped") await cluster.finish(cluster.node(1).dropDatabase("main", 1_000));
    else {
      const { chunks } = await cluster.finish(cluster.node(1).backup("busy", 1_000));
      await cluster.finish(cluster.node(1).restore("main", chunks, 10_000));
    }
    await bench.churn("busy", 2.5 * MIB);
    ok(happened(bench, "log_limit_reached", 3) && happened(bench, "branch_not_copied", 3));
    bench.crash(3);
    await cluster.boot(3);
    await bench.mustHave("test", pages);
    ok(!happened(bench, "snapshot_installed", 3));
    await bench.close();
  });
}

Deno.test("a node remembers a staged branch after its entry is compacted away", async () => {
  const bench = await BranchCluster.start(3, SMALL_LOG);
  await bench.churn("main", MIB);
  const pages = await bench.pages(1, "main");
  bench.holdCopies(1);
  const made = bench.begin("main", "test");
  await bench.churn("main", 0.9 * MIB);
  ok(!bench.cluster.node(2).member.group.featureGate.areInLog);
  await bench.cluster.restart(2);
  bench.releaseCopies(1);
  await bench.cluster.finish(made);
  await bench.mustHave("test", pages);
  await bench.close();
});

Deno.test("a node copies a branch of a branch even if both sources were dropped", async () => {
  const bench = await withSlowMember();
  const { cluster } = bench;
  await bench.branch("test", "last");
  await bench.insert("last", 1);
  for (const name of ["main", "test"]) await cluster.finish(cluster.node(1).dropDatabase(name, 1_000));
  await cluster.advance(500);
  bench.crash(3);
  await cluster.boot(3);
  await bench.mustHave("last", await bench.pages(1, "last"));
  await bench.close();
  deepStrictEqual(cluster.member(3).disk.list("db"), ["last.db", "last.meta", "last.sum"]);
});

Deno.test("a node exits if it lost the files of a branch whose source has since been checkpointed", async () => {
  const bench = await BranchCluster.start(1);
  const { cluster } = bench;
  await bench.branch("main", "test");
  await bench.insert("main", 1);
  await bench.checkpoint(1, "main");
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
  const bench = await withSlowMember(SMALL_LOG);
  await bench.churn("main", 5 * MIB);
  ok(bench.logBytes(3) <= 2 * MIB, `${bench.logBytes(3)} bytes`);
  bench.releaseCopies(3);
  for (const name of ["main", "test"]) await bench.mustHave(name, await bench.pages(1, name));
  await bench.close();
});

Deno.test("a snapshot replaces a copy in progress and transfers only pages that differ from the source", async () => {
  const bench = await withSlowMember(SMALL_LOG);
  const { cluster } = bench;
  await bench.insert("main", 1);
  await cluster.advance(1_000);
  bench.crash(3);
  await bench.branch("main", "busy");
  await bench.churn("busy", 3 * MIB);
  await cluster.finish(cluster.node(1).dropDatabase("busy", 1_000));
  bench.holdCopies(3);
  await cluster.boot(3);
  const pages = await bench.pages(1, "test");
  await bench.mustHave("test", pages);
  const { keptPages } = cluster.events.find(({ name }) => name === "snapshot_fetched")?.facts ?? {};
  ok(keptPages as number >= ROW_COUNT, `${keptPages} pages were kept`);
  bench.releaseCopies(3);
  await cluster.advance(500);
  await cluster.restart(3);
  await bench.mustHave("test", pages);
  await bench.close();
});

Deno.test("a snapshot includes a branch that the sender has not copied yet", async () => {
  const bench = await BranchCluster.start(3, SMALL_LOG);
  const { cluster } = bench;
  bench.crash(3);
  await bench.churn("main", 3 * MIB);
  const pages = await bench.pages(1, "main");
  bench.holdCopies(1);
  const made = bench.begin("main", "test");
  await bench.churn("main", 1);
  await cluster.boot(3);
  await cluster.until(() => happened(bench, "snapshot_installed", 3));
  bench.releaseCopies(1);
  await cluster.finish(made);
  await bench.mustHave("test", pages);
  ok(!happened(bench, "branch_copied", 3));
  await bench.close();
});

Deno.test("a corrupt source page is detected and repaired in the branch", async () => {
  const bench = await BranchCluster.start();
  const pages = await bench.pages(1, "main");
  bench.cluster.member(3).disk.flipBit("db/main.db", 5 * 4_096 + 2_000, 1);
  await bench.branch("main", "test");
  await rejects(bench.pages(3, "test"), { code: "data_damaged" });
  await bench.cluster.until(() => happened(bench, "damage_repaired", 3));
  await bench.mustHave("test", pages);
  await bench.close();
});

Deno.test("a branch is intact after a power failure at any step of its copy (promise 4)", async () => {
  const bench = await BranchCluster.start();
  const { cluster } = bench;
  const { disk } = cluster.member(3);
  await bench.checkpoint(3, "main");
  await bench.insert("main", 2);
  for (let step = 1, isCopied = false; !isCopied; step++) {
    const name = `test${step}`;
    bench.holdCopies(3);
    await bench.branch("main", name);
    await bench.write(name, "UPDATE t SET bytes = 1 WHERE id = 1");
    await bench.catchUp(3);
    await cluster.advance(700, 50);
    disk.crashAtOperation(disk.operationCount + step);
    bench.releaseCopies(3);
    await cluster.until(() => disk.isDown || (isCopied = bench.store(3).uncopied.size === 0));
    // Let the process hit the failed disk and exit.
    await cluster.advance(50);
    bench.crash(3);
    cluster.member(3).fatal.length = 0;
    await cluster.boot(3);
    await bench.mustHave(name, await bench.pages(1, name), [3]);
    ok(!isCopied || step > 10);
  }
  await bench.close();
});

Deno.test("verify reports an uncopied branch, and recover copies it", async () => {
  const bench = await withSlowMember();
  const { cluster } = bench;
  await bench.churn("main", 1);
  const pages = [await bench.pages(1, "main"), await bench.pages(1, "test")];
  await bench.catchUp(3);
  for (const id of [1, 2, 3]) bench.crash(id);
  const { disk } = cluster.member(3);
  deepStrictEqual((await verifyData(disk)).filter(({ state }) => state !== "ok"), [
    { what: "branch test", state: "note", text: "will be copied from main at the next start" },
  ]);
  await recoverData(disk, await readRemains(disk), new SeededRandom(1));
  await cluster.boot(3);
  deepStrictEqual([await bench.pages(3, "main"), await bench.pages(3, "test")], pages);
  await cluster.finish(cluster.node(3).stop());
});

Deno.test("recover abandons a branch if its source has a corrupt log entry before the branch point", async () => {
  const bench = await BranchCluster.start();
  const { cluster } = bench;
  const { index } = await bench.write("main", "DELETE FROM t WHERE id = 1");
  bench.holdCopies(3);
  await bench.branch("main", "test");
  await cluster.advance(1_000);
  corruptEntry(bench, index);
  const { disk } = cluster.member(3);
  const remains = await readRemains(disk);
  deepStrictEqual(remains.plan.databases.map(({ name, state }) => [name, state]), [["main", "cut"], [
    "test",
    "lost",
  ]]);
  await recoverData(disk, remains, new SeededRandom(1));
  await cluster.boot(3);
  deepStrictEqual((await cluster.finish(cluster.node(3).listDatabases())).map(({ name }) => name), ["main"]);
  await cluster.finish(cluster.node(3).stop());
});

Deno.test("recover abandons a branch whose entry is corrupt even if the catalog lists it", async () => {
  const bench = await BranchCluster.start(3, SMALL_LOG);
  const { cluster } = bench;
  await bench.churn("main", 0.6 * MIB);
  for (const id of [1, 2, 3]) await bench.checkpoint(id, "main");
  bench.holdCopies(3);
  const { shows: { index } } = await bench.branch("main", "test");
  await bench.churn("test", 0.6 * MIB);
  await cluster.advance(1_000);
  const { disk } = cluster.member(3);
  ok(readCatalog(disk)?.databases.some(({ name }) => name === "test"));
  corruptEntry(bench, index);
  const { plan } = await readRemains(disk);
  strictEqual(plan.databases.find(({ name }) => name === "test")?.state, "lost");
});
