import assert from "node:assert/strict";
import { connect, sql } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

Deno.test("live queries continue through kill -9 of their node, and never go back in time", async () => {
  await using cluster = await ProcessCluster.start(3);
  const leader = await cluster.leader();
  const writer = connect(cluster.nodes.map(({ url }) => url), { database: "main", timeoutMs: 120_000 });
  await writer.execute("CREATE TABLE t (id INTEGER PRIMARY KEY)");
  let servingUrl = "";
  const db = connect(leader.url, {
    database: "main",
    timeoutMs: 120_000,
    fetch: async (url, init) => {
      const response = await fetch(url, init);
      if (url.endsWith("/v1/live")) servingUrl = new URL(url).origin;
      return response;
    },
  });
  const counts: number[] = [];
  const loop = (async () => {
    for await (const [row] of db.live<{ n: number }>(sql`SELECT count(*) AS n FROM t`)) counts.push(row!.n);
  })();
  let written = 0;
  const writeAndWait = async (): Promise<void> => {
    for (let count = 0; count < 8; count++) await writer.execute(sql`INSERT INTO t VALUES (${++written})`);
    await Promise.race([
      loop,
      eventually("the last write arrives", () => Promise.resolve(counts.at(-1) === written)),
    ]);
  };
  const serving = () => cluster.nodes.find(({ url }) => url === servingUrl)!;
  try {
    await writeAndWait();
    const killed = serving();
    await Promise.all([writeAndWait(), killed.kill()]);
    assert.notEqual(serving(), killed);
    killed.start();
    await cluster.ready();
    await Promise.all([writeAndWait(), serving().stop()]);
    await writeAndWait();
    assert.deepEqual(counts, [...new Set(counts)].sort((a, b) => a - b));
  } finally {
    db.close();
    await loop;
  }
});
