import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { formatStatus } from "../../../net/cli/admin/run_status.ts";
import { readNames } from "../../../net/console/sql/read_names.ts";
import { ArchivingCluster } from "../../../tests/support/archiving_cluster.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { before, FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import {
  afterScript,
  CALL_MS,
  MountedFile,
  mountRequest,
  mountsOf,
} from "../../../tests/support/mounted_file.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { Subscription } from "../../../tests/support/subscription.ts";

const SCHEMA = "CREATE TABLE t (x); CREATE INDEX folded ON t (lower(x)); INSERT INTO t VALUES ('É')";
const INSERT = "INSERT INTO t VALUES ('a')";
const MOUNTED = { code: "statement_refused", message: /web1 has mounted it/ };
const MARKED = { code: "statement_refused", message: /externally written.*walraft unmark/ };

Deno.test("every other change to a mounted database is rejected, and the owner is shown", async () => {
  await ClientCluster.with(2, "CREATE TABLE t (x)", async (fixture) => {
    const { client, cluster, db } = fixture;
    await db.branch("copy");
    const file = await MountedFile.open(cluster.node(2));
    const changes = [
      () => db.execute(INSERT),
      () => db.transaction((tx) => tx.execute(INSERT)),
      () => client.dropDatabase("main"),
      () => db.restore(file.bytes.slice()),
      () => db.rollback({ to: "copy" }),
      () => client.database("copy").rollback({ to: "main" }),
      () => db.unmark(),
      () => db.erase(),
      () => cluster.node(1).openPageWriter("main", { holder: "other", holdMs: CALL_MS, timeoutMs: CALL_MS }),
    ];
    for (const change of changes) await rejects(change, MOUNTED);
    await file.assertStored();
    deepStrictEqual((await cluster.node(2).cluster()).mounts, [{ database: "main", holder: "web1" }]);
    match(formatStatus(await client.cluster(), [], undefined), /^main is mounted by web1$/m);
    const metrics = await fixture.fetch(1, "/metrics", { method: "GET", headers: {} });
    match(await metrics.text(), /^walraft_mount_owner\{database="main",owner="web1"\} 1$/m);
    await file.release();
    await rejects(db.execute(INSERT), MARKED);
    await rejects(db.erase(), MARKED);
    await rejects(db.transaction((tx) => tx.execute(INSERT)), MARKED);
    deepStrictEqual([await db.unmark(), await db.unmark()], [true, false]);
    await db.execute(INSERT);
    await rejects(client.database("missing").unmark(), { code: "database_not_found" });
  });
});

Deno.test("an upload that began before the mount cannot replace the database", async () => {
  const cluster = await NodeCluster.start(1);
  const { catalog } = cluster.node(1).member.group.writes;
  const upload = await cluster.finish(catalog.beginImport("main", 4_096, Infinity));
  await MountedFile.open(mountsOf(cluster));
  await rejects(cluster.finish(catalog.finishImport(upload, Infinity)), MOUNTED);
  await cluster.close();
});

Deno.test("branches, backups and the archive keep the mark, the journal mode and the application's index", async () => {
  await using archiving = await ArchivingCluster.start(1);
  const { cluster, leader } = archiving;
  for (const [mode, modeByte] of [["wal", 2], ["delete", 1]] as const) {
    const file = await MountedFile.open(mountsOf(cluster), mode);
    await archiving.settle();
    await file.commit(`PRAGMA page_size = 1024; PRAGMA journal_mode = ${mode}; ${SCHEMA}`, 1_024);
    await file.commit("VACUUM");
    await archiving.settle();
    await cluster.finish(leader.branch(mode, { name: `${mode}-branch`, timeoutMs: CALL_MS }));
    const copies = { backup: await archiving.live(mode), archive: await archiving.restored(mode) };
    for (const [kind, bytes] of Object.entries(copies)) {
      afterScript(
        bytes,
        "CREATE TABLE c (r CHECK (r = 'ok')); INSERT INTO c SELECT * FROM pragma_integrity_check",
      );
      await cluster.finish(leader.restore(`${mode}-${kind}`, ReadableStream.from([bytes]), CALL_MS));
    }
    for (const kind of ["branch", "backup", "archive"]) {
      await rejects(cluster.execute("CREATE TABLE u (x)", `${mode}-${kind}`), MARKED);
      const { bytes } = await MountedFile.open(mountsOf(cluster), `${mode}-${kind}`);
      deepStrictEqual(
        [bytes[18], bytes[19], bytes.subarray(100)],
        [modeByte, modeByte, file.bytes.subarray(100)],
      );
    }
  }
});

Deno.test("gRPSQLite keeps the mark, and each index rebuild after it is cleared is logged", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const rebuilds = () =>
    cluster.events.filter(({ name }) => name === "indexes_rebuilt").map(({ facts }) => facts.indexes);
  const file = await MountedFile.open(mountsOf(cluster));
  // Byte 97 is part of the SQLite version.
  await file.commit(afterScript(file.bytes, SCHEMA).with(97, 1));
  await file.release();
  const writer = await cluster.finish(
    node.openPageWriter("main", { holder: "g", holdMs: CALL_MS, timeoutMs: CALL_MS }),
  );
  const pages = [{ pageNumber: 1, bytes: file.bytes.slice(0, 4_096) }];
  await cluster.finish((await writer.commit(writer.index, pages, CALL_MS)).committed);
  writer.close();
  await rejects(cluster.execute(INSERT), MARKED);
  deepStrictEqual(rebuilds(), []);
  await cluster.finish(node.clearMark("main", CALL_MS));
  await cluster.execute(INSERT);
  await cluster.execute(INSERT);
  deepStrictEqual(rebuilds(), [["folded"]]);

  // With the server's own version in the header, only a write that misses an entry causes a rebuild.
  const again = await MountedFile.open(mountsOf(cluster));
  const reindexed = afterScript(
    again.bytes,
    "DROP INDEX folded; CREATE INDEX partial ON t (x) WHERE lower(x) = 'É'",
  );
  reindexed.set(again.bytes.subarray(96, 100), 96);
  await again.commit(reindexed);
  await again.release();
  await cluster.finish(node.clearMark("main", CALL_MS));
  await cluster.execute("DELETE FROM t WHERE rowid = 1");
  deepStrictEqual(rebuilds(), [["folded"], ["partial"]]);
  await cluster.close();
});

Deno.test("live queries, the change feed and name completion skip what needs the application's code", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const file = await MountedFile.open(mountsOf(cluster));
  await file.commit(
    `${SCHEMA}; CREATE TABLE computed (a, b AS (twice(a))); CREATE TABLE plain (a, b AS (a + 1));
    CREATE VIEW doubled AS SELECT twice(x) FROM t; CREATE VIEW simple AS SELECT x FROM t;
    CREATE VIRTUAL TABLE words USING fts5 (word); PRAGMA writable_schema = ON;
    INSERT INTO sqlite_schema VALUES ('table', 'v', 'v', 0, 'CREATE VIRTUAL TABLE v USING vec0 (e float[2])')`,
  );
  const names = await readNames(({ sql, params = [] }) =>
    cluster.rows(1, sql, { parameters: params as string[] }) as never
  );
  deepStrictEqual(Object.keys(names).sort(), ["computed", "plain", "simple", "t", "words"]);
  const live = new Subscription(node, "SELECT count(*) FROM t");
  await cluster.until(() => live.hasStarted);
  const feed = {
    database: "main",
    consumer: "search",
    changesMax: 10,
    format: "json",
    timeoutMs: CALL_MS,
  } as const;
  await cluster.finish(node.readChanges(feed));
  await file.commit(`${INSERT}; INSERT INTO computed VALUES (1); INSERT INTO plain VALUES (1)`);
  const { fields } = await cluster.finish(node.readChanges(feed));
  const { changes } = JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`);
  deepStrictEqual(changes.map(({ table }: { table: string }) => table), ["t", "plain"]);
  await cluster.until(() => live.updates.length === 2);
  live.stop();
  equal(file.state.version, (await file.fence()).version);
  await cluster.close();
});

Deno.test("a mounted database cannot move, its mark moves with it, and a mount cannot span clusters", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  const acquire = (...names: string[]) =>
    fleet.finish(fleet.service("a").acquireMount(mountRequest("web1", ...names), CALL_MS));
  await fleet.execute("a", "shop", "CREATE TABLE t (x)");
  let file: MountedFile | undefined;
  const source = before(
    "seal",
    fleet.steps("a"),
    async () => file = await MountedFile.open(fleet.service("a"), "shop"),
  );
  await rejects(fleet.move("shop", "a", "b", { source }), MOUNTED.message);
  await rejects(fleet.move("shop", "a", "b"), MOUNTED.message);
  await fleet.finish(file!.release());
  await fleet.move("shop", "a", "b");
  await rejects(fleet.execute("b", "shop", INSERT), MARKED);
  await rejects(acquire("new", "shop"), { code: "database_moved" });
  await acquire("new");
  await rejects(acquire("new", "shop"), { code: "fleet_refused", message: /different clusters/ });
});
