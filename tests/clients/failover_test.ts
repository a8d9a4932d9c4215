/**
 * Tests failover through HAProxy, using the configuration in `docs/deployment.md`. Each client knows only the
 * proxy's address and must survive a node failure.
 */
import { ok, strictEqual } from "node:assert/strict";
import { createClient as createHttpClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import { drizzle } from "drizzle-orm/libsql";
import { createPool } from "mysql2/promise";
import { connect } from "../../net/client/mod.ts";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { hasProgram } from "./foreign_programs.ts";
import { startProxy, untilForwarding } from "./haproxy.ts";
import { installJdbc, JDBC_DRIVERS } from "./jdbc.ts";

const INSERT = "INSERT INTO visit (client) VALUES";

/** Kills each node in turn, so that every client loses its connection. */
async function killEach(cluster: ProcessCluster, use: (killed: string) => Promise<void>): Promise<void> {
  for (const node of cluster.nodes) {
    await node.kill();
    await use(node.name);
    node.start();
    await cluster.ready();
  }
}

async function useProxy(cluster: ProcessCluster): Promise<void> {
  await using proxy = await startProxy(cluster);
  const url = `http://127.0.0.1:${proxy.httpPort}/v1/databases/main/`;
  const [overHttp, overSocket] = [
    createHttpClient({ url }),
    createSocketClient({ url: url.replace("http", "ws") }),
  ];
  const orm = drizzle({ client: createHttpClient({ url }) });
  const pool = createPool({ port: proxy.mysqlPort, user: "anyone", database: "main", connectionLimit: 1 });
  const clients: Record<string, () => Promise<unknown>> = {
    http: () => overHttp.execute(`${INSERT} ('http')`),
    socket: () => overSocket.execute(`${INSERT} ('socket')`),
    drizzle: () => orm.run(`${INSERT} ('drizzle')`),
    mysql2: () => pool.query(`${INSERT} ('mysql2')`),
  };
  await overHttp.execute("CREATE TABLE visit (client TEXT)");
  for (const visit of Object.values(clients)) await visit();
  await killEach(cluster, async () => {
    await cluster.ready();
    await untilForwarding(proxy);
    for (const visit of Object.values(clients)) await visit();
  });
  const { rows } = await overHttp.execute("SELECT client, count(*) AS n FROM visit GROUP BY client");
  for (const { client, n } of rows) strictEqual(n, 4, `${client}`);
  strictEqual(rows.length, 4);
  overSocket.close();
  await pool.end();
}

async function useHostList(cluster: ProcessCluster, scheme: string, classPath: string): Promise<void> {
  const page = await Deno.readTextFile(new URL("../../docs/deployment.md", import.meta.url));
  const [recipe] = new RegExp(`jdbc:${scheme}:[^\`]+`).exec(page) ?? [];
  ok(recipe !== undefined, "the page has a URL");
  const url = recipe.replace(
    /10\.0\.0\.(\d):3306/g,
    (_, at: string) => cluster.nodes[Number(at) - 1]!.protocolAddress,
  ).replace("/shop", `/${scheme}_hosts`);
  await connect(cluster.nodes[0]!.url).createDatabase(`${scheme}_hosts`);
  const program = new Deno.Command("java", {
    args: ["-cp", classPath, "MysqlFailover", url],
    stdin: "piped",
    stdout: "piped",
    stderr: "inherit",
  }).spawn();
  const output = program.stdout.pipeThrough(new TextDecoderStream());
  let printed = "";
  // Search the output instead of comparing it, because drivers print their own messages.
  const waitFor = async (line: string): Promise<void> => {
    for await (const text of output.values({ preventCancel: true })) {
      printed += text;
      if (printed.includes(line)) return;
    }
    throw new Error(`The program ended without "${line}": ${printed}`);
  };
  const input = program.stdin.getWriter();
  await waitFor("connected\n");
  // The driver is connected to the first host.
  await cluster.nodes[0]!.kill();
  await input.write(new TextEncoder().encode("go on\n"));
  await waitFor("\n2 rows\n");
  await input.close();
  await output.cancel();
  ok((await program.status).success);
  cluster.nodes[0]!.start();
  await cluster.ready();
}

Deno.test("clients fail over when their node is killed", async (test) => {
  const classPath = await installJdbc();
  await using cluster = await ProcessCluster.serving("mysql");
  await test.step({
    name: "behind HAProxy",
    // CI installs HAProxy, so a missing HAProxy fails the test in CI instead of skipping it.
    ignore: !await hasProgram("haproxy", "haproxy") && Deno.env.get("CI") !== "true",
    fn: () => useProxy(cluster),
  });
  for (const { name, scheme } of JDBC_DRIVERS) {
    await test.step({
      name: `${name} with a host list`,
      ignore: classPath === undefined,
      fn: () => useHostList(cluster, scheme, classPath!),
    });
  }
});
