import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const OLD = "old-7be1c2f0-7be1c2f0-7be1c2f0-7be1";
const NEW = "new-40d9a6e3-40d9a6e3-40d9a6e3-40d9";

Deno.test("a cluster stays available while its secret is rotated node by node", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const file = `${directory}/secret`;
  await Deno.writeTextFile(file, OLD);
  await using cluster = new ProcessCluster(directory, ["--cluster-secret-file", file]);
  for (let i = 0; i < 3; i++) cluster.addNode().start();
  await cluster.ready();
  strictEqual((await cluster.nodes[0]?.execute("CREATE TABLE t (v INTEGER PRIMARY KEY)"))?.status, 200);

  let written = 0;
  const writeThroughAll = async () => {
    for (const node of cluster.running) {
      const key = { "idempotency-key": `write-${++written}` };
      await eventually(`${node.name} takes a write`, async () => {
        return (await node.execute("INSERT INTO t VALUES (?)", [written], key)).status === 200;
      });
    }
  };
  for (const secrets of [`${NEW}\n${OLD}\n`, `${NEW}\n`]) {
    await test.step(secrets.includes(OLD) ? "both secrets" : "only the new secret", async () => {
      await Deno.writeTextFile(file, secrets);
      for (const node of cluster.nodes) {
        await node.stop();
        await writeThroughAll();
        node.start();
        await cluster.ready();
        await writeThroughAll();
        const { body } = await node.request("GET", "/v1/cluster");
        deepStrictEqual(body.members.map((member: { trouble: unknown }) => member.trouble), [
          null,
          null,
          null,
        ]);
      }
    });
  }
  for (const node of cluster.nodes) {
    deepStrictEqual((await node.query("SELECT count(*) FROM t")).body.rows, [[written]]);
  }
});
