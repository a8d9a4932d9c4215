import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { addRows, assertSameBytes, failStore, TABLE } from "../../../tests/support/archiving_cluster.ts";
import { CopiedCluster } from "../../../tests/support/copied_cluster.ts";
import { metric } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { readRemains, recoverData } from "../../node/start/recover_data.ts";
import { parseProgressName, PROGRESS_PREFIX, progressName } from "../names.ts";
import { fingerprintOf } from "../owners.ts";
import { decodeProgress, encodeProgress } from "../progress.ts";

const SMALL_LOG = { logBytesMax: 2 ** 21 };
const insert = (name: string): string => `INSERT INTO t (name) VALUES ('${name}')`;

async function withData(size: number): Promise<CopiedCluster> {
  const original = await CopiedCluster.original(size, SMALL_LOG);
  for (const sql of [TABLE, insert("both"), addRows(100)]) await original.write(sql);
  await original.settle();
  await original.until(() => original.status.provenMs !== undefined);
  return original;
}

/** Writes rows until every running node has compacted its Raft log past the current index. */
async function compact(cluster: CopiedCluster, database = "main"): Promise<void> {
  const { index } = await cluster.write(addRows(1), database) as { index: number };
  const running = () => cluster.cluster.members.filter(({ node }) => node.isReady());
  while (running().some(({ node }) => metric(node, "log_first_index") <= index + 1)) {
    await cluster.write("UPDATE t SET name = hex(randomblob(500)) WHERE length(name) > 100", database);
    await cluster.write(addRows(5), database);
  }
}

async function expectConflict(cluster: CopiedCluster, reason: RegExp): Promise<void> {
  await cluster.until(() => cluster.status.hasConflict === true);
  await cluster.wait(1_100);
  match(cluster.status.problem ?? "", reason);
  match(cluster.status.problem ?? "", /run "walraft take-archive"/);
  for (const { node } of cluster.cluster.members) strictEqual(metric(node, "archive_conflict"), 1);
  ok(cluster.events("archive_conflict").length > 0);
}

/**
 * Stops the original cluster and starts a copy. To the copy, the cluster appears to have moved. The copy then
 * archives a change of its own.
 */
async function overtaken(
  size: number,
): Promise<{ original: CopiedCluster; copy: CopiedCluster; wallMs: number }> {
  const original = await withData(size);
  await original.stop();
  const copy = original.copy();
  await copy.start();
  await copy.write(insert("copy"));
  await copy.write(TABLE, "staging");
  await copy.assertArchiveMatches();
  await copy.wait(1_000);
  original.syncClock(copy);
  return { original, copy, wallMs: copy.wallMs };
}

for (const size of [1, 3]) {
  Deno.test(`copies: after ${size} copied nodes write first, the original stops until it takes the archive back`, async () => {
    const { original, copy, wallMs } = await overtaken(size);
    const before = original.objectNames(true);
    await original.start();
    await expectConflict(original, /changes up to index \d+ that this cluster never made/);
    await original.write(insert("original"));
    await compact(original);
    original.kill();
    await original.start();
    await expectConflict(original, /never made/);
    deepStrictEqual(original.objectNames(true), before);
    const restoredFrom = await fingerprintOf(original.store);
    strictEqual(
      (await original.cluster.finish(original.leader.takeOverArchive(restoredFrom))).isContinued,
      false,
    );
    await rejects(original.namesAsOf({ wallMs }, "staging"), /written by another cluster, or by a copy/);

    await original.takeArchive(size);
    await original.assertArchiveMatches();
    strictEqual(original.status.hasConflict, undefined);
    ok(before.every((name) => name.includes("/progress/") || original.store.objects.has(name)));
    await rejects(original.restored("staging"), /it was dropped/);
    for (let id = 1; id <= size; id++) {
      deepStrictEqual(await original.namesAsOf({ wallMs }, "main", id), ["both"]);
    }
    await original.check();
    strictEqual(original.status.flaw, undefined);

    await copy.write(insert("late"));
    await expectConflict(copy, /never made/);
    await original.assertArchiveMatches();
  });
}

Deno.test("copies: equal terms and indexes are not mistaken for equal histories, even after compaction", async () => {
  const original = await withData(1);
  await original.stop();
  const copy = original.copy();
  original.store.beforePut = () => failStore("it is down");
  await original.start();
  const { index } = await original.write(insert("original")) as { index: number };
  const term = metric(original.leader, "raft_term");
  await original.write(TABLE, "other");
  await original.write(addRows(100), "other");
  await compact(original, "other");
  original.kill();
  original.store.beforePut = () => {};

  await copy.start();
  await copy.write(insert("copy"));
  await copy.assertArchiveMatches();
  deepStrictEqual([copy.files().at(-1)?.index, metric(copy.leader, "raft_term")], [index, term]);
  await copy.stop();
  await original.start();
  await expectConflict(original, /never made/);
  await original.takeArchive();
  await original.assertArchiveMatches();
});

Deno.test("copies: a file from another history is never extended, even if the progress note does not show it", async () => {
  const { original, copy } = await overtaken(1);
  await copy.stop();
  for (const name of original.objectNames(true)) {
    if (name.startsWith(PROGRESS_PREFIX)) original.store.objects.delete(name);
  }
  const before = original.objectNames();
  await original.start();
  for (let row = 0; row < 5; row++) await original.write(insert("original"));
  await expectConflict(original, /changes to (main|staging) up to index/);
  deepStrictEqual(original.objectNames(), before);
});

for (const size of [1, 3]) {
  Deno.test(`copies: ${size} nodes copied from a running, idle cluster write and delete nothing`, async () => {
    const original = await withData(size);
    await original.wait(3_000);
    const copy = original.copy();
    const before = original.objectNames();
    await copy.start();
    await copy.write(insert("copy"));
    await copy.runWith(original, 8_000);
    await expectConflict(copy, /on original-\d was writing to it while this cluster ran/);
    await original.stop();
    copy.kill();
    await copy.start();
    await copy.wait(10_000);
    deepStrictEqual(original.objectNames(), before);
    await original.start();
    await original.write(insert("original"));
    await original.assertArchiveMatches();
    deepStrictEqual(original.events("archive_failed"), []);
  });
}

Deno.test("copies: a stopped cluster that is moved archives immediately, and uploads only changed pages", async () => {
  const original = await withData(3);
  await original.stop();
  const moved = original.copy("moved");
  await moved.start();
  await moved.write(insert("moved"));
  await moved.assertArchiveMatches();
  deepStrictEqual(moved.events("archive_failed"), []);
  ok(moved.files().findLast(({ level }) => level === 0)!.stamp!.base !== 0);
});

Deno.test("copies: a killed node that is moved to another host archives after the old one has stayed inactive", async () => {
  const original = await withData(1);
  original.kill();
  const moved = original.copy("moved");
  await moved.start();
  await moved.write(insert("moved"));
  await moved.until(() => /may still be writing/.test(moved.status.problem ?? ""));
  await moved.assertArchiveMatches();
  deepStrictEqual(moved.events("archive_conflict"), []);
});

Deno.test("copies: a copy that runs briefly without archiving a change does not stop the original", async () => {
  const original = await withData(1);
  await original.stop();
  const [older, idle] = [original.copy("older"), original.copy("idle")];
  for (let round = 0; round < 3; round++) {
    await idle.start();
    await idle.wait(3_000);
    await idle.stop();
  }
  await original.start();
  await original.write(insert("original"));
  await original.assertArchiveMatches();
  await original.stop();

  const before = original.objectNames(true);
  await older.start();
  await expectConflict(older, /never made/);
  await older.stop();
  deepStrictEqual(original.objectNames(true), before);
  await original.start();
  await original.write(insert("again"));
  await original.assertArchiveMatches();
  deepStrictEqual(original.events("archive_failed"), []);
});

Deno.test("copies: the fork flag that an older release sets stops the older copy, not the original", async () => {
  const original = await withData(1);
  const older = original.copy();
  await original.write(insert("original"));
  await original.settle();
  await original.stop();
  const name = original.objectNames(true).find((name) => name.startsWith(PROGRESS_PREFIX))!;
  const { clusterId, index, check } = decodeProgress(original.store.objects.get(name)!.bytes)!;
  original.store.objects.set(name, {
    bytes: encodeProgress({ clusterId, index, check, isForked: true }),
    writtenMs: 0,
  });
  await older.start();
  await expectConflict(older, /never made/);
  await original.start();
  await original.write(insert("again"));
  await original.assertArchiveMatches();
});

Deno.test("copies: a drop in the other history does not affect this cluster's history", async () => {
  const original = await withData(1);
  await original.stop();
  const copy = original.copy();
  await copy.start();
  await copy.cluster.finish(copy.leader.dropDatabase("main", 10_000));
  await copy.settle();
  await copy.stop();
  original.syncClock(copy);
  const { wallMs } = original;
  await original.start();
  await expectConflict(original, /never made/);
  await original.takeArchive();
  await original.assertArchiveMatches();
  await compact(original);
  deepStrictEqual(await original.namesAsOf({ wallMs }), ["both"]);
});

Deno.test("copies: a node that joins by snapshot learns which files are the cluster's own", async () => {
  const { original, copy, wallMs } = await overtaken(1);
  await copy.stop();
  await original.start();
  await expectConflict(original, /never made/);
  await original.takeArchive();
  await original.write(insert("original"));
  await compact(original);
  await original.cluster.add(2);
  await original.wait(5_000);
  ok(metric(original.cluster.node(2), "log_first_index") > 10);
  await original.cluster.finish(original.leader.transferLeadership(2, 10_000));
  await original.assertArchiveMatches();
  deepStrictEqual(await original.namesAsOf({ wallMs }, "main", 2), ["both"]);
});

async function recovered(original: CopiedCluster): Promise<CopiedCluster> {
  const copy = original.copy();
  copy.cluster.members.length = 1;
  const { disk } = copy.cluster.member(1);
  await copy.cluster.finish(
    recoverData(disk, await copy.cluster.finish(readRemains(disk)), new SeededRandom(3), copy.wallMs),
  );
  await copy.start();
  await copy.write(insert("copy"));
  return copy;
}

Deno.test("copies: a recovered copy leaves the archive to the cluster that is still running", async () => {
  const original = await withData(3);
  const copy = await recovered(original);
  const before = original.objectNames();
  await copy.runWith(original, 8_000);
  await expectConflict(copy, /was writing to it while this cluster ran/);
  deepStrictEqual(original.objectNames(), before);
  strictEqual(original.status.problem, undefined);
});

Deno.test("copies: a cluster takes its archive back from a recovered copy, and never reads that copy's files", async () => {
  const original = await withData(3);
  await original.stop();
  const copy = await recovered(original);
  await copy.write(TABLE, "staging");
  await copy.assertArchiveMatches();
  await copy.wait(1_000);
  original.syncClock(copy);
  const { wallMs } = original;
  await original.start();
  await expectConflict(original, /took it over from this cluster/);
  await original.write(insert("original"));
  await compact(original);
  await original.takeArchive();
  await original.assertArchiveMatches();
  deepStrictEqual(await original.namesAsOf({ wallMs }), ["both"]);
  await rejects(original.restored("staging"), /it was dropped/);

  await expectConflict(copy, /took it over from this cluster/);
  assertSameBytes(await original.restored(), await original.live());
});

Deno.test("copies: a takeover changes nothing while archiving works", async () => {
  const original = await withData(1);
  const before = original.objectNames();
  await original.takeArchive();
  await original.wait(5_000);
  deepStrictEqual(original.objectNames(), before);
});

Deno.test("copies: a restore rejects a file that is based on a different state", async () => {
  const original = await withData(1);
  await original.stop();
  const copy = original.copy();
  const shared = new Map(original.store.objects);
  await copy.start();
  await copy.write(insert("copy"));
  await copy.settle();
  await copy.stop();
  const { name } = copy.files().findLast(({ level }) => level === 0)!;
  const [foreign, state] = [copy.store.objects.get(name)!, await copy.restored()];
  original.store.objects.clear();
  for (const entry of shared) original.store.objects.set(...entry);
  await original.start();
  for (let row = 0; row < 2; row++) {
    await original.write(insert("original"));
    await original.settle();
  }
  original.store.objects.set(name, foreign);
  assertSameBytes(await original.restored(), state);
  await original.check();
  match(original.status.flaw ?? "", /is based on a different state than the one in main\/0000/);
  await original.assertArchiveMatches();
});

for (const isListed of [true, false]) {
  const when = isListed ? "right after" : "during";
  Deno.test(`copies: a progress note that is replaced ${when} its listing raises no alarm`, async () => {
    const original = await withData(1);
    await original.stop();
    const { store } = original;
    const list = store.list.bind(store);
    // The previous leader writes its last note and removes the one before it.
    store.list = async function* (prefix, after) {
      const objects = await Array.fromAsync(list(prefix, after));
      if (prefix !== PROGRESS_PREFIX) return yield* objects;
      store.list = list;
      const { name } = objects.at(-1)!;
      store.objects.set(progressName(parseProgressName(name)! + 1), store.objects.get(name)!);
      store.objects.delete(name);
      if (isListed) yield* objects;
    };
    await original.start();
    const alarms = new Set<string | undefined>();
    for (let step = 0; step < 40; step++) {
      alarms.add(original.status.problem ?? original.status.flaw);
      await original.wait(25);
    }
    deepStrictEqual([...alarms], [undefined]);
    await original.assertArchiveMatches();
  });
}

Deno.test("copies: a failover from a member without a host identity does not delay archiving", async () => {
  const original = await withData(3);
  const { nodeId } = original.leader;
  original.anonymous.add(nodeId);
  await original.wait(25_000);
  original.cluster.crash(nodeId);
  await original.until(() => (original.cluster.leader?.id ?? nodeId) !== nodeId);
  await original.write(insert("after"));
  await original.settle();
  deepStrictEqual(original.events("archive_failed"), []);
});

Deno.test("copies: a conflict ends when the unknown writer turns out to be the former leader", async () => {
  await using original = await CopiedCluster.original(1);
  const { cluster } = original;
  // The new nodes ignore archive reports, so they do not learn the site of node 1.
  for (const id of [2, 3]) {
    const { node } = await cluster.add(id);
    node.member.group.archive.accept = () => original.store.name;
  }
  await original.until(() => metric(cluster.node(1), "voters") === 3);
  await original.write(TABLE);
  // Without Raft ticks, node 1 does not notice the partition and keeps renewing its progress note.
  cluster.node(1).member.group.driver.tick = () => {};
  cluster.network.partition([1], [2, 3]);
  await original.until(() => original.status.hasConflict === true);
  cluster.network.partition([1], [2, 3], false);
  await original.wait(10_000);
  strictEqual(original.status.problem, undefined);
  await original.write(insert("after"));
  await original.assertArchiveMatches();
});
