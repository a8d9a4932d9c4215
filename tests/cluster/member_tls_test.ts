import { match, strictEqual } from "node:assert/strict";
import { CERTS } from "../../net/cli/certs/certs.ts";
import { capturedContext } from "../support/captured_context.ts";
import { eventually, type NodeProcess, ProcessCluster, STABLE_LEADER } from "./process_cluster.ts";

const SECRET = ["--cluster-secret", "c06d5f1a-c06d5f1a-c06d5f1a-c06d5"];

/** Creates a certificate and returns its directory. */
async function makeCertificate(authority: string, name: string): Promise<string> {
  const context = { ...capturedContext(), readFile: Deno.readTextFileSync };
  await CERTS.run({ directory: authority, name, hosts: ["127.0.0.1"], days: 90 }, context);
  return `${authority}/${name}`;
}

/** Performs a rolling restart, so that the cluster stays available. */
async function restartEach(cluster: ProcessCluster, optionsOf: (node: NodeProcess) => readonly string[]) {
  for (const node of cluster.nodes) {
    await node.stop();
    node.extra.splice(0, Infinity, ...optionsOf(node), STABLE_LEADER);
    node.start();
    await cluster.ready();
  }
}

Deno.test("a cluster migrates from a secret to certificates and then rejects unauthorized nodes", async (test) => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  const authority = `${directory}/certs`;
  const tls = (node: NodeProcess) => ["--raft-tls", `${authority}/${node.name}`];
  await using cluster = new ProcessCluster(directory, SECRET);
  for (let i = 0; i < 3; i++) {
    const node = cluster.addNode();
    await makeCertificate(authority, node.name);
    node.start();
  }
  await cluster.ready();
  await restartEach(cluster, (node) => [...SECRET, ...tls(node)]);
  await restartEach(cluster, tls);
  const [one, two, three] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
  strictEqual((await three.execute("CREATE TABLE t (v)")).status, 200);

  await test.step("a node whose certificate is from another CA is rejected", async () => {
    const stranger = cluster.addNode();
    stranger.extra.splice(0, Infinity, "--raft-tls", await makeCertificate(`${directory}/other`, "stranger"));
    stranger.start();
    const { code, output } = await stranger.ended();
    strictEqual(code, 1);
    match(output, /Cannot join .*node-1 is signed by "walraft authority .*, but stranger trusts/);
  });

  await test.step("a removed member is rejected", async () => {
    const { node_id: id } = (await three.request("GET", "/v1/cluster")).body;
    await three.stop();
    await eventually("the member is removed", async () => {
      return (await one.request("DELETE", `/v1/cluster/members/${id}`)).status === 200;
    });
    three.start();
    match((await three.ended()).output, /was removed from the cluster/);
    await Deno.remove(three.dataDirectory, { recursive: true });
    three.restartAsJoiner(two);
    match((await three.ended()).output, /the member with the certificate node-3 was removed/);
    three.extra.splice(0, Infinity, "--raft-tls", await makeCertificate(authority, "node-3b"));
    three.restartAsJoiner(two);
    await cluster.ready();
  });

  await one.stop();
  match(await one.printed, /access_refused .*node-1 is signed by .* but stranger trusts/);
});
