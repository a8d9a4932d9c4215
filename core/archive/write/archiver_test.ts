import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import {
  addRows,
  ArchivingCluster,
  assertSameBytes,
  DisturbedStore,
  failStore,
  SHORT_PERIODS,
  TABLE,
} from "../../../tests/support/archiving_cluster.ts";
import { metric } from "../../../tests/support/node_cluster.ts";
import { emptyDatabasePage } from "../../pages/database_header.ts";
import { ownerName, PROGRESS_PREFIX } from "../names.ts";
import { fingerprintOf, takeOverArchive } from "../owners.ts";

const DAY_MS = 86_400_000;

/** Starts a cluster with a database of about 100 pages that has been archived and verified. */
async function withData(...options: Parameters<typeof ArchivingCluster.start>): Promise<ArchivingCluster> {
  const archiving = await ArchivingCluster.start(...options);
  await archiving.write(TABLE);
  await archiving.write(addRows(400));
  await archiving.settle();
  await archiving.until(() => archiving.status.provenMs !== undefined);
  await archiving.wait(5_000);
  return archiving;
}

const isSmall = (archiving: ArchivingCluster): boolean =>
  archiving.files().findLast(({ level }) => level === 0)!.bytes < archiving.files()[0]!.bytes / 4;

async function killLeader(archiving: ArchivingCluster): Promise<number> {
  const { nodeId } = archiving.leader;
  await archiving.cluster.restart(nodeId);
  await archiving.until(() => archiving.cluster.leader?.node.isReady() === true);
  return nodeId;
}

Deno.test("Archiver's idle request rate does not grow with the number of databases, even after a full restart", async () => {
  await using archiving = await withData(3);
  const { store, cluster } = archiving;
  for (let i = 0; i < 20; i++) await archiving.write(TABLE, `d${i}`);
  await archiving.settle();
  await archiving.wait(5_000);
  store.requests.length = 0;
  await archiving.wait(10 * SHORT_PERIODS.leaseRenewalMs);
  ok(store.requests.length <= 90, `${store.requests.length} requests`);
  strictEqual(archiving.status.behindMs, 0);

  store.requests.length = 0;
  for (const id of [1, 2, 3]) await cluster.restart(id);
  await archiving.settle();
  await archiving.wait(SHORT_PERIODS.leaseRenewalMs);
  ok(store.requests.filter((request) => !request.includes(" _walraft/")).length <= 7, "one patrol at most");
  strictEqual([...store.objects.keys()].filter((name) => name.startsWith(PROGRESS_PREFIX)).length, 1);
  ok(archiving.status.provenMs !== undefined, "the time of the last check is in the archive");
});

Deno.test("Archiver on a new leader uploads only the changed pages that its predecessor missed", async () => {
  await using archiving = await withData(3);
  for (let round = 0; round < 3; round++) {
    await archiving.write(addRows());
    await killLeader(archiving);
    await archiving.assertArchiveMatches();
    ok(isSmall(archiving));
    await archiving.wait(5_000);
  }
  for (const { node } of archiving.cluster.members) strictEqual(node.member.group.options.changed?.count, 0);
});

Deno.test("Archiver archives databases that predate --archive, even after log compaction", async () => {
  const archiving = new ArchivingCluster({}, {});
  const { archive } = archiving.tuning;
  await using plain = await ArchivingCluster.start(1, {}, { logBytesMax: 2 ** 20 });
  delete plain.tuning.archive;
  await plain.cluster.restart(1);
  await plain.until(() => plain.cluster.leader !== undefined);
  for (const name of ["a", "b"]) await plain.write(TABLE, name);
  for (let round = 0; round < 12; round++) await plain.write(addRows(100), "b");
  await plain.until(() => metric(plain.leader, "log_first_index") > 6);

  plain.tuning.archive = { ...archive!, store: plain.store };
  await plain.cluster.restart(1);
  for (const name of ["a", "b"]) await plain.assertArchiveMatches(name);
});

Deno.test("Archiver reports a failing store without blocking writes or compaction, and then catches up", async () => {
  await using archiving = await withData(3, {}, { logBytesMax: 2 ** 21 });
  const { store, cluster } = archiving;
  store.beforePut = () => failStore("it answers 503");
  const first = metric(archiving.leader, "log_first_index");
  for (let round = 0; round < 40; round++) {
    await archiving.write("UPDATE t SET name = hex(randomblob(500)) WHERE id < 60");
  }
  await archiving.wait(20_000);
  ok(metric(archiving.leader, "log_first_index") > first + 20);
  for (const { node } of cluster.members) {
    const { archive } = await cluster.finish(node.cluster());
    match(archive?.problem ?? "", /it answers 503/);
    ok(metric(node, "archive_behind_seconds") >= 18);
    strictEqual(metric(node, "archive_failing"), 1);
  }
  // Move to another leader, an hour later.
  cluster.network.clock.stepWall(3_600_000);
  const { nodeId } = archiving.leader;
  await cluster.finish(archiving.leader.transferLeadership(nodeId % 3 + 1, 10_000));
  await archiving.wait(3_000);
  ok(archiving.status.behindMs >= 20_000, "the new leader knows how far behind the archive is");
  store.beforePut = () => {};
  await archiving.assertArchiveMatches();
  ok(isSmall(archiving));
  await archiving.wait(2_000);
  deepStrictEqual(archiving.events("archive_failed").length, 2, "once for each leader");
  strictEqual(archiving.events("archive_resumed").length, 1);
});

Deno.test("Archiver does not write a file twice after a lost response", async () => {
  await using archiving = await withData(1);
  const { store } = archiving;
  store.afterPut = (name) => {
    if (!name.startsWith("main/")) return;
    store.afterPut = () => {};
    failStore("the connection was lost");
  };
  await archiving.write(addRows());
  await archiving.assertArchiveMatches();
  await archiving.write(addRows());
  await archiving.assertArchiveMatches();
  deepStrictEqual(archiving.files().filter(({ level }) => level === 0).map(({ last }) => last), [2, 3]);
});

Deno.test("Archiver's slow uploads block neither writes nor other databases, and a deposed leader's upload is harmless", async () => {
  await using archiving = await withData(3);
  const { store, cluster } = archiving;
  const late = Promise.withResolvers<void>();
  let isHeld = false;
  store.beforePut = (name) => {
    if (isHeld || !name.startsWith("main/")) return;
    isHeld = true;
    return late.promise;
  };
  await archiving.write(addRows());
  await archiving.until(() => isHeld);
  await archiving.write(TABLE, "other");
  await archiving.until(() => archiving.files("other").length > 0);

  await cluster.finish(archiving.leader.transferLeadership(archiving.leader.nodeId % 3 + 1, 10_000));
  await archiving.write(addRows());
  await archiving.assertArchiveMatches();
  const before = archiving.files();
  late.resolve();
  await archiving.wait(3_000);
  deepStrictEqual(archiving.files(), before);
});

Deno.test("Archiver archives the last changes of a dropped or replaced database", async () => {
  await using archiving = await withData(3, { everyMs: 5_000 });
  const { cluster } = archiving;
  const first = await archiving.live();
  for (const end of ["replace", "drop"]) {
    await archiving.write(addRows());
    const last = await archiving.live();
    await archiving.wait(100);
    const { wallMs } = archiving;
    await archiving.wait(100);
    const { leader } = archiving;
    await cluster.finish(
      end === "drop"
        ? leader.dropDatabase("main", 10_000)
        : leader.restore("main", ReadableStream.from([first]), 10_000),
    );
    await archiving.settle();
    assertSameBytes(await archiving.restored("main", { wallMs }), last, end);
  }
  await rejects(archiving.restored(), /it was dropped at/);
  strictEqual(archiving.leader.member.group.options.store.gone.size, 0);
  await archiving.write(TABLE);
  await archiving.assertArchiveMatches();
});

Deno.test("Archiver detects a drop that no node remembers", async () => {
  await using archiving = await withData(1, {}, { logBytesMax: 2 ** 21 });
  const { store, cluster } = archiving;
  store.beforePut = () => failStore("it is full");
  const { index } = await cluster.finish(archiving.leader.dropDatabase("main", 10_000));
  await archiving.write(TABLE, "other");
  while (metric(archiving.leader, "log_first_index") <= index) await archiving.write(addRows(100), "other");
  await cluster.restart(1);
  store.beforePut = () => {};
  await archiving.assertArchiveMatches("other");
  await rejects(archiving.restored(), /it was dropped at/);
});

Deno.test("Archiver lengthens and reports its interval when busy databases exceed the request budget", async () => {
  await using archiving = await ArchivingCluster.start(1, { requestsPerSecond: 8 });
  const names = Array.from({ length: 24 }, (_, i) => `d${i}`);
  const writeAll = (sql: string) =>
    archiving.cluster.finish(
      Promise.all(names.map((database) => archiving.cluster.write(1, sql, { database }))),
    );
  await writeAll(TABLE);
  await archiving.until(() => archiving.status.waitingCount > 16);
  ok(archiving.status.intervalMs >= 2_000, "the queue length raises the interval immediately");
  const [sinceMs, before] = [archiving.wallMs, archiving.store.requests.length];
  for (let second = 0; second < 20; second++) {
    await writeAll("INSERT INTO t (name) VALUES ('x')");
    await archiving.wait(1_000);
  }
  const perSecond = (archiving.store.requests.length - before) / (archiving.wallMs - sinceMs) * 1_000;
  ok(perSecond > 6 && perSecond < 10, `${perSecond} requests a second`);
  ok(archiving.status.intervalMs >= 3_000, `every ${archiving.status.intervalMs} ms`);
  ok(names.every((name) => archiving.files(name).length >= 2), "every database was uploaded repeatedly");
  await archiving.settle();
  await archiving.wait(1_100);
  strictEqual(archiving.status.intervalMs, 1_000);
});

Deno.test("Archiver stops archiving, but not the node, if the store overwrites objects", async () => {
  const store = new DisturbedStore();
  store.beforePut = (name) => void store.objects.delete(name);
  await using archiving = await ArchivingCluster.start(1, { store });
  await archiving.write(TABLE);
  await archiving.wait(5_000);
  match(archiving.status.problem ?? "", /overwrites existing objects/);
  deepStrictEqual(archiving.files(), []);
});

Deno.test("Archiver pauses while any node has a different archive or none", async () => {
  await using archiving = await withData(3);
  const { cluster, tuning } = archiving;
  const { archive } = tuning;
  const other = Object.assign(new DisturbedStore(), { name: "elsewhere" });
  const problemAt = async (id: number) =>
    (await cluster.finish(cluster.node(id).cluster())).archive?.problem ?? "";
  const count = archiving.files().length;

  tuning.archive = { ...archive!, store: other };
  await cluster.restart(3);
  await archiving.wait(3_000);
  await archiving.write(addRows());
  await archiving.wait(3_000);
  for (const id of [1, 2, 3]) {
    match(await problemAt(id), /^node 3 has the archive elsewhere, but other nodes have memory; start all/);
  }

  delete tuning.archive;
  await cluster.restart(3);
  await archiving.wait(3_000);
  match(await problemAt(2), /^node 3 has no archive/);
  await cluster.finish(archiving.leader.transferLeadership(3, 10_000));
  await archiving.wait(12_000);
  match(await problemAt(2), /^node 3 has no archive/);
  ok(metric(cluster.node(2), "archive_behind_seconds") > 15);
  deepStrictEqual([archiving.files().length, other.objects.size], [count, 0]);

  tuning.archive = archive!;
  await cluster.restart(3);
  await archiving.assertArchiveMatches();
});

Deno.test("Archiver stops writing after another cluster takes over the archive", async () => {
  await using archiving = await withData(1);
  const note = JSON.stringify({ version: 1, clusterId: "successor", timeMs: archiving.wallMs });
  await archiving.store.put(ownerName(2), [new TextEncoder().encode(note)], archiving.wallMs);
  const before = archiving.files();
  await archiving.wait(SHORT_PERIODS.leaseRenewalMs + 100);
  await archiving.write(addRows());
  await archiving.wait(5_000);
  match(archiving.status.problem ?? "", /is the archive of cluster successor/);
  deepStrictEqual(archiving.files(), before);
});

Deno.test("Archiver keeps the previous owner's history after a takeover with an older state", async () => {
  await using lost = await withData(1);
  const { store } = lost;
  await lost.write(addRows());
  await lost.settle();
  const [wallMs, last] = [lost.wallMs + 1_000, await lost.live()];
  lost.leader.member.group.archive.stop();

  // Both clusters' clocks start at the same time, so the new cluster's last change looks older than the first
  // cluster's last change. Running `recover` on a lagging node has the same effect.
  await using next = await ArchivingCluster.start(1, { store }, {}, 2);
  await next.write(TABLE);
  next.cluster.network.clock.stepWall(60_000);
  const { clusterId } = next.leader.member.group.options;
  ok(await takeOverArchive(store, (await fingerprintOf(store))!, clusterId, next.wallMs));
  await next.assertArchiveMatches();
  assertSameBytes(await next.restored("main", { wallMs }), last);
  assertSameBytes(await next.restored("main", { wallMs: next.wallMs }), await next.live());
});

for (const when of ["idle", "busy", "stopped"]) {
  Deno.test(`Archiver reports and refills an archive that is emptied while the cluster is ${when}`, async () => {
    await using archiving = await withData(1);
    await archiving.write(TABLE, "other");
    await archiving.settle();
    archiving.store.objects.clear();
    if (when === "busy") await archiving.write(addRows());
    if (when === "stopped") await archiving.cluster.restart(1);
    await archiving.wait(6_000);
    for (const name of ["main", "other"]) await archiving.assertArchiveMatches(name);
    await archiving.cluster.restart(1);
    await archiving.settle();
    match(archiving.status.flaw ?? "", /the archive was found empty/);
    strictEqual(archiving.events("archive_lost").length, 1);
    await archiving.check();
    strictEqual(archiving.status.flaw, undefined);
  });
}

for (
  const [when, prefix] of [
    ["idle", "main/"],
    ["busy", "main/"],
    ["idle", "main/0009/"],
    ["busy", "main/0000/"],
  ]
) {
  Deno.test(`Archiver reports and repairs the deletion of ${prefix} while the database is ${when}`, async () => {
    await using archiving = await withData(1);
    await archiving.write(addRows());
    await archiving.settle();
    for (const { name } of archiving.files()) {
      if (name.startsWith(prefix!)) archiving.store.objects.delete(name);
    }
    if (when === "busy") await archiving.write(addRows());
    else await archiving.wait(3 * SHORT_PERIODS.leaseRenewalMs);
    await archiving.assertArchiveMatches();
    match(archiving.status.flaw ?? "", /files of database main were found missing/);
  });
}

Deno.test("Archiver recognizes its own files after the notes were deleted", async () => {
  await using archiving = await withData(1);
  const { objects } = archiving.store;
  for (const name of objects.keys()) if (name.startsWith("_walraft/")) objects.delete(name);
  await archiving.cluster.restart(1);
  await archiving.write(addRows());
  await archiving.assertArchiveMatches();
});

Deno.test("Archiver preserves the lag across a full restart while the store fails", async () => {
  await using archiving = await withData(3);
  const { store, cluster } = archiving;
  store.beforePut = () => failStore("it answers 503");
  await archiving.write(addRows());
  await archiving.wait(30_000);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2, 3]) await cluster.boot(id);
  await archiving.wait(3_000);
  ok(archiving.status.behindMs >= 30_000, `${archiving.status.behindMs} ms behind`);
  store.beforePut = () => {};
  await archiving.assertArchiveMatches();
  await archiving.wait(3_000);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2, 3]) await cluster.boot(id);
  for (const { node } of cluster.members) ok(metric(node, "archive_behind_seconds") < 5);
});

/** Replaces `main` with an empty database that has 512-byte pages. */
async function changePageSize({ cluster, leader }: ArchivingCluster): Promise<void> {
  await cluster.finish(leader.restore("main", ReadableStream.from([emptyDatabasePage(512)]), 10_000));
}

Deno.test("Archiver keeps a deposed leader from reusing the file number of a page size change", async () => {
  await using archiving = await withData(3);
  const { store, cluster } = archiving;
  const late = Promise.withResolvers<void>();
  let isHeld = false;
  store.beforePut = (name) => {
    if (isHeld || !name.startsWith("main/")) return;
    isHeld = true;
    return late.promise;
  };
  await archiving.write(addRows());
  await archiving.until(() => isHeld);
  store.beforePut = () => failStore("it is down");
  await cluster.finish(archiving.leader.transferLeadership(archiving.leader.nodeId % 3 + 1, 10_000));
  await changePageSize(archiving);
  store.beforePut = () => {};
  await archiving.assertArchiveMatches();
  const before = archiving.files();
  late.resolve();
  await archiving.wait(1_000);
  deepStrictEqual(archiving.files(), before);
});

Deno.test("Archiver keeps a page size change restorable if its snapshot fails, and the next leader adds the snapshot", async () => {
  await using archiving = await withData(1);
  const { store } = archiving;
  await archiving.write(addRows(1));
  await archiving.settle();
  store.beforePut = (name) => name.startsWith("main/0009/") ? failStore("it is down") : undefined;
  await changePageSize(archiving);
  await archiving.until(() => archiving.status.problem !== undefined);
  assertSameBytes(await archiving.restored(), await archiving.live());
  await archiving.cluster.restart(1);
  store.beforePut = () => {};
  await archiving.assertArchiveMatches();
  deepStrictEqual(archiving.files().slice(-2).map(({ level, last }) => [level, last]), [[0, 3], [9, 3]]);
});

Deno.test("Archiver writes a drop note for a restored database that is dropped early, but not for a skipped one", async () => {
  await using lost = await withData(1);
  await lost.write(TABLE, "skipped");
  await lost.settle();
  lost.leader.member.group.archive.stop();
  await using next = await ArchivingCluster.start(1, { store: lost.store }, {}, 2);
  await next.write(TABLE);
  await next.cluster.finish(next.leader.dropDatabase("main", 10_000));
  await next.cluster.finish(next.leader.takeOverArchive(await fingerprintOf(lost.store)));
  await next.settle();
  await next.check();
  await rejects(next.restored(), /it was dropped at/);
  assertSameBytes(await next.restored("skipped"), await lost.live("skipped"));
});

Deno.test("Archiver archives the last changes when a node stops without a successor", async () => {
  const archiving = await withData(1, { everyMs: 60_000 });
  await archiving.write(addRows());
  const last = await archiving.live();
  await archiving.cluster.close();
  assertSameBytes(await archiving.restored(), last);
});

Deno.test("Archiver archives the right bytes when two databases repeatedly swap names", async () => {
  await using archiving = await withData(3);
  const { cluster } = archiving;
  await archiving.write(TABLE, "other");
  const swap = () =>
    cluster.finish(
      archiving.leader.rollback("main", {
        target: { database: "other" },
        keepAs: "other",
        timeoutMs: 10_000,
      }),
    );
  for (const isArchivedBetween of [false, true]) {
    await swap();
    await archiving.write(addRows(), "other");
    if (isArchivedBetween) await archiving.settle();
    await swap();
    await archiving.write("UPDATE t SET name = 'x' || id WHERE id = 3");
    for (const name of ["main", "other"]) await archiving.assertArchiveMatches(name);
  }
});

Deno.test("Archiver does not carry a timestamp from a clock that was years ahead into later files", async () => {
  await using archiving = await withData(1);
  const { clock } = archiving.cluster.network;
  clock.stepWall(3_000 * DAY_MS);
  await archiving.write(TABLE, "other");
  clock.stepWall(-3_000 * DAY_MS);
  await archiving.write(addRows());
  await archiving.settle();
  await archiving.wait(1_000);
  assertSameBytes(await archiving.restored("main", { wallMs: archiving.wallMs }), await archiving.live());
  await archiving.cluster.finish(archiving.leader.dropDatabase("main", 10_000));
  await archiving.settle();
  await rejects(archiving.restored("main", { wallMs: archiving.wallMs }), /it was dropped at/);
});

Deno.test("Archiver writes nothing from a data directory replaced with an older copy, however far its log grows", async () => {
  await using archiving = await withData(1);
  const { cluster } = archiving;
  const member = cluster.member(1);
  cluster.crash(1);
  const copy = member.disk.clone(1);
  await cluster.boot(1);
  await archiving.settle();
  for (let id = 1; id <= 3; id++) await archiving.write(`UPDATE t SET name = 'lost' WHERE id = ${50 * id}`);
  await archiving.settle();
  await archiving.wait(5_000);
  const before = archiving.files();

  cluster.crash(1);
  Object.assign(member, { disk: copy });
  await cluster.boot(1);
  for (let round = 0; round < 2; round++) {
    await archiving.wait(3_000);
    for (let row = 0; row < 10; row++) await archiving.write(addRows(1));
    await archiving.wait(5_000);
    deepStrictEqual(archiving.files(), before);
    match(archiving.status.problem ?? "", /a data directory was copied or replaced with an older copy/);
    await cluster.restart(1);
  }
});

Deno.test("Archiver numbers a new database's files after the leftovers of an interrupted deletion", async () => {
  await using archiving = await withData(1);
  const { cluster, store } = archiving;
  await archiving.write(addRows());
  await cluster.finish(archiving.leader.dropDatabase("main", 10_000));
  await archiving.settle();
  for (const { name } of archiving.files()) store.objects.delete(name);
  await archiving.wait(5_000);
  await cluster.restart(1);
  await archiving.settle();
  await archiving.write(TABLE);
  await archiving.assertArchiveMatches();
});
