/** A disk that the database itself filled. The operator must always be able to delete rows. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { DiskFile } from "../../core/base/ports.ts";

const MIB = 1024 * 1024;

async function start(size: number): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size, { checkpointBytes: 1e9, logBytesMax: 16 * MIB });
  await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, body BLOB)");
  for (const { disk } of cluster.members) disk.capacityBytes = 10 * MIB;
  return cluster;
}

/** Runs a write, and retries it for a few seconds while the disk is full. Returns whether it succeeded. */
async function writePatiently(cluster: NodeCluster, sql: string): Promise<boolean> {
  for (let attempt = 0; attempt < 5; attempt++) {
    const error = await cluster.finish(cluster.write(1, sql)).then(() => undefined, (error) => error);
    if (error === undefined) return true;
    ok(error instanceof NodeError && error.code === "disk_full", String(error));
    await cluster.advance(1_000, 50);
  }
  return false;
}

const insert = (
  rows: number,
): string => `WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${rows})
   INSERT INTO t SELECT NULL, zeroblob(900) FROM s`;

for (const [size, firstRows] of [[1, 100], [1, 6_000], [3, 100], [3, 6_000]] as const) {
  Deno.test(`DELETE and VACUUM cure a full disk on ${size} nodes, after an insert of ${firstRows} rows`, async () => {
    const cluster = await start(size);
    await writePatiently(cluster, insert(firstRows));
    while (await writePatiently(cluster, insert(100)));
    const [[count]] = await cluster.rows(1, "SELECT count(*) FROM t") as [[number]];
    ok(count > 6_000, `only ${count} rows fit`);
    // The remaining rows need more than half of the reserve.
    for (let last = 50; last < count - 1_000; last += 50) {
      ok(
        await writePatiently(cluster, `DELETE FROM t WHERE id <= ${last}`),
        `cannot delete up to row ${last}`,
      );
    }
    ok(await writePatiently(cluster, "VACUUM"));
    ok(await writePatiently(cluster, insert(1_000)));
    deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
    await cluster.close();
  });
}

Deno.test("on a full disk, idle executors close the deleted segments that they have read", async () => {
  const cluster = await start(1);
  const { disk } = cluster.member(1);
  const open = new Map<DiskFile, string>();
  const openFile = disk.openFile.bind(disk);
  disk.openFile = (path, mode) => {
    const file = openFile(path, mode);
    const close = file.close.bind(file);
    open.set(file, path);
    file.close = () => void (open.delete(file), close());
    return file;
  };
  while (await writePatiently(cluster, insert(100))) await cluster.rows(1, "SELECT count(*) FROM t");
  deepStrictEqual([...open.values()].filter((path) => path.endsWith(".seg") && !disk.exists(path)), []);
  await cluster.close();
});
