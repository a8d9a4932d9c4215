/** Tests self-service teams, statistics and disk usage while a cluster mixes this version with release 0.4. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { AUDIENCE, ISSUER, keySetText, SigningKey } from "../support/identity_provider.ts";
import { deployment } from "../support/module_text.ts";
import { RELEASE_0_4 } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM, type ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";
import { lead, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

const TOKEN = "the-first-admin";
const FLAGS = [...UPGRADE_FLAGS, "--token", TOKEN];
const DESK = deployment("desk", `add: () => ask("INSERT INTO ticket VALUES (1)")`);

testUpgrades(
  "teams and statistics work during an upgrade",
  [RELEASE_0_4],
  FLAGS,
  async (cluster, release) => {
    const { restart, add } = await withProvider(cluster);
    const [first, second, last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await startAll(cluster, release.program);
    const admin = connect([last.url, first.url], { token: TOKEN });
    await admin.database("template").execute("CREATE TABLE ticket (a)");
    await admin.database("template").execute("CALL modules.deploy(?)", [DESK]);
    await admin.createDatabase("team-old", { from: "template" });

    // An existing team works under either leader. A new one has to wait, because 0.4 does not record drops.
    await restart(first, PRESENT_PROGRAM);
    await restart(second, PRESENT_PROGRAM);
    for (const leader of [last, second]) {
      await lead(leader);
      await add(first, "old");
      await rejects(add(first, "new"), /runs an older version/);
    }

    const { body: { node_id: olderId } } = await last.request("GET", "/v1/cluster");
    const { statements, silentMembers } = await admin.database("team-old").statistics();
    deepEqual(silentMembers, [olderId]);
    equal(statements.find(({ kind }) => kind === "procedure")?.calls, 1);
    match(await output(["activity", "--url", first.url, "--statistics"]), /runs an older release/);
    match(await output(["status", "--url", first.url, "--disk"]), new RegExp(`^ *${olderId} +- `, "m"));
    const older = await last.request("GET", "/v1/cluster/traffic");
    deepEqual([older.body.members.length, older.body.silent_members], [3, []]);

    await restart(last, PRESENT_PROGRAM);
    await add(last, "new");
    await admin.dropDatabase("team-old");

    // The older release serves the new team, and keeps the record of the drop.
    await restart(last, release.program);
    await lead(last);
    await add(first, "new");
    await admin.createToken({ grants: [{ database: "team-new", right: "read" }] });
    await restart(last, PRESENT_PROGRAM);
    await rejects(add(last, "old"), { code: "database_not_found", message: /was dropped/ });
    deepEqual(await admin.database("team-new").first("SELECT count(*) AS n FROM ticket"), { n: 2 });
  },
);

/** Sets up an identity provider, which only the nodes that run this version use. */
async function withProvider(cluster: ProcessCluster) {
  const key = new SigningKey({ wallMs: Date.now }, "key");
  await Deno.writeTextFile(`${cluster.directory}/jwks.json`, keySetText(key));
  const flags = [
    `--jwks-file=${cluster.directory}/jwks.json`,
    `--jwks-issuer=${ISSUER}`,
    `--jwks-audience=${AUDIENCE}`,
    "--jwks-grant=team-{teams}=desk",
    "--jwks-template=team-{teams}=template",
  ];
  const token = await key.sign({ teams: ["old", "new"] });
  return {
    async restart(node: NodeProcess, program: string) {
      await node.stop();
      node.extra.splice(0, Infinity, ...FLAGS, ...program === PRESENT_PROGRAM ? flags : []);
      await startAll(cluster, program, [node]);
    },
    add: ({ url }: NodeProcess, team: string) =>
      connect(url, { token, discover: false }).database(`team-${team}`).execute("CALL desk.add()"),
  };
}

async function output(words: string[]): Promise<string> {
  const { code, stdout, stderr } = await walraft([...words, "--token", TOKEN]);
  equal(code, 0, stdout + stderr);
  return stdout;
}
