/** Tests clients against three nodes that use TLS. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { WebSocket } from "ws";
import { connect, type Fetch } from "../../net/client/mod.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { TestAuthority } from "../support/certificates.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const TOKEN = "the-first-admin";

async function startCluster(authority: TestAuthority): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.empty(["--token", TOKEN, "--tls-ca", authority.file]);
  for (let i = 0; i < 3; i++) {
    const node = cluster.addNode();
    node.authority = authority.text;
    const { certificate, key } = await authority.sign(node.name);
    node.extra.push("--tls-cert", certificate, "--tls-key", key);
    node.listen("dqlite");
    // This node also accepts plain HTTP, as during a rolling migration to TLS.
    if (i === 2) node.extra.push("--insecure", "http");
    node.start();
  }
  await cluster.ready();
  return cluster;
}

/** Sends a libSQL hello and returns the first response. */
async function hello(url: string, ca: string): Promise<unknown> {
  const socket = new WebSocket(`${url.replace("https:", "wss:")}/v1/databases/main/`, "hrana3", { ca });
  try {
    return await new Promise((resolve, reject) => {
      socket.on("open", () => socket.send(JSON.stringify({ type: "hello", jwt: TOKEN })));
      socket.on("message", (data) => resolve(JSON.parse(String(data))));
      socket.on("error", reject);
    });
  } finally {
    socket.close();
  }
}

/** Checks that the client discovers the leader's HTTPS address through a follower. */
async function useClient(cluster: ProcessCluster, trusting: Fetch): Promise<void> {
  const asked = new Set<string>();
  const noting: Fetch = (url, init) => {
    asked.add(new URL(url).origin);
    return trusting(url, init);
  };
  const [follower] = await cluster.followers();
  const database = connect(follower!.url, { token: TOKEN, fetch: noting }).database("main");
  await database.execute("CREATE TABLE note (text TEXT)");
  await database.execute("INSERT INTO note VALUES ('over https')");
  ok(asked.has((await cluster.leader()).url), `asked ${[...asked]}`);
}

/**
 * Connects to the leader, because only the leader runs SQL over dqlite's protocol.
 * @param name the name on the client certificate
 */
async function openDqlite(
  cluster: ProcessCluster,
  authority: TestAuthority,
  name: string,
): Promise<WireClient> {
  const own = await authority.sign(name, "client");
  const client = await WireClient.over(
    await Deno.connectTls({
      hostname: "127.0.0.1",
      port: (await cluster.leader()).protocolPort,
      caCerts: [authority.text],
      cert: await Deno.readTextFile(own.certificate),
      key: await Deno.readTextFile(own.key),
    }),
  );
  await client.ask({ kind: "open", name: "main", flags: 0, vfs: "" });
  return client;
}

/**
 * Connects with a client certificate whose name is a token ID. The client must have that token's permissions
 * until the token is revoked.
 */
async function useCustomer(
  cluster: ProcessCluster,
  authority: TestAuthority,
  trusting: Fetch,
): Promise<void> {
  const admin = connect(cluster.nodes[0]!.url, { token: TOKEN, fetch: trusting });
  const { id } = await admin.createToken({ grants: [{ database: "main", right: "read" }] });
  const customer = await openDqlite(cluster, authority, id);
  deepStrictEqual(await customer.values("SELECT text FROM note"), [["over https"]]);
  match((await customer.failure("DELETE FROM note"))[1], /Cannot write to database main/);
  await admin.revokeToken(id);
  await eventually("the token is revoked on that node", async () => {
    return /was revoked/.test((await customer.failure("SELECT text FROM note"))[1]);
  });
  customer.close();
  const stranger = await openDqlite(cluster, authority, "mallory");
  match((await stranger.failure("SELECT 1"))[1], /for mallory, which is neither admin nor the id of a token/);
  stranger.close();
}

async function useCommands(url: string, authority: TestAuthority, other: TestAuthority): Promise<void> {
  const ask = (address: string, env: Record<string, string>) =>
    walraft(["shell", "--url", address, "-c", "SELECT text FROM note"], {
      env: { WALRAFT_TOKEN: TOKEN, ...env },
    });
  const trusting = await ask(url, { WALRAFT_TLS_CA: authority.file });
  match(trusting.stdout, /over https/, trusting.stderr);
  for (const env of [{}, { WALRAFT_TLS_CA: other.file }]) {
    const { code, stderr } = await ask(url, env);
    equal(code, 1);
    match(stderr, /Cannot trust https:\/\/127.*UnknownIssuer; pass the nodes' CA certificate with --tls-ca/);
  }
  match((await ask(url.replace("https:", "http:"), {})).stderr, /this port requires TLS; use https:\/\//);
}

Deno.test("every protocol supports TLS, and a certificate can be rotated without downtime", async () => {
  using authority = await TestAuthority.create();
  using other = await TestAuthority.create();
  await using cluster = await startCluster(authority);
  const node = await cluster.leader();
  using http = Deno.createHttpClient({ caCerts: [authority.text] });
  const trusting: Fetch = (url, init) => fetch(url, { ...init, client: http });
  await useClient(cluster, trusting);
  deepStrictEqual(await hello(node.url, authority.text), { type: "hello_ok" });
  const dqlite = await openDqlite(cluster, authority, "admin");
  deepStrictEqual(await dqlite.values("SELECT text FROM note"), [["over https"]]);
  await useCustomer(cluster, authority, trusting);
  await useCommands(cluster.nodes[0]!.url, authority, other);
  const inClear = await fetch(`http://127.0.0.1:${cluster.nodes[2]!.httpPort}/livez`);
  equal(await inClear.text(), "ok\n");

  const metrics = (await node.request("GET", "/metrics")).body;
  match(metrics, /\nwalraft_certificate_left_seconds 77\d{5}\.\d+\n/, "90 days");

  const next = await other.sign(node.name);
  await Deno.copyFile(next.key, node.extra[node.extra.indexOf("--tls-key") + 1]!);
  await Deno.copyFile(next.certificate, node.extra[node.extra.indexOf("--tls-cert") + 1]!);
  node.authority = other.text;
  await eventually("the node presents its new certificate", async () => {
    return (await node.request("GET", "/livez")).status === 200;
  });
  const rejectsOld = () => rejects(hello(node.url, authority.text), /certificate|issuer/i);
  if (metrics.includes("\nwalraft_serving_processes 0\n")) await rejectsOld();
  // Each serving process reloads the files independently.
  else await eventually("the old certificate is gone", () => rejectsOld().then(() => true));
  deepStrictEqual(
    await dqlite.values("SELECT text FROM note"),
    [["over https"]],
    "existing connections must stay open",
  );
  dqlite.close();
});
