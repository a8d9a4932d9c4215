import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { walraft } from "./run_walraft.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const FLAGS = ["--exit-with-parent", "--readers=1"];
const BATCH = "/v1/databases/main/batch";

Deno.test("walraft shell --dry-run shows what a script would change, and changes nothing", async () => {
  await using cluster = await ProcessCluster.start(1, FLAGS);
  const [node] = cluster.nodes as [NodeProcess];
  await node.request("POST", BATCH, { statements: ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1), (2)"] });
  const shell = async (sql: string) =>
    await walraft(["shell", "--url", node.url, "--dry-run", "--mode", "list", "-c", sql]);
  const alone = await shell("DELETE FROM t; SELECT count(*) AS n FROM t");
  deepStrictEqual(
    [alone.code, alone.stdout],
    [0, "table|added|changed|removed\nt|0|0|2\nn\n2\n"],
    alone.stderr,
  );
  const together = await shell("BEGIN; CREATE TABLE u (a); INSERT INTO u VALUES (1); DROP TABLE t; COMMIT");
  strictEqual(together.stdout, "table|added|changed|removed\nu|1|0|0\nt|0|0|2\nsqlite_schema|1|0|1\n");
  deepStrictEqual((await node.query("SELECT count(*) FROM t")).body.rows, [[2]]);
});
