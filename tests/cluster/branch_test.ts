import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { metricIn } from "../../bench/support/usage.ts";
import { connect } from "../../net/client/mod.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const FILL = `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
  INSERT INTO t (bytes) SELECT randomblob(3000) FROM n`;

async function loggedBytes(node: NodeProcess): Promise<number> {
  return metricIn((await node.request("GET", "/metrics")).body, "walraft_log_bytes_total") ?? NaN;
}

async function rowCounts(cluster: ProcessCluster, database: string): Promise<unknown[]> {
  return await Promise.all(cluster.nodes.map(async ({ url }) => {
    const db = connect(url, { database, discover: false });
    deepStrictEqual((await db.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
    return (await db.first("SELECT count(*) AS n FROM t"))?.n;
  }));
}

Deno.test("an 8 MB branch adds little to the log, and survives dropping its source and killing all nodes", async () => {
  await using cluster = await ProcessCluster.start(3, ["--retain", "0"]);
  const leader = await cluster.leader();
  const [follower] = await cluster.followers() as [NodeProcess];
  const shop = connect(cluster.nodes.map(({ url }) => url), { database: "shop" });
  await shop.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)");
  await shop.execute(FILL);
  for (const node of cluster.nodes) {
    strictEqual((await node.request("POST", "/v1/databases/shop/checkpoint?mode=full")).status, 200);
  }
  await shop.execute(FILL);

  const before = await loggedBytes(leader);
  const made = await walraft(["branch", "--url", follower.url, "shop", "shop-test"]);
  match(made.stdout, /^shop-test: a branch of shop; 20\d\d pages, index \d+\n$/, made.stderr);
  const { database: second } = await shop.branch("second");
  const grown = await loggedBytes(leader) - before;
  ok(grown < 16_384, `${grown} bytes`);

  const again = await walraft(["branch", "--url", follower.url, "shop", "shop-test"]);
  strictEqual(again.code, 1);
  match(again.stderr, /Cannot branch shop as shop-test: a database with that name already exists/);
  await second.execute("DELETE FROM t WHERE id > 7");
  await second.branch("third");
  strictEqual((await leader.request("DELETE", "/v1/databases/shop")).status, 200);
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  deepStrictEqual(await rowCounts(cluster, "shop-test"), [2000, 2000, 2000]);
  deepStrictEqual(await rowCounts(cluster, "third"), [7, 7, 7]);
});
