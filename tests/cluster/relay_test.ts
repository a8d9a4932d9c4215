/** Tests the links between two clusters over TLS, with a dqlite client that has a certificate. */
import { deepStrictEqual, equal, match } from "node:assert/strict";
import { RELAY_PATH, RELAY_PROTOCOL } from "../../net/server/relay/relay_protocol.ts";
import { trustingFetch } from "../../net/common/fetch/trusting_fetch.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { TestAuthority } from "../support/certificates.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";
import { ProcessFleet, QUICK_ELECTION } from "./process_fleet.ts";

const TOKEN = "an-admin-token-for-the-relay-test-0123456789";

Deno.test("a dqlite client with a certificate is relayed over TLS while the owner trusts its CA", async () => {
  using authority = await TestAuthority.create();
  using other = await TestAuthority.create();
  await using fleet = new ProcessFleet({ token: TOKEN, environment: { WALRAFT_TLS_CA: authority.file } });
  await using cleanup = new AsyncDisposableStack();
  const clientsOfB = `${other.directory}/clients.pem`;
  await Deno.writeTextFile(clientsOfB, authority.text);
  const [a] = await Promise.all(
    ([["a", authority.file], ["b", clientsOfB]] as const).map(async ([name, ca]) => {
      const options = ["--token", TOKEN, "--fleet", fleet.store, "--tls-ca", ca, QUICK_ELECTION];
      const cluster = cleanup.use(await ProcessCluster.empty(options));
      const [node, files] = [cluster.addNode(), await authority.sign(name)];
      node.authority = authority.text;
      node.extra.push("--tls-cert", files.certificate, "--tls-key", files.key);
      node.listen("dqlite");
      node.start();
      fleet.use(name, cluster);
      await cluster.ready();
      return node;
    }),
  );
  await fleet.ok("a", "fleet", "init", "a");
  await fleet.ok("b", "fleet", "join", "b");
  const fetch = trustingFetch(authority.text);
  const admin = fleet.client("a", { fetch });
  await admin.database("shop").execute("CREATE TABLE t (a)");
  const { id, token } = await admin.createToken({ grants: [{ database: "shop", right: "write" }] });
  await fleet.ok("a", "move", "shop", "--to", "b");

  const files = await authority.sign(id, "client");
  const [cert, key] = [files.certificate, files.key].map((path) => Deno.readTextFileSync(path)) as [
    string,
    string,
  ];
  const address = { hostname: "127.0.0.1", port: a!.protocolPort };
  const client = await WireClient.over(
    await Deno.connectTls({ ...address, caCerts: [authority.text], cert, key }),
  );
  cleanup.defer(() => client.close());
  await client.expect("database", { kind: "open", name: "shop", flags: 0, vfs: "volatile" });
  for (const sql of ["BEGIN", "INSERT INTO t VALUES ('tea')", "COMMIT"]) await client.run(sql);
  deepStrictEqual(await client.values("SELECT a FROM t"), [["tea"]]);
  match((await client.failure("DROP TABLE t"))[1], /does not grant schema/);

  const { clusterId } = (await admin.fleet())!.clusters[0]!;
  for (
    const [bearer, cluster, status] of [
      ["wrong", clusterId, 401],
      [token, clusterId, 403],
      [TOKEN, "other", 409],
    ] as const
  ) {
    const headers = {
      authorization: `Bearer ${bearer}`,
      upgrade: RELAY_PROTOCOL,
      "walraft-cluster": cluster,
    };
    const response = await fetch(a!.url + RELAY_PATH, { headers });
    equal(response.status, status, await response.text());
  }

  await Deno.writeTextFile(clientsOfB, other.text);
  await eventually("b reloads its CA", async () => (await client.exec("DELETE FROM t")).kind === "failure");
  match(
    (await client.failure("DELETE FROM t"))[1],
    /is in cluster b.*does not trust the client's certificate/,
  );
});
