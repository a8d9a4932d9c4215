/** Tests a module with contract 2 in a cluster where one node is downgraded to release 0.3. */
import { deepEqual, equal, match } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { bundleModule } from "../../net/cli/procedures/bundle_module.ts";
import { connect } from "../../net/client/mod.ts";
import { type Release, RELEASE_0_3, testReleases } from "./older_program.ts";
import { eventually, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const MODULES = fileURLToPath(new URL("../formats/modules/", import.meta.url));

testReleases("modules that depend on their caller fail closed on an older node", [RELEASE_0_3], downgrade);

async function downgrade({ program: older }: Release): Promise<void> {
  await using cluster = await ProcessCluster.start(2, ["--exit-with-parent", "--readers=1"]);
  const [current, other] = [cluster.nodes[0]!, cluster.nodes[1]!];
  type Node = typeof current;
  const dbAt = ({ url }: Node) => connect(url, { discover: false, timeoutMs: 60_000 }).database("main");
  /** Returns the call's result as JSON, or its error message. */
  const call = (node: Node, name: string, input: unknown = null): Promise<string> =>
    dbAt(node).batch([{ sql: `CALL ${name}(?)`, params: [JSON.stringify(input)] }])
      .then(({ results }) => String(results[0]!.rows[0]!.result), ({ message }) => message);
  const restart = async (program: string) => {
    await other.stop();
    other.program = program;
    other.start();
    await cluster.ready();
  };
  const lead = async (node: Node) => {
    const { body: { node_id: to } } = await node.request("GET", "/v1/cluster");
    await eventually(
      "the transfer succeeds",
      async () => (await node.request("POST", "/v1/cluster/transfer", { to })).status === 200,
    );
  };
  const callers = { name: "m", hash: "golden", code: await Deno.readTextFile(`${MODULES}contract_2.txt`) };
  const plain = { name: "plain", ...await bundleModule(`${MODULES}everything.ts`) };
  match(await call(current, "modules.deploy", callers), /"changed":true/);
  equal(await call(other, "m.secret"), "7");

  await restart(older);
  await lead(current);
  match(
    await call(current, "modules.deploy", { ...callers, name: "n" }),
    /Cannot deploy n: node \d+ runs an older/,
  );
  match(await call(current, "modules.deploy", plain), /"changed":true/);
  equal(await call(current, "m.secret"), "7");
  match(await call(other, "m.report"), /the procedure is internal, .* upgrade that node/);
  match(await call(other, "m.whoami"), /Cannot identify the caller/);

  await lead(other);
  for (const node of cluster.nodes) {
    for (const name of ["m.report", "m.secret", "m.whoami"]) {
      match(await call(node, name), /Cannot identify the caller/);
    }
  }
  match(await call(other, "m.double", "2"), /Not a number/);
  match(await call(current, "modules.deploy", { ...callers, name: "n" }), /contract 2, .* upgrade the nodes/);
  equal(await call(other, "plain.count"), "1");
  deepEqual((await dbAt(other).query("SELECT * FROM report")).rows, []);
  equal(await call(other, "modules.remove", { name: "m" }), "null");

  // The older leader left the removed module's cron timer behind.
  await restart(PRESENT_PROGRAM);
  deepEqual((await dbAt(current).query("SELECT module FROM sqlite_walraft_cron")).rows, [{ module: "m" }]);
  deepEqual(JSON.parse(await call(current, "timers.list")).map(({ module }: { module: string }) => module), [
    "plain",
  ]);
}
