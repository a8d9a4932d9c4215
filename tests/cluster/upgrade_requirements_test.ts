/** Tests the features that every node must support before they are used, and that then block a downgrade. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { deployment } from "../support/module_text.ts";
import { run } from "./build_dependent_data.ts";
import { RELEASE_0_2, RELEASES_TO_0_2 } from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, type ProcessCluster } from "./process_cluster.ts";
import { lead, MISSED_MEGABYTES, ready, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

testUpgrades(
  "procedures require all nodes to be upgraded, and block a downgrade while stored",
  RELEASES_TO_0_2,
  UPGRADE_FLAGS,
  async (cluster, { program }) => {
    const [first, second, last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    const call = async (procedure: string, input: string) => {
      const sql = `CALL modules.${procedure}(?)`;
      const { status, body } = await second.execute(sql, [input]);
      return status === 200 ? "done" : `${body.error.code}: ${body.error.message}`;
    };
    const deploy = () => call("deploy", deployment("shop", "buy: () => 7"));
    await startAll(cluster, program);
    await second.stop();
    second.program = PRESENT_PROGRAM;
    second.start();
    await ready(cluster);
    await lead(first);
    match(await deploy(), /^statement_refused: .*the leader runs an older version of walraft/);
    await lead(second);
    match(await deploy(), /^statement_refused: .*node \d runs an older version of walraft/);
    for (const node of [first, last]) await node.stop();
    await startAll(cluster, PRESENT_PROGRAM, [first, last]);
    strictEqual(await deploy(), "done");
    await haveVersion(cluster, 2);
    await last.stop();
    last.program = program;
    last.start();
    const { code, output } = await last.ended();
    ok(code !== 0, "the older release opened data that it does not support");
    match(output, /node\.json: it has version 2; start this node with the newer walraft/);
    await startAll(cluster, PRESENT_PROGRAM, [last]);
    strictEqual(await call("remove", `{"name":"shop"}`), "done");
    await haveVersion(cluster, 1);
    for (const node of cluster.nodes) await node.stop();
    await startAll(cluster, program);
  },
);

/**
 * Waits until every node's `node.json` has this format version. A node raises the version as soon as it
 * receives a module or a rollback. It lowers the version again when no module or rollback remains.
 */
async function haveVersion(cluster: ProcessCluster, version: number): Promise<void> {
  await eventually(`node.json has version ${version} everywhere`, async () => {
    const texts = await Promise.all(
      cluster.nodes.map(({ dataDirectory }) => Deno.readTextFile(`${dataDirectory}/node.json`)),
    );
    return texts.every((text) => JSON.parse(text).formatVersion === version);
  });
}

testUpgrades(
  "a rollback requires all nodes to be upgraded, and blocks a downgrade only temporarily",
  [RELEASE_0_2],
  [...UPGRADE_FLAGS, "--retain=1h"],
  async (cluster, { program }) => {
    const [first, second, last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    const rollBack = async (fields: object) => {
      const { status, body } = await second.request("POST", "/v1/databases/main/rollback", fields);
      return status === 200 ? "done" : `${body.error.code}: ${body.error.message}`;
    };
    const restart = async (node: NodeProcess, next: string) => {
      await node.stop();
      await startAll(cluster, next, [node]);
    };
    const check = async (rows: Record<string, number[]>) => {
      for (const node of cluster.nodes) {
        for (const [name, values] of Object.entries(rows)) {
          deepStrictEqual(
            (await run(node, name, "SELECT a FROM t")).rows.flat(),
            values,
            `${node.name}: ${name}`,
          );
        }
      }
    };
    await startAll(cluster, program);
    await run(first, "main", "CREATE TABLE t AS SELECT 1 AS a");
    await run(first, "other", "CREATE TABLE t AS SELECT 2 AS a");
    const swap = { to: "other", keep_as: "undone" };
    await restart(second, PRESENT_PROGRAM);
    await lead(first);
    match(await rollBack(swap), /^statement_refused: .*the leader runs an older version of walraft/);
    await lead(second);
    match(await rollBack(swap), /^statement_refused: .*node \d runs an older version of walraft/);
    for (const node of [first, last]) await restart(node, PRESENT_PROGRAM);

    // The last node checkpoints its databases, misses the rollback entry, and restarts with the older
    // release.
    await lead(second);
    for (const name of ["main", "other"]) await run(last, name, "SELECT 1");
    for (const name of ["main", "other"]) {
      await last.request("POST", `/v1/databases/${name}/checkpoint?mode=full`);
    }
    await last.stop();
    strictEqual(await rollBack(swap), "done");
    await run(second, "main", "INSERT INTO t VALUES (3)");
    const joiner = cluster.addNode();
    joiner.program = program;
    joiner.start();
    match((await joiner.ended()).output, /Upgrade the new node/);
    cluster.nodes.pop();
    last.program = program;
    last.start();
    await eventually("the status names the member", async () => {
      const { body } = await second.request("GET", "/v1/cluster");
      return body.members.some(({ trouble }: { trouble: string }) => trouble === "too_old");
    });
    await run(second, "bulk", "CREATE TABLE t AS SELECT 0 AS a");
    for (let i = 0; i < MISSED_MEGABYTES; i++) {
      await run(second, "bulk", "UPDATE t SET a = randomblob(1000000)");
    }
    await ready(cluster);
    await check({ main: [2, 3], undone: [1] });

    await restart(last, PRESENT_PROGRAM);
    await lead(second);
    strictEqual(await rollBack({ to: "undone", keep_as: "undone" }), "done");
    await haveVersion(cluster, 3);
    await last.stop();
    last.program = program;
    last.start();
    match(
      (await last.ended()).output,
      /node\.json: it has version 3; start this node with the newer walraft/,
    );
    await startAll(cluster, PRESENT_PROGRAM, [last]);
    for (const node of cluster.nodes) {
      node.extra.pop();
      await restart(node, PRESENT_PROGRAM);
    }
    await haveVersion(cluster, 1);
    for (const node of cluster.nodes) await restart(node, program);
    await check({ main: [1], undone: [2, 3] });
  },
);
