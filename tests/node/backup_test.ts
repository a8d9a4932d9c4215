/** Tests downloading and uploading databases as files. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeError } from "../../core/base/errors.ts";
import type { AsOf } from "../../core/service/sql.ts";
import { NodeCluster, type NodeTuning } from "../support/node_cluster.ts";

const TABLE = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)";
const insert = (name: string): string => `INSERT INTO t (name) VALUES ('${name}')`;

async function withCluster(
  size: number,
  body: (cluster: NodeCluster) => Promise<void>,
  tuning: NodeTuning = {},
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  await body(cluster);
  await cluster.close();
}

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  return await new Blob(await Array.fromAsync(chunks) as BlobPart[]).bytes();
}

async function* chunksOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 10_000) yield bytes.subarray(at, at + 10_000);
}

/** Returns the row count that native SQLite reads from a file with these bytes. */
function countIn(bytes: Uint8Array): unknown {
  const path = Deno.makeTempFileSync();
  Deno.writeFileSync(path, bytes);
  const db = new DatabaseSync(path);
  const { n } = db.prepare("SELECT count(*) AS n FROM t").get() as { n: number };
  db.close();
  Deno.removeSync(path);
  return n;
}

Deno.test("a file whose header has a stale page count is restored completely and is writable", async () => {
  await withCluster(2, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    for (let i = 0; i < 5; i++) await cluster.finish(cluster.write(1, insert("x".repeat(9_000))));
    const backup = await cluster.finish(cluster.node(1).backup("main", 10_000));
    const file = await collect(backup.chunks);
    const header = new DataView(file.buffer, file.byteOffset, 100);
    for (const [pageCount, versionValidFor] of [[2, 1], [0, header.getUint32(24)]]) {
      header.setUint32(28, pageCount!);
      header.setUint32(92, versionValidFor!);
      strictEqual(countIn(file), 5, "SQLite accepts the file");
      await cluster.finish(cluster.node(1).restore("old", chunksOf(file), 10_000));
      await cluster.finish(cluster.write(1, insert("new"), { database: "old" }));
      for (const id of [1, 2]) {
        deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t", { database: "old" }), [[6]]);
        deepStrictEqual(await cluster.rows(id, "PRAGMA integrity_check", { database: "old" }), [["ok"]]);
      }
    }
  });
});

Deno.test("any node can back up any point in the retention window, by index or by time", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const pointsInTime: { index: number; wallMs: number }[] = [];
    for (let i = 1; i <= 5; i++) {
      const { index } = await cluster.finish(cluster.write(1, insert("x")));
      pointsInTime.push({ index, wallMs: cluster.network.clock.wallMs() });
      await cluster.advance(1_000);
    }
    const { index } = await cluster.finish(cluster.write(1, "DELETE FROM t"));
    for (const id of [1, 2, 3]) {
      for (const [i, pointInTime] of pointsInTime.entries()) {
        for (const asOf of [{ index: pointInTime.index }, { wallMs: pointInTime.wallMs }]) {
          const backup = await cluster.finish(cluster.node(id).backup("main", 10_000, "linearizable", asOf));
          strictEqual(backup.index, pointInTime.index);
          strictEqual(countIn(await collect(backup.chunks)), i + 1);
        }
      }
    }
    // A node that lacks the newest entries must not silently return older data.
    cluster.network.partition([1, 2], [3]);
    const late = cluster.write(1, insert("late"));
    await cluster.finish(late);
    const now = { wallMs: cluster.network.clock.wallMs() };
    const atStale = await cluster.finish(cluster.node(3).backup("main", 1_000, "stale", now));
    strictEqual(atStale.index, index);
    await atStale.chunks.return?.();
    await rejects(cluster.finish(cluster.node(3).backup("main", 1_000, "linearizable", now)));
    await rejects(cluster.finish(cluster.node(1).backup("main", 1_000, "linearizable", { index: 99_999 })), {
      code: "index_not_reached",
    });
  }, { retainMs: 60_000 });
});

Deno.test("a database description gives the oldest point in time that the node can read", async () => {
  await withCluster(2, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    for (let count = 0; count < 3; count++) {
      await cluster.finish(cluster.write(1, insert("x")));
      await cluster.advance(1_000);
    }
    await cluster.checkpoint(1);
    await cluster.finish(cluster.write(1, insert("x")));
    const oldest: number[] = [];
    for (const id of [1, 2]) {
      const node = cluster.node(id);
      const { history } = await cluster.finish(node.describeDatabase("main"));
      const { index = 0, wallMs = 0 } = history ?? {};
      const countAsOf = async (asOf: AsOf) => {
        const { chunks } = await cluster.finish(node.backup("main", 10_000, "linearizable", asOf));
        const file = await collect(chunks);
        return file.length <= 4_096 ? 0 : Number(countIn(file));
      };
      oldest.push(await countAsOf({ index }));
      ok(await countAsOf({ wallMs }) >= oldest.at(-1)!, "the reported time is readable");
      await rejects(countAsOf({ index: index - 1 }), NodeError);
    }
    deepStrictEqual(oldest, [3, 0]);
  }, { retainMs: 60_000 });
});

Deno.test("the backup of an empty database is a valid database that can be restored", async () => {
  await withCluster(1, async (cluster) => {
    await cluster.finish(cluster.node(1).createDatabase("main", true, 10_000));
    const backup = await cluster.finish(cluster.node(1).backup("main", 10_000));
    const file = await collect(backup.chunks);
    strictEqual(file.length, backup.bytes);
    const restored = await cluster.finish(cluster.node(1).restore("again", chunksOf(file), 10_000));
    strictEqual(restored.pages, 1);
  });
});

Deno.test("a conditional upload fails if the database changed after the given index", async () => {
  await withCluster(3, async (cluster) => {
    await cluster.finish(cluster.write(1, TABLE));
    const { chunks, index } = await cluster.finish(cluster.node(1).backup("main", 10_000));
    const file = await collect(chunks);
    const upload = (name: string, since: number) =>
      cluster.finish(cluster.node(2).restore(name, chunksOf(file), 10_000, since));
    await upload("main", index);
    await rejects(upload("main", index), { code: "database_exists" }, "the upload itself counts as a change");
    await upload("new", 0);
    await rejects(upload("new", 0), { code: "database_exists" });

    async function* slow(): AsyncGenerator<Uint8Array> {
      yield* chunksOf(file);
      await cluster.write(1, insert("meanwhile"));
    }
    const now = cluster.node(1).changeIndex("main");
    const late = cluster.node(2).restore("main", slow(), 10_000, now);
    await rejects(cluster.finish(late), { code: "database_exists", message: /another write changed it/ });
    deepStrictEqual(await cluster.rows(3, "SELECT name FROM t"), [["meanwhile"]]);
  });
});
