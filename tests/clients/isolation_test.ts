/** Tests which connections close when a node loses contact with the other nodes. */
import { ok, strictEqual } from "node:assert/strict";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { hasProgram } from "./foreign_programs.ts";
import { startProxy } from "./haproxy.ts";

const COM_PING = 14;

async function logIn(port: number): Promise<PacketClient> {
  const client = await PacketClient.connect(port);
  strictEqual(await client.logIn("root"), 0);
  return client;
}

async function isOpen(client: PacketClient): Promise<boolean> {
  return await client.ask(COM_PING).catch(() => undefined) !== undefined;
}

function untilClosed(clients: readonly PacketClient[]): Promise<void> {
  return eventually(
    "the connections close",
    async () => !(await Promise.all(clients.map(isOpen))).includes(true),
  );
}

Deno.test({
  name: "clients leave an isolated node",
  ignore: !await hasProgram("haproxy", "haproxy"),
  async fn(test) {
    await using cluster = await ProcessCluster.serving("mysql");
    const [node, ...others] = [cluster.nodes[0]!, cluster.nodes[1]!, cluster.nodes[2]!];

    await test.step("HAProxy closes its connections, and a direct one stays open", async () => {
      await using proxy = await startProxy(cluster);
      const direct = await logIn(node.protocolPort);
      // The proxy uses the nodes in turn.
      const proxied = await Promise.all(cluster.nodes.map(() => logIn(proxy.mysqlPort)));
      await Promise.all(others.map((each) => each.kill()));
      await eventually(
        "the node is unready",
        async () => (await node.request("GET", "/readyz")).status === 503,
      );
      // This connection goes to a backup entry, unless the proxy has not noticed yet.
      proxied.push(await logIn(proxy.mysqlPort));
      await untilClosed(proxied);
      ok(await isOpen(direct));
      for (const client of [direct, ...proxied]) client.close();
    });

    await test.step("--disconnect-when-isolated closes every port's connections, and accepts new ones", async () => {
      await node.kill();
      node.extra.push("--disconnect-when-isolated", "--processes=1");
      node.start();
      await eventually(
        "the node has started",
        async () => (await node.request("GET", "/readyz")).body === "not ready\n",
      );
      using http = await Deno.connect({ hostname: "127.0.0.1", port: node.httpPort });
      const earlier = await logIn(node.protocolPort);
      await untilClosed([earlier]);
      let isHttpClosed = false;
      void http.read(new Uint8Array(1)).finally(() => isHttpClosed = true);
      const later = await logIn(node.protocolPort);
      await eventually("the HTTP connection closes", () => Promise.resolve(isHttpClosed));
      ok(await isOpen(later));
      for (const client of [earlier, later]) client.close();
    });
  },
});
