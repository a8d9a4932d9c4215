import { deepStrictEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { afterScript, CALL_MS, MountedFile, mountsOf } from "../../../tests/support/mounted_file.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import type { MountCommitPart } from "../../service/mounts.ts";

const TABLE = "CREATE TABLE t (x); INSERT INTO t VALUES ('é')";
const LARGE = "INSERT INTO t VALUES (printf('%.40000c', 'x'))";
const COUNT = "SELECT count(*) FROM t";
const OUTDATED = { code: "transaction_conflict" };

async function start(size: number): Promise<{ cluster: NodeCluster; file: MountedFile }> {
  const cluster = await NodeCluster.start(size);
  const file = await MountedFile.open(mountsOf(cluster, size));
  await file.commit(TABLE);
  return { cluster, file };
}

Deno.test("a new database takes its format from its first commits, even if it was already queried", async () => {
  const cluster = await NodeCluster.start(2);
  const formats = [[512, "UTF-16le", 1], [4_096, "UTF-16be", 0], [65_536, "UTF-8", 2]] as const;
  for (const [pageSize, encoding, autoVacuum] of formats) {
    const database = `size${pageSize}`;
    const file = await MountedFile.open(mountsOf(cluster, 2), database);
    const rows = (sql: string) => cluster.rows(2, sql, { database });
    deepStrictEqual([file.state.pageCount, await rows("SELECT * FROM sqlite_schema")], [0, []]);
    await file.commit(
      `PRAGMA page_size = ${pageSize}; PRAGMA auto_vacuum = ${autoVacuum}; PRAGMA journal_mode = WAL`,
    );
    deepStrictEqual(await rows("SELECT * FROM sqlite_schema"), []);
    await file.commit(`PRAGMA encoding = '${encoding}'; ${TABLE}`);
    await file.assertStored();
    deepStrictEqual(await rows("SELECT * FROM t, pragma_page_size"), [["é", pageSize]]);
    deepStrictEqual(await rows("PRAGMA encoding"), [[encoding]]);
    await file.commit("ALTER TABLE t ADD y DEFAULT 2; PRAGMA journal_mode = DELETE; VACUUM");
    await file.assertStored();
    deepStrictEqual(await rows("SELECT * FROM t"), [["é", 2]]);
  }
  await cluster.close();
});

Deno.test("a transaction in parts takes effect with its last part, and a fence voids an unfinished one", async () => {
  const { cluster, file } = await start(3);
  const { version } = file.state;
  const parts = file.partsFor(LARGE, 4_096);
  await file.send(...parts.slice(0, -1));
  deepStrictEqual([await cluster.rows(2, COUNT), (await file.fence()).version], [[[1]], version]);
  await rejects(file.send(parts.at(-1)!), OUTDATED);
  await cluster.until(() => cluster.events.some(({ name }) => name === "large_commit_voided"));
  await file.assertStored();
  equal(file.state.version, version);
  for (const part of file.partsFor(LARGE, 4_096)) {
    await file.send(part);
    await rejects(file.send(part), OUTDATED);
    await cluster.advance(100);
  }
  notEqual(file.state.version, version);
  deepStrictEqual(await cluster.rows(2, "SELECT count(*), integrity_check FROM t, pragma_integrity_check"), [[
    2,
    "ok",
  ]]);
  await cluster.close();
});

Deno.test("a fence's state includes a commit in flight, and a repeated call commits once", async () => {
  const { cluster, file } = await start(3);
  const node = cluster.node(1);
  const [part] = file.partsFor(LARGE);
  const committing = node.commitMount(part!, CALL_MS);
  await rejects(node.commitMount(part!, CALL_MS), OUTDATED);
  const replaced = rejects(node.fenceMount(file.owner, "main", CALL_MS), OUTDATED);
  const { version } = await cluster.finish(node.fenceMount(file.owner, "main", CALL_MS));
  equal(version, await committing);
  await replaced;
  await rejects(node.readMount({ ...part!, first: 1, count: 1 }, CALL_MS), OUTDATED);
  await cluster.close();
});

Deno.test("fencing needs a majority, and a delayed commit does not disturb the next fence", async () => {
  const { cluster, file } = await start(3);
  const delayed = file.partsFor(LARGE);
  cluster.network.partition([1], [2, 3]);
  await rejects(mountsOf(cluster, 1).fenceMount(file.owner, "main", 100), { retry: "safe" });
  cluster.network.partition([1], [2, 3], false);
  await file.fence();
  await rejects(file.send(...delayed), OUTDATED);
  await file.commit("DELETE FROM t");
  await file.assertStored();
  await cluster.close();
});

Deno.test("the version survives elections, checkpoints, restarts and a new index range, but a fence does not", async () => {
  const { cluster, file } = await start(3);
  const { version } = file.state;
  const changes = [
    () => cluster.finish(cluster.node(1).transferLeadership(2, CALL_MS)),
    () => cluster.checkpoint(2).then(() => cluster.restart(2)),
    () => cluster.finish(cluster.node(3).beginIndexRange(CALL_MS)),
  ];
  for (const change of changes) {
    const parts = file.partsFor(LARGE);
    await change();
    await rejects(file.send(...parts), ({ retry }) => retry !== "never");
    await file.assertStored();
    equal(file.state.version, version);
  }
  await file.commit(LARGE);
  await cluster.close();
});

Deno.test("omitted new pages are zeros, even where the file once had data", async () => {
  const { cluster, file } = await start(1);
  await file.commit(LARGE);
  await cluster.checkpoint(1);
  await file.commit("DELETE FROM t; VACUUM");
  await file.commit(Buffer.concat([afterScript(file.bytes, "INSERT INTO t VALUES (1)")], 20 * 4_096));
  await file.assertStored();
  await cluster.checkpoint(1);
  await file.assertStored();
  deepStrictEqual(await cluster.rows(1, COUNT), [[1]]);
  await cluster.close();
});

Deno.test("a transaction whose next part never arrives is voided", async () => {
  const { cluster, file } = await start(1);
  const [first, second] = file.partsFor(LARGE, 4_096);
  await file.send(first!);
  for (let ms = 0; ms <= LIMITS.mountPartPauseMsMax; ms += 5_000) {
    await cluster.advance(5_000, 500);
    await file.renew();
  }
  ok(cluster.events.some(({ name }) => name === "large_commit_voided"));
  await rejects(file.send(second!), OUTDATED);
  await cluster.close();
});

Deno.test("a transaction that waits for a smaller one times out, and commits after that one has ended", async () => {
  const { cluster, file } = await start(1);
  const other = await MountedFile.open(file.mounts, "other");
  const [first, last] = other.partsFor(TABLE, 4_096);
  await other.send(first!);
  await rejects(file.commit(LARGE, 4_096), { code: "timeout", message: /another large transaction/ });
  await other.send(last!);
  await file.fence();
  await file.commit(LARGE, 4_096);
  await cluster.close();
});

Deno.test("quotas limit a mount's growth and its commits per second", async () => {
  const { cluster, file } = await start(1);
  const quota = "'main' AS database, 8192 AS size_bytes, 2 AS writes_per_second, 0 AS executor_percent";
  await cluster.execute(`CREATE TABLE quotas AS SELECT ${quota}`, "_walraft");
  await rejects(file.commit(LARGE), { code: "database_full" });
  await file.fence();
  await file.commit("DELETE FROM t");
  await rejects(file.commit("DROP TABLE t"), { code: "rate_limited" });
  await cluster.close();
});

Deno.test("over a quota or on a full disk, a mount can delete data and reuse its pages", async () => {
  const insert = "INSERT INTO t VALUES (randomblob(100000))";
  for (const code of ["database_full", "disk_full"]) {
    const cluster = await NodeCluster.start(1, { checkpointBytes: 1e9, logBytesMax: 16 * 2 ** 20 });
    const file = await MountedFile.open(mountsOf(cluster));
    await file.commit(`PRAGMA secure_delete = OFF; CREATE TABLE t (x); ${insert}; ${insert}`);
    const { disk } = cluster.member(1);
    const quota = "'main' AS database, 8192 AS size_bytes, 0 AS writes_per_second, 0 AS executor_percent";
    if (code === "disk_full") disk.capacityBytes = disk.usedBytes + 500_000;
    else await cluster.execute(`CREATE TABLE quotas AS SELECT ${quota}`, "_walraft");
    await rejects(async () => {
      for (let count = 0; count < 20; count++) await file.commit(insert);
    }, { code });
    await file.release();
    const successor = await MountedFile.open(mountsOf(cluster), "main", "web2");
    await successor.commit("PRAGMA secure_delete = OFF; DELETE FROM t WHERE rowid < 3");
    await cluster.advance(3_000, 50);
    await successor.commit("INSERT INTO t VALUES (randomblob(20000))", 16_384);
    await successor.assertStored();
    await cluster.close();
  }
});

Deno.test("an invalid commit or read is rejected with its cause, and changes nothing", async () => {
  const { cluster, file } = await start(1);
  const [valid] = file.partsFor("INSERT INTO t VALUES (1)");
  const withByte = (offset: number, value: number) => ({ pages: valid!.pages.with(offset, value) });
  const cases: [Partial<MountCommitPart>, RegExp][] = [
    [file.partsFor("PRAGMA page_size = 1024; VACUUM")[0]!, /page size of main cannot change. Set it before/],
    [withByte(59, 2), /text encoding of main/],
    [withByte(20, 8), /reserved space/],
    [withByte(0, 0), /SQLite header/],
    [withByte(31, 3), /counts 3 pages/],
    [{ pageNumbers: [1, 1] }, /cannot follow/],
    [{ pageNumbers: [1, 3] }, /no page 3/],
    [{ pageNumbers: [1] }, /are not 1 pages/],
    [{ pageNumbers: [2], pageSize: 8_192 }, /page size of main is 4096/],
    [{ pageNumbers: [], pages: new Uint8Array(0) }, /has 0 bytes/],
    [{ pages: new Uint8Array(2 ** 21) }, /has 2097152 bytes/],
    [{ pageCount: 2 ** 32 }, /cannot have/],
  ];
  for (const [change, message] of cases) {
    const { fence } = await file.fence();
    await rejects(file.send({ ...valid!, ...change, fence }), { code: "bad_request", message });
    await rejects(file.send({ ...valid!, fence }), OUTDATED);
  }
  await file.fence();
  const [first, second] = file.partsFor(LARGE, 4_096);
  await rejects(file.send(first!, { ...second!, pageCount: 99 }), /parts of a transaction differ/);
  await rejects(file.send({ ...valid!, database: "other" }), /not part of this mount/);
  for (const range of [{ first: 0, count: 1 }, { first: 1, count: 0 }, { first: 2, count: 2 }]) {
    await rejects(file.mounts.readMount({ ...valid!, ...range }, CALL_MS), /it has 2 pages/);
  }
  await file.assertStored();
  const empty = await MountedFile.open(file.mounts, "empty");
  await rejects(empty.send({ ...empty.partsFor(TABLE, 4_096)[1]!, number: 0 }), /must include page 1/);
  await cluster.close();
});
