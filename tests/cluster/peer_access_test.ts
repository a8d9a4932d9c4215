/** Which nodes may connect to a node's Raft port. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { ProcessCluster } from "./process_cluster.ts";

const TOKEN = ["--token", "the-admin-token-of-this-test"];
const ADVICE = /a node that has a token accepts no other node .* --cluster-secret-file/;

Deno.test("a node that has a token but no cluster secret has no peers", async (test) => {
  await using cluster = await ProcessCluster.empty();
  const [first, second] = [cluster.addNode(), cluster.addNode()];
  for (const node of cluster.nodes) node.addsSecret = false;
  first.extra.push(...TOKEN);
  first.start();
  await cluster.ready();

  await test.step("it rejects a node that joins, with or without the token", async () => {
    for (const token of [[], TOKEN]) {
      second.extra.push(...token);
      second.start();
      match((await second.ended()).output, ADVICE);
    }
    strictEqual((await first.request("GET", "/v1/cluster")).body.members.length, 1);
  });

  await test.step("it grows with a secret, and then does not start without one", async () => {
    await first.stop();
    for (const node of cluster.nodes) {
      node.addsSecret = true;
      node.start();
    }
    await cluster.ready();
    for (const node of cluster.nodes) await node.kill();
    first.addsSecret = false;
    first.start();
    const { code, output } = await first.ended();
    deepStrictEqual([code, output.includes(`members at 127.0.0.1:${second.raftPort}`)], [1, true]);
    match(output, ADVICE);
  });
});
