import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

async function recover(node: NodeProcess, ...flags: string[]): Promise<{ code: number; printed: string }> {
  const { code, stdout, stderr } = await walraft(["recover", "--data", node.dataDirectory, ...flags]);
  return { code, printed: stdout + stderr };
}

Deno.test("recover turns one node into a new cluster that old members cannot join with their old data", async () => {
  await using cluster = await ProcessCluster.start(3);
  const [first, second, third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
  await first.execute("CREATE TABLE t (n)");
  for (let n = 0; n < 5; n++) await first.execute("INSERT INTO t VALUES (?1)", [n]);
  const { cluster_id: oldId, node_id: id } = (await second.request("GET", "/v1/cluster")).body;
  await Promise.all(cluster.nodes.map((node) => node.kill()));

  const reported = await recover(second);
  strictEqual(reported.code, 1, reported.printed);
  match(reported.printed, /database +main: complete/);
  match(reported.printed, new RegExp(`cut off +member 1 at 127.0.0.1:${first.raftPort}`));
  match(reported.printed, /Nothing was changed/);
  const done = await recover(second, "--yes");
  strictEqual(done.code, 0, done.printed);

  second.start();
  await eventually(
    "the new cluster accepts writes",
    async () => (await second.execute("INSERT INTO t VALUES (9)")).status === 200,
  );
  // A former member is rejected if it uses its old data directory, but it can join with an empty directory.
  first.start();
  await eventually(
    "the old member has started",
    async () => (await first.request("GET", "/v1/cluster")).status === 200,
  );
  await Deno.remove(third.dataDirectory, { recursive: true });
  third.restartAsJoiner(second);
  await eventually(
    "the third machine is ready",
    async () => (await third.request("GET", "/readyz")).status === 200,
  );
  const { body } = await third.request("GET", "/v1/cluster");
  // Node IDs are never reused, not even the IDs of lost nodes.
  deepStrictEqual(body.members.map((member: { id: number }) => member.id), [id, 4]);
  strictEqual(body.cluster_id === oldId, false);
  deepStrictEqual((await third.query("SELECT count(*) FROM t")).body.rows, [[6]]);
  const seen = await first.query("SELECT count(*) FROM t WHERE n = 9", { level: "stale" });
  deepStrictEqual(seen.body.rows, [[0]]);
  await first.kill();
  match(await first.printed, /peer_refused.*created by walraft recover/);
});
