/** Tests points in time that the Raft log no longer has and that must come from the archive. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { addRows, ArchivingCluster, failStore, TABLE } from "../../tests/support/archiving_cluster.ts";
import { MemoryObjectStore } from "../../tests/support/memory_object_store.ts";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { LIMITS } from "../base/limits.ts";
import { CREATE_QUOTAS } from "../service/quota_table.ts";
import { SETTINGS_DATABASE } from "../base/settings.ts";
import type { RestoreAsOfOptions, RestoreAsOfResponse } from "../service/databases.ts";
import type { AsOf } from "../service/sql.ts";

interface PointInTime {
  readonly index: number;
  readonly wallMs: number;
}

/** A cluster, with or without an archive, whose database received one row per minute for five minutes. */
class Bench {
  readonly store = new MemoryObjectStore();
  cluster!: NodeCluster;
  /** The point in time just after each row was inserted. */
  readonly pointsInTime: PointInTime[] = [];

  static async start(hasArchive = true): Promise<Bench> {
    const bench = new Bench();
    const { store } = bench;
    const archive = { store, everyMs: 1_000, keepMs: 30 * 86_400_000, requestsPerSecond: 20 };
    const cluster = bench.cluster = await NodeCluster.start(2, {
      retainMs: 3_600_000,
      ...(hasArchive ? { archive } : {}),
    });
    await bench.write("CREATE TABLE t (a)");
    for (let row = 1; row <= 5; row++) {
      const { index } = await bench.write(`INSERT INTO t VALUES (${row})`);
      bench.pointsInTime.push({ index, wallMs: cluster.network.clock.wallMs() });
      await cluster.advance(60_000, 50);
    }
    return bench;
  }

  write(sql: string, database = "main") {
    return this.cluster.finish(this.cluster.write(1, sql, { database }));
  }

  /** Discards the history in every node's Raft log. */
  async forget(): Promise<void> {
    for (const { node } of this.cluster.members) {
      await this.cluster.finish(node.checkpoint("main", "full", 10_000));
    }
  }

  restore(
    name: string,
    options: Pick<RestoreAsOfOptions, "asOf"> & Partial<RestoreAsOfOptions>,
  ): Promise<RestoreAsOfResponse> {
    return this.cluster.finish(
      this.cluster.node(2).restoreAsOf(name, { replace: false, timeoutMs: 10_000, ...options }),
    );
  }

  /** Returns the contents of a backup. */
  async backup(name: string, asOf: AsOf): Promise<Uint8Array> {
    const { chunks } = await this.cluster.finish(
      this.cluster.node(2).backup(name, 10_000, "linearizable", asOf),
    );
    const parts = await this.cluster.finish(Array.fromAsync(chunks));
    return await this.cluster.finish(new Blob(parts as BlobPart[]).bytes());
  }

  async count(database: string): Promise<unknown> {
    return (await this.cluster.rows(1, "SELECT count(*) FROM t", { database }))[0]?.[0];
  }
}

Deno.test("Node.restoreAsOf() uses the Raft log if it reaches back far enough, and otherwise the archive", async () => {
  const bench = await Bench.start();
  const { pointsInTime: [, second, third] } = bench;
  const fromLog = await bench.restore("logged", { from: "main", asOf: { wallMs: third!.wallMs } });
  deepStrictEqual(
    [fromLog.shows.source, fromLog.shows.index, await bench.count("logged")],
    ["log", third!.index, 3],
  );
  await bench.forget();
  for (const asOf of [{ wallMs: second!.wallMs + 100 }, { index: second!.index }]) {
    const { shows, index } = await bench.restore("main", { asOf, replace: true });
    strictEqual(index, bench.cluster.node(1).changeIndex("main"));
    deepStrictEqual([shows.source, shows.index, shows.damaged], ["archive", second!.index, []]);
    strictEqual(await bench.count("main"), 2);
    await bench.write("INSERT INTO t VALUES (9)");
  }
  for (const { disk } of bench.cluster.members) deepStrictEqual(disk.list("tmp"), []);
  await bench.cluster.close();
});

Deno.test("Node.restoreAsOf() restores a dropped database, and replaces an existing one only on request", async () => {
  const bench = await Bench.start();
  const { pointsInTime: [first], cluster } = bench;
  const asOf = { wallMs: first!.wallMs };
  await rejects(bench.restore("main", { asOf }), {
    code: "database_exists",
    message: "Cannot restore database main: it already exists, and `replace` is not set",
  });
  strictEqual(await bench.count("main"), 5);
  await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
  await cluster.advance(10_000, 50);
  const { shows } = await bench.restore("main", { asOf });
  deepStrictEqual([shows.source, await bench.count("main")], ["archive", 1]);
  await cluster.close();
});

Deno.test("Node.restoreAsOf() releases its view when its upload is rejected", async () => {
  const bench = await Bench.start(false);
  const { cluster, pointsInTime: [first] } = bench;
  await bench.write(CREATE_QUOTAS, SETTINGS_DATABASE);
  await bench.write("INSERT INTO quotas (database, size_bytes) VALUES ('copy', 1000000)", SETTINGS_DATABASE);
  await cluster.advance(1_000, 50);
  const options = { from: "main", asOf: { index: first!.index }, replace: true, timeoutMs: 10_000 };
  const both = await cluster.finish(
    Promise.allSettled([1, 2].map(() => cluster.node(2).restoreAsOf("copy", options))),
  );
  deepStrictEqual(both.map(({ status }) => status), ["fulfilled", "rejected"]);
  await bench.forget();
  await cluster.close();
});

Deno.test("Node.restoreAsOf() errors give the requested time and the available range", async () => {
  const [archived, alone] = [await Bench.start(), await Bench.start(false)];
  const asOf: AsOf = { wallMs: 86_400_000 };
  for (const bench of [archived, alone]) await bench.forget();
  const dated = /1970-01-02T00:00:00.000Z/;
  for (
    const [bench, found] of [
      [archived, /memory has it from 20\S+Z to 20\S+Z; choose a later time$/],
      [alone, /this node's history begins at 20\S+Z/],
    ] as const
  ) {
    for (
      const attempt of [
        () => bench.restore("other", { from: "main", asOf }),
        () => bench.backup("main", asOf),
      ]
    ) {
      await rejects(attempt(), ({ code, message }) => {
        ok(code === "view_expired" && dated.test(message) && found.test(message), message);
        return true;
      });
    }
  }
  await rejects(archived.restore("other", { from: "nothing", asOf }), { code: "database_not_found" });
  await rejects(archived.restore("other", { from: "main", asOf: { index: 1_798_225_872 } }), {
    code: "bad_request",
    message: /^Cannot use index 1798225872: the log ends at \d+\. A number is a log index/,
  });
  for (const { cluster } of [archived, alone]) await cluster.close();
});

Deno.test("Node.backup() uses the archive for a time that the log no longer has, and leaves no temporary files", async () => {
  const bench = await Bench.start();
  const { pointsInTime: [, second], cluster } = bench;
  const before = await bench.backup("main", { wallMs: second!.wallMs });
  await bench.forget();
  deepStrictEqual(await bench.backup("main", { wallMs: second!.wallMs }), before);
  const { chunks } = await cluster.finish(
    cluster.node(1).backup("main", 10_000, "linearizable", { wallMs: second!.wallMs }),
  );
  await chunks.return?.();
  deepStrictEqual(cluster.member(1).disk.list("tmp"), []);
  await cluster.close();
});

Deno.test("Node.changes() lists changes from both the Raft log and the archive", async () => {
  const bench = await Bench.start();
  const { pointsInTime, cluster } = bench;
  const changesOf = async (name = "main", untilMs?: number) =>
    (await cluster.finish(cluster.node(2).changes(name, untilMs))).map((
      { index, source },
    ) => [index, source]);
  const indexes = pointsInTime.map(({ index }) => index);
  deepStrictEqual((await changesOf()).slice(-5), indexes.map((index) => [index, "log"]));
  await bench.forget();
  await bench.write("INSERT INTO t VALUES (6)");
  const changes = await changesOf();
  deepStrictEqual(changes.slice(-6, -1), indexes.map((index) => [index, "archive"]));
  deepStrictEqual(changes.at(-1)?.[1], "log");
  deepStrictEqual((await changesOf("main", pointsInTime[2]!.wallMs + 1_000)).at(-1), [indexes[2], "archive"]);
  await rejects(changesOf("nothing"), { code: "database_not_found" });
  await cluster.close();
});

Deno.test("a time that the archive has not reached is rejected, unless the database has not changed since", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const { cluster, leader } = archiving;
  for (const name of ["main", "idle"]) await archiving.write(TABLE, name);
  await archiving.settle();
  const before = { wallMs: archiving.wallMs };
  archiving.store.beforePut = () => failStore("it is full");
  await archiving.write(addRows());
  await archiving.wait(10_000);
  const lacking = { wallMs: archiving.wallMs };
  await archiving.wait(100);
  await archiving.write(addRows());
  await cluster.finish(leader.checkpoint("main", "full", 10_000));
  const restore = (from: string, asOf: AsOf) =>
    cluster.finish(leader.restoreAsOf("copy", { from, asOf, replace: true, timeoutMs: 10_000 }));

  await rejects(restore("main", lacking), {
    code: "view_expired",
    message:
      /^Cannot restore main: memory lacks the changes since 20\S+Z; restore an earlier time, or run walraft status to see why/,
  });
  deepStrictEqual(cluster.member(1).disk.list("tmp"), []);
  strictEqual((await restore("main", before)).shows.source, "archive");
  await restore("idle", lacking);
});

Deno.test("a node limits concurrent fetches from the archive", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const { cluster, leader, store } = archiving;
  await archiving.write(TABLE);
  await archiving.settle();
  const asOf = { wallMs: archiving.wallMs };
  await archiving.wait(100);
  await cluster.finish(leader.dropDatabase("main", 10_000));
  const slow = Promise.withResolvers<void>();
  const get = store.get.bind(store);
  store.get = (name, range) => slow.promise.then(() => get(name, range));
  const restore = (name: string) =>
    leader.restoreAsOf(name, { from: "main", asOf, replace: false, timeoutMs: 10_000 });

  const fetching = Array.from({ length: LIMITS.archiveFetchesMax }, (_, i) => restore(`copy-${i}`));
  await archiving.wait(100);
  await rejects(cluster.finish(restore("one-more")), { code: "queue_full" });
  slow.resolve();
  await cluster.finish(Promise.all(fetching));
  await cluster.finish(restore("one-more"));
});

Deno.test("another cluster's archive indexes do not count as proof that the archive is current", async () => {
  await using first = await ArchivingCluster.start(1);
  await first.write(TABLE);
  for (let count = 0; count < 10; count++) await first.write(addRows(1));
  await first.settle();
  await using second = await ArchivingCluster.start(1, { store: first.store }, {}, 2);
  const { cluster, leader } = second;
  await second.write(TABLE);
  await second.wait(10_000);
  const asOf = { wallMs: second.wallMs };
  await second.wait(100);
  await second.write(addRows());
  await cluster.finish(leader.checkpoint("main", "full", 10_000));
  const restored = leader.restoreAsOf("copy", { from: "main", asOf, replace: false, timeoutMs: 10_000 });
  await rejects(cluster.finish(restored), { code: "view_expired", message: /lacks the changes since/ });
});

Deno.test("a branch of the current state never comes from the archive, even if it needs a restore", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const { cluster, leader } = archiving;
  const { reads } = leader.member.group;
  await archiving.write(TABLE);
  await archiving.settle();
  await archiving.write(addRows(1));
  const late = Promise.withResolvers<void>();
  const copied = reads.copied.bind(reads);
  reads.copied = () => {
    reads.copied = copied;
    return late.promise;
  };
  const branched = leader.branch("main", { name: SETTINGS_DATABASE, timeoutMs: 10_000 });
  await archiving.until(() => reads.copied === copied);
  await archiving.write(addRows(1));
  await cluster.finish(leader.checkpoint("main", "full", 10_000));
  late.resolve();
  strictEqual((await cluster.finish(branched)).shows.source, "log");
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t", { database: SETTINGS_DATABASE }), [[2]]);
});
