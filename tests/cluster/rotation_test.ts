/** Follows the manual's rotation recipes on three nodes, while a client writes through each node. */
import { deepStrictEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { runCerts } from "../../net/cli/certs/make_certificate.ts";
import { capturedContext } from "../support/captured_context.ts";
import { runCommand } from "../support/run_command.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

/** Writes through every node. Each request opens a new TLS connection and is never retried. */
class Load {
  token = "old-token";
  readonly failures: string[] = [];
  readonly #writes: Map<NodeProcess, number>;
  readonly #loops: Promise<void>[];
  #isStopped = false;

  constructor(nodes: readonly NodeProcess[]) {
    this.#writes = new Map(nodes.map((node) => [node, 0]));
    this.#loops = nodes.map((node) => this.#write(node));
  }

  async #write(node: NodeProcess): Promise<void> {
    while (!this.#isStopped) {
      const { status, body } = await node.execute("INSERT INTO t DEFAULT VALUES", [], bearer(this.token))
        .catch((error) => ({ status: 0, body: String(error) }));
      if (status !== 200) this.failures.push(`${node.name}: ${JSON.stringify(body)}`);
      this.#writes.set(node, this.#writes.get(node)! + 1);
    }
  }

  /** Waits until every node has served a request that started after this call. */
  async advance(): Promise<void> {
    const before = new Map(this.#writes);
    await eventually(
      "every node serves more requests",
      () => Promise.resolve([...before].every(([node, count]) => this.#writes.get(node)! > count + 1)),
    );
    deepStrictEqual(this.failures, []);
  }

  /** Stops writing, and returns the number of requests. */
  async stop(): Promise<number> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    return [...this.#writes.values()].reduce((sum, count) => sum + count);
  }
}

/** Returns the path of one of the node's credential files. */
const fileOf = (node: NodeProcess, name: string): string => `${node.dataDirectory}-tls/${name}`;

/** Runs `walraft certs` for every node, and returns the CA certificate. */
async function createCa(directory: string, nodes: readonly NodeProcess[]): Promise<string> {
  const context = { ...capturedContext(), readFile: Deno.readTextFileSync };
  for (const { name } of nodes) await runCerts({ directory, name, hosts: ["127.0.0.1"], days: 90 }, context);
  return await Deno.readTextFile(`${directory}/ca.pem`);
}

async function installCertificate(directory: string, node: NodeProcess): Promise<void> {
  for (const name of ["cert.pem", "key.pem"]) {
    await Deno.copyFile(`${directory}/${node.name}/${name}`, fileOf(node, name));
  }
}

async function writeOnAll(nodes: readonly NodeProcess[], name: string, text: string): Promise<void> {
  for (const node of nodes) await Deno.writeTextFile(fileOf(node, name), text);
}

function untilStatus(nodes: readonly NodeProcess[], token: string, status: number): Promise<void> {
  return eventually(`every node responds to ${token} with ${status}`, async () => {
    const responses = await Promise.all(
      nodes.map((node) => node.request("GET", "/v1/me", undefined, bearer(token))),
    );
    return responses.every((response) => response.status === status);
  });
}

/** Requests `/livez` as a client that trusts only the given CA. */
async function livez(node: NodeProcess, ca: string): Promise<boolean> {
  using client = Deno.createHttpClient({ caCerts: [ca] });
  return await (await fetch(`${node.url}/livez`, { client })).text() === "ok\n";
}

/** Waits until a write through each node succeeds. The statement must be safe to repeat. */
async function untilWritable(nodes: readonly NodeProcess[], token: string): Promise<void> {
  for (const node of nodes) {
    await eventually(`${node.name} accepts a write`, async () => {
      const { status } = await node.execute("CREATE TABLE IF NOT EXISTS t (a)", [], bearer(token));
      return status === 200 && (await node.request("GET", "/readyz")).status === 200;
    });
  }
}

async function startNodes(cluster: ProcessCluster): Promise<string> {
  const nodes = [1, 2, 3].map(() => cluster.addNode());
  const ca = await createCa(`${cluster.directory}/certs`, nodes);
  for (const node of nodes) {
    await Deno.mkdir(fileOf(node, ""));
    await installCertificate(`${cluster.directory}/certs`, node);
    node.authority = ca;
    node.extra.push("--raft-tls", fileOf(node, ""), "--token-file", fileOf(node, "token"));
    node.extra.push("--tls-cert", fileOf(node, "cert.pem"), "--tls-key", fileOf(node, "key.pem"));
  }
  nodes[1]!.extra.push("--node-name", "second");
  await writeOnAll(nodes, "ca.pem", ca);
  await writeOnAll(nodes, "token", "old-token\n");
  for (const node of nodes) node.start();
  await untilWritable(nodes, "old-token");
  await eventually("all nodes are voters", async () => {
    const { body } = await nodes[0]!.request("GET", "/v1/cluster", undefined, bearer("old-token"));
    return !body.changing && body.members.every(({ role }: { role: string }) => role !== "learner");
  });
  return ca;
}

async function rotateToken(nodes: readonly NodeProcess[], load: Load): Promise<void> {
  await writeOnAll(nodes, "token", "old-token\nnew-token\n");
  await untilStatus(nodes, "new-token", 200);
  await load.advance();
  load.token = "new-token";
  await load.advance();
  await writeOnAll(nodes, "token", "new-token\n");
  await untilStatus(nodes, "old-token", 401);
  await load.advance();
}

async function emptyTokenFile(node: NodeProcess): Promise<void> {
  const text = await Deno.readTextFile(fileOf(node, "token"));
  await writeOnAll([node], "token", "");
  const { body } = await node.request("GET", "/v1/cluster", undefined, bearer("old-token"));
  match(JSON.stringify(body), /"kind":"token_file","message":"would not work after a restart/);
  await writeOnAll([node], "token", text);
}

/** Makes two mistakes on one node, and undoes them. */
async function renewWithWrongCa({ directory, nodes }: ProcessCluster, ca: string): Promise<void> {
  const node = nodes[0]!;
  const wrongCa = await createCa(`${directory}/certs-wrong`, [node]);
  await Deno.writeTextFile(`${directory}/both.pem`, ca + wrongCa);
  const check = () =>
    runCommand("status", "--url", node.url, "--check", "--token=old-token", `--tls-ca=${directory}/both.pem`);

  await installCertificate(`${directory}/certs-wrong`, node);
  const rejected = await check();
  equal(rejected.code, 1);
  match(rejected.out, /node-1.* would not work after a restart.* no valid chain/);
  await livez(node, ca);

  await writeOnAll([node], "ca.pem", ca + wrongCa);
  const adopted = await check();
  equal(adopted.code, 1);
  match(adopted.out, /node-1.* which is not trusted by node \d or \d/);
  doesNotMatch(adopted.out, /node-[23].* not trusted/);

  await installCertificate(`${directory}/certs`, node);
  await writeOnAll([node], "ca.pem", ca);
  await eventually("the cluster is healthy", async () => (await check()).code === 0);
}

async function rotateCa({ directory, nodes }: ProcessCluster, oldCa: string, load: Load): Promise<void> {
  const newCa = await createCa(`${directory}/certs-new`, nodes);
  for (const node of nodes) node.authority = oldCa + newCa;
  await load.advance();
  await writeOnAll(nodes, "ca.pem", oldCa + newCa);
  await load.advance();
  for (const node of nodes) await installCertificate(`${directory}/certs-new`, node);
  for (const node of nodes) await eventually("the node has its new certificate", () => livez(node, newCa));
  await load.advance();
  await writeOnAll(nodes, "ca.pem", newCa);
  for (const node of nodes) node.authority = newCa;
  await load.advance();
  for (const node of nodes) await rejects(livez(node, oldCa));
}

Deno.test("the admin token and the CA are rotated under load without a failed request", async () => {
  // The long election timeout keeps a busy machine from causing an election, which would fail requests.
  await using cluster = await ProcessCluster.empty(["--exit-with-parent", "--election-timeout-ms", "20000"]);
  const oldCa = await startNodes(cluster);
  const { nodes } = cluster;
  await emptyTokenFile(nodes[0]!);
  await renewWithWrongCa(cluster, oldCa);
  const load = new Load(nodes);
  try {
    await rotateToken(nodes, load);
    await rotateCa(cluster, oldCa, load);
  } finally {
    await load.stop();
  }
  deepStrictEqual(load.failures, []);
  const count = { sql: "SELECT count(*) FROM t" };
  const { body } = await nodes[0]!.request("POST", "/v1/databases/main/query", count, bearer("new-token"));
  equal(body.rows[0][0], await load.stop());

  // A restart forces new connections between nodes. The restarted node trusts only the new CA.
  await nodes[2]!.stop();
  nodes[2]!.start();
  await untilWritable(nodes, "new-token");

  // Nodes keep their names. The default name comes from the certificate.
  const { body: { members } } = await nodes[2]!.request("GET", "/v1/cluster", undefined, bearer("new-token"));
  deepStrictEqual(members.map(({ name }: { name: string }) => name).sort(), ["node-1", "node-3", "second"]);
});
