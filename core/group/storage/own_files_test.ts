import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";
import { SimCrash, SimDisk } from "../../../tests/support/sim_disk.ts";
import type { Disk } from "../../base/ports.ts";
import { readWholeFile } from "../../log/replace_file.ts";
import { copyPages } from "../../pages/checkpoint_file.ts";
import { PageSumWriter } from "../../pages/page_sums.ts";
import { removeFiles, removeOrphans } from "./checkpoints.ts";

const FOREIGN = [
  "db/app.db",
  "db/app~99.db",
  "db/copy.db",
  "db/copy.sum",
  "db/draft.tmp",
  "raft/log/notes.tmp",
  "snapshot/20260101.db",
  "snapshot/notes.txt",
  "tmp/notes.txt",
];

function putForeignFiles(disk: SimDisk): void {
  for (const path of FOREIGN) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf("/")));
    disk.putFile(path, new TextEncoder().encode(path));
  }
}

function expectForeignFiles(disk: Disk): void {
  deepStrictEqual(FOREIGN.map((path) => new TextDecoder().decode(readWholeFile(disk, path))), FOREIGN);
}

Deno.test("a node leaves other files alone, even if a database or branch gets their name", async () => {
  const cluster = await RollbackCluster.start(1, { retainMs: 0 });
  const { disk } = cluster.member(1);
  await cluster.stop(1);
  putForeignFiles(disk);
  disk.putFile("tmp/upload-1.db", Uint8Array.of(1));
  await cluster.boot(1);
  expectForeignFiles(disk);
  ok(!disk.exists("tmp/upload-1.db"));

  await cluster.expect({ main: [1, 2] });
  await cluster.execute("CREATE TABLE t AS SELECT 3 AS a", "app");
  await cluster.finish(cluster.node(1).branch("main", { name: "copy", timeoutMs: 10_000 }));
  await cluster.checkpointAll("app");
  await cluster.stop(1);
  await cluster.boot(1);
  await cluster.expect({ main: [1, 2], app: [3], copy: [1, 2] });
  await cluster.finish(cluster.node(1).dropDatabase("app", 10_000));
  await cluster.stop(1);
  expectForeignFiles(disk);
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("a node does not mistake a copy of a database's files for the database", async () => {
  const cluster = await RollbackCluster.start(1, { retainMs: 0 });
  const { disk } = cluster.member(1);
  await cluster.execute("CREATE TABLE t AS SELECT 3 AS a", "app");
  await cluster.checkpointAll("app");
  const endings = [".db", ".sum", ".meta"];
  for (const ending of endings) disk.putFile(`db/old${ending}`, readWholeFile(disk, `db/app${ending}`)!);
  await cluster.execute("INSERT INTO t VALUES (4)", "app");
  await cluster.stop(1);
  await rejects(cluster.boot(1), /db\/old.meta and db\/app.meta describe the same database/);
  for (const ending of endings) disk.remove(`db/old${ending}`);
  await cluster.boot(1);
  await cluster.expect({ main: [1, 2], app: [3, 4] });
  await cluster.close();
});

Deno.test("a snapshot leaves other files alone", async () => {
  const cluster = await NodeCluster.start(3, { retainMs: 0, logBytesMax: 1024 * 1024 });
  const { disk } = cluster.member(3);
  cluster.crash(3);
  await cluster.execute("CREATE TABLE t (a)", "app");
  for (let i = 0; i < 40; i++) await cluster.execute("INSERT INTO t VALUES (randomblob(50000))", "app");
  await cluster.advance(2_000, 50);
  await cluster.boot(3);
  putForeignFiles(disk);
  await cluster.until(() => cluster.node(3).isReady());
  ok(cluster.events.some(({ name }) => name === "snapshot_fetched"));
  deepStrictEqual(await cluster.rows(3, "SELECT count(*) FROM t", { database: "app" }), [[40]]);
  expectForeignFiles(disk);
  await cluster.close();
});

Deno.test("removeOrphans() removes what an interrupted drop, first checkpoint or branch left", async () => {
  const disk = new SimDisk({ seed: 1 });
  disk.makeDirectory("db");
  for (const file of ["dropped.db", "first.db", "first.sum.tmp", "~7.db", "users.db"]) {
    disk.putFile(`db/${file}`, Uint8Array.of(1));
  }
  await new PageSumWriter(disk, "db/dropped.sum", 4096).finish();
  await removeOrphans(disk, []);
  deepStrictEqual(disk.list("db"), ["users.db"]);
});

Deno.test("no file is orphaned by a power failure during a first checkpoint or a removal", async () => {
  const copy = { databaseId: 1, index: 9, file: "db/gone.db", pageSize: 512, pageCount: 2, keepPageCount: 0 };
  const removals = [(disk: Disk) => removeOrphans(disk, []), (disk: Disk) => removeFiles(disk, ["gone"])];
  for (let seed = 0; seed < 400; seed++) {
    const disk = new SimDisk({ seed });
    disk.makeDirectory("db");
    await disk.syncDirectory("");
    disk.crashAtOperation(disk.operationCount + 1 + seed % 20);
    const failure = await copyPages(
      disk,
      { readAt() {} },
      { ...copy, versionOf: () => undefined, record: undefined },
    )
      .then(() => removals[Math.floor(seed / 20) % 2]!(disk)).catch((error) => error);
    ok(failure === undefined || failure instanceof SimCrash, failure);
    disk.crash();
    await removeOrphans(disk, []);
    deepStrictEqual(disk.list("db"), [], `seed ${seed}`);
  }
});
