/** Tests UTF-16 databases alongside UTF-8 ones. Each is opened with a SQLite build that supports its encoding. */
import { deepStrictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import { utf16File } from "../support/utf16_file.ts";

const DATABASE = "other";
const INSERT = "INSERT INTO t VALUES ('ä')";
const COUNT = "SELECT count(*) FROM t WHERE a = 'ä'";

async function* chunksOf(file: Uint8Array): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(file);
}

Deno.test("every node can read and write a UTF-16 database, in executors and without a warning", async () => {
  const cluster = await NodeCluster.start(3);
  const write = (sql: string) => cluster.finish(cluster.write(1, sql, { database: DATABASE }));
  const count = (id: number) => cluster.rows(id, COUNT, { database: DATABASE });
  await cluster.finish(cluster.node(2).restore(DATABASE, chunksOf(utf16File("UTF-16be")), 10_000));
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const mainRows = await cluster.untilInline(1, "writes", () => cluster.execute(INSERT));
  const inlineCounts = () =>
    ["reads", "writes"].map((kind) => metric(cluster.node(1), `short_${kind}_total`));
  const [before, rows] = [inlineCounts(), 3];
  for (let row = 0; row < rows; row++) {
    await write(INSERT);
    await count(1);
  }
  deepStrictEqual(inlineCounts(), before);
  deepStrictEqual(cluster.events.filter(({ name }) => name.startsWith("short_")), []);
  for (const { id } of cluster.members) {
    deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t"), [[mainRows]]);
    deepStrictEqual(await cluster.rows(id, "PRAGMA encoding", { database: DATABASE }), [["UTF-16be"]]);
    deepStrictEqual(await count(id), [[rows]]);
  }
  await cluster.close();
});
