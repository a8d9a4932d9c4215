import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";

const LOG_BYTES = 2 * 1024 * 1024;

async function start(size: number, databases: readonly string[]): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size, { logBytesMax: LOG_BYTES });
  for (const database of databases) {
    await cluster.finish(cluster.write(1, "CREATE TABLE t AS SELECT randomblob(600000) AS b", { database }));
  }
  return cluster;
}

/** Writes twice as much to `main` as the Raft log holds. */
async function overrunLog(cluster: NodeCluster): Promise<void> {
  for (let count = 0; count < 7; count++) {
    await cluster.finish(cluster.write(1, "UPDATE t SET b = randomblob(600000)"));
    await cluster.advance(300);
  }
}

/** Begins a backup. Returns a function that checks its bytes against a backup that was read immediately. */
async function begin(cluster: NodeCluster, id: number, name: string): Promise<() => Promise<void>> {
  const open = () => cluster.finish(cluster.node(id).backup(name, 10_000));
  const expected = Buffer.concat(await cluster.finish(Array.fromAsync((await open()).chunks)));
  const { chunks } = await open();
  return async () => ok(expected.equals(Buffer.concat(await cluster.finish(Array.fromAsync(chunks)))), name);
}

Deno.test("backups of busy, idle and dropped databases outlast the Raft log, which is still compacted", async () => {
  const cluster = await start(2, ["main", "dropped"]);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "idle" }));
  const checks: (() => Promise<void>)[] = [];
  for (const id of [1, 2]) {
    for (const name of ["main", "idle", "dropped"]) checks.push(await begin(cluster, id, name));
  }
  await cluster.finish(cluster.node(1).dropDatabase("dropped", 10_000));
  await overrunLog(cluster);
  await cluster.until(() => cluster.members.every(({ node }) => metric(node, "log_bytes") <= LOG_BYTES));
  for (const check of checks) await check();
  await cluster.until(() => cluster.members.every(({ disk }) => disk.list("tmp").length === 0));
  await cluster.close();
});

Deno.test("a follower's backup survives the installation of a snapshot", async () => {
  const cluster = await start(3, ["main"]);
  const check = await begin(cluster, 3, "main");
  cluster.network.partition([1, 2], [3]);
  await overrunLog(cluster);
  cluster.network.partition([1, 2], [3], false);
  await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
  await check();
  await cluster.close();
});

Deno.test("without disk space, a long backup fails, and any node returns the cause", async () => {
  const cluster = await start(2, ["main"]);
  await cluster.finish(cluster.write(1, "CREATE TABLE more AS SELECT zeroblob(1100000)"));
  for (const { disk } of cluster.members) disk.capacityBytes = 100 * LOG_BYTES;
  const download = new ClientCluster(cluster).db.backup().values();
  await cluster.finish(download.next());
  const { id, chunks } = await cluster.finish(cluster.node(2).backup("main", 10_000));
  await overrunLog(cluster);
  const expected = { code: "disk_full", message: /free disk space.*--log-bytes/ };
  await rejects(cluster.finish(Array.fromAsync(download)), { ...expected, name: "WalraftError" });
  await rejects(cluster.finish(chunks.next()), expected);
  const ask = (name: string, id: string) => cluster.finish(cluster.node(1).backupFailure(name, id));
  strictEqual((await ask("main", id))?.code, "disk_full");
  deepStrictEqual(
    [await ask("other", id), await ask("main", "2-0"), await ask("main", "9-1")],
    [null, null, null],
  );
  strictEqual(cluster.events.filter(({ name }) => name === "backup_failed").length, 2);
  await cluster.close();
});
