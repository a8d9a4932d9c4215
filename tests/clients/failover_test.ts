/** Tests that the JDBC drivers fail over with the host lists in `docs/failover.md`. */
import { ok } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { installJdbc, JDBC_DRIVERS, withoutTls } from "./jdbc.ts";

async function useHostList(cluster: ProcessCluster, scheme: string, classPath: string): Promise<void> {
  const page = await Deno.readTextFile(new URL("../../docs/failover.md", import.meta.url));
  const [recipe] = new RegExp(`jdbc:${scheme}:[^\`]+`).exec(page) ?? [];
  ok(recipe !== undefined, "the page has a URL");
  const url = recipe.replace(
    /10\.0\.0\.(\d):3306/g,
    (_, at: string) => cluster.nodes[Number(at) - 1]!.protocolAddress,
  ).replace("/shop", `/${scheme}_hosts`);
  await connect(cluster.nodes[0]!.url).createDatabase(`${scheme}_hosts`);
  const program = new Deno.Command("java", {
    args: ["-cp", classPath, "MysqlFailover", withoutTls(url)],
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
  for (const { name, scheme } of JDBC_DRIVERS) {
    await test.step({
      name: `${name} with a host list`,
      ignore: classPath === undefined,
      fn: () => useHostList(cluster, scheme, classPath!),
    });
  }
});
