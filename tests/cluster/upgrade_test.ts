import { deepStrictEqual, fail, match, ok, strictEqual } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { deployment } from "../support/module_text.ts";
import { utf16File } from "../support/utf16_file.ts";
import { changeComputed, checkComputed, createComputed, run } from "./build_dependent_data.ts";
import { checkCluster } from "./crash_check.ts";
import { CrashLoad } from "./crash_load.ts";
import { CrashModel } from "./crash_model.ts";
import { RELEASES, RELEASES_TO_0_2, writeOlderProgram } from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";

const NODE_COUNT = 3;
const CONNECTION_COUNT = 3;
/**
 * The number of writes to wait for after each node is replaced, so that the mixed-version cluster runs under
 * load.
 */
const WRITES_BETWEEN = 100;
/**
 * The amount of data to write while a node is down. The smallest Raft log cannot retain this much, so the
 * node must catch up from a snapshot. The snapshot's sender runs a different version.
 */
const MISSED_MEGABYTES = 14;
const FLAGS = [
  "--cluster-secret=a-secret-for-the-upgrade-of-a-cluster",
  "--exit-with-parent",
  "--readers=1",
  "--election-timeout-ms=200",
  "--heartbeat-ms=20",
  "--log-bytes=16MiB",
  "--checkpoint-bytes=1048576",
];

/** The program and flags that a node runs during one phase. */
interface Version {
  readonly program: string;
  readonly flags: readonly string[];
}

/**
 * Unlike later releases, this release does not encrypt peer traffic. It is also the only release that accepts
 * UTF-16 databases by default.
 */
const [FIRST_RELEASE] = RELEASES;

/** Registers one test per release. The test body receives an empty cluster and the release's program. */
function fromEachRelease(
  name: string,
  flags: readonly string[],
  body: (cluster: ProcessCluster, program: string, isFirst: boolean) => Promise<void>,
  releases: readonly string[] = RELEASES,
): void {
  for (const commit of releases) {
    Deno.test(`upgrade from ${commit.slice(0, 7)}: ${name}`, async (test) => {
      const directory = await Deno.makeTempDir({ prefix: "walraft-upgrade-" });
      await using cluster = new ProcessCluster(directory, flags);
      const missing = await writeOlderProgram(commit, directory);
      for (let i = 0; i < NODE_COUNT; i++) cluster.addNode();
      await test.step({
        name: missing === undefined
          ? "no write is lost or duplicated"
          : `skipped without the history: ${missing}`,
        ignore: missing !== undefined,
        fn: () => body(cluster, `${directory}/main.ts`, commit === FIRST_RELEASE),
      });
    });
  }
}

fromEachRelease("rolling upgrade and downgrade under load", FLAGS, upgradeAndReturn);

async function upgradeAndReturn(cluster: ProcessCluster, program: string, isFirst: boolean): Promise<void> {
  const older: Version = { program, flags: [] };
  const present: Version = { program: PRESENT_PROGRAM, flags: [] };
  // The intermediate step of a two-step upgrade. A cluster with a secret needs this step if the older version
  // does not encrypt peer traffic.
  const between: Version = { program: PRESENT_PROGRAM, flags: ["--allow-old-members"] };
  for (const node of cluster.nodes) start(node, older);
  await ready(cluster);
  const model = new CrashModel();
  const urls = cluster.nodes.map(({ url }) => url);
  const load = new CrashLoad(urls, model, new SeededRandom(1), CONNECTION_COUNT);
  await load.createTables();
  await createComputed(await cluster.leader());
  await writeOnce(cluster, "main", false);
  load.resume();
  try {
    for (const next of isFirst ? [between, present, between, older] : [present, older]) {
      await replaceAll(cluster, load, next);
      await load.pause();
      await checkCluster(cluster, model);
      await checkComputed(cluster);
      load.resume();
      // This database is not written again until after the downgrade.
      if (next === present) await writeOnce(cluster, "resting", false);
    }
    ok(load.readCount > 0 && load.replayCount > 0, "the workload made no reads or no retries");
    await writeOnce(cluster, "resting", true);
  } finally {
    await load.stop();
  }
  const last = assertDefined(cluster.nodes.at(-1), "last node");
  await last.stop();
  match(await last.printed, /snapshot_installed/, "MISSED_MEGABYTES is not enough for a snapshot");
}

async function replaceAll(
  cluster: ProcessCluster,
  load: CrashLoad,
  version: Version,
): Promise<void> {
  for (const node of cluster.nodes) {
    await node.stop();
    const isOtherProgram = node.program !== version.program;
    if (isOtherProgram && node === cluster.nodes.at(-1)) await load.growLog(MISSED_MEGABYTES);
    start(node, version);
    await load.guard(ready(cluster));
    await writeOnce(cluster, "main", true);
    await changeComputed(node);
    await load.moreAcknowledged(WRITES_BETWEEN);
  }
}

function start(node: NodeProcess, { program, flags }: Version): void {
  node.program = program;
  node.extra.splice(FLAGS.length, Infinity, ...flags);
  node.start();
}

/**
 * Waits until all nodes are ready. If a node exits instead, the test fails with that node's output rather
 * than with a timeout.
 */
async function ready(cluster: ProcessCluster): Promise<void> {
  const ended = cluster.nodes.map(async ({ name, printed }) => fail(`${name} ended: ${await printed}`));
  await Promise.race([cluster.ready(), ...ended]);
}

/**
 * Sends the same write with the same idempotency key through every node, and checks that the write is applied
 * only once.
 */
async function writeOnce(cluster: ProcessCluster, database: string, isDone: boolean): Promise<void> {
  for (const [i, node] of cluster.nodes.entries()) {
    const { status, body } = await node.request("POST", `/v1/databases/${database}/execute`, {
      sql: "CREATE TABLE once AS SELECT 1",
    }, { "idempotency-key": "before the upgrade" });
    deepStrictEqual([status, body.replayed], [200, isDone || i > 0 ? true : undefined], JSON.stringify(body));
  }
}

/** Without a secret, older and current nodes can communicate directly. */
const FLAGS_WITHOUT_SECRET = FLAGS.slice(1);

fromEachRelease(
  "simultaneous upgrade and downgrade after kill -9 and a lost disk",
  FLAGS_WITHOUT_SECRET,
  async (cluster, program, isFirst) => {
    await startAll(cluster, program);
    const [first, , last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await createComputed(first, "older");
    const utf16 = isFirst ? ["utf16"] : [];
    for (const name of utf16) await uploadUtf16(first, name);
    // Kill the nodes before the first checkpoint, while the data exists only in the log.
    for (const node of cluster.nodes) await node.kill();
    await startAll(cluster, PRESENT_PROGRAM);
    await last.stop();
    await Deno.remove(last.dataDirectory, { recursive: true });
    last.restartAsJoiner(first);
    await ready(cluster);
    await lead(last);
    await createComputed(last, "present");
    await writeOnce(cluster, "resting", false);
    const check = async (): Promise<void> => {
      for (const name of ["older", "present"]) {
        await changeComputed(first, name);
        await checkComputed(cluster, name);
      }
      for (const name of utf16) await checkUtf16(cluster, name);
    };
    await check();
    for (const node of cluster.nodes) await node.kill();
    await startAll(cluster, program);
    await check();
    await writeOnce(cluster, "resting", true);
  },
);

async function startAll(cluster: ProcessCluster, program: string, nodes = cluster.nodes): Promise<void> {
  for (const node of nodes) {
    node.program = program;
    node.start();
  }
  await ready(cluster);
}

async function lead(node: NodeProcess): Promise<void> {
  const { body: { node_id: to } } = await node.request("GET", "/v1/cluster");
  const { status, body } = await node.request("POST", "/v1/cluster/transfer", { to });
  strictEqual(status, 200, JSON.stringify(body));
}

async function uploadUtf16(node: NodeProcess, name: string): Promise<void> {
  const type = { "content-type": "application/vnd.sqlite3" };
  const { status, body } = await node.request("PUT", `/v1/databases/${name}`, utf16File(), type);
  strictEqual(status, 200, JSON.stringify(body));
}

/** Checks that each node can write to the database as leader, and that all nodes can read it. */
async function checkUtf16(cluster: ProcessCluster, name: string): Promise<void> {
  for (const node of cluster.nodes) {
    await lead(node);
    await run(node, name, `INSERT INTO t VALUES ('ä ${node.name}')`);
    for (const reader of cluster.nodes) {
      const { rows } = await run(reader, name, "SELECT a FROM t ORDER BY rowid DESC LIMIT 1");
      deepStrictEqual(rows, [[`ä ${node.name}`]], reader.name);
    }
  }
}

fromEachRelease(
  "procedures require all nodes to be upgraded, and block a downgrade while stored",
  FLAGS_WITHOUT_SECRET,
  async (cluster, program) => {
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
  RELEASES_TO_0_2,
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

fromEachRelease(
  "a rollback requires all nodes to be upgraded, and blocks a downgrade only temporarily",
  [...FLAGS_WITHOUT_SECRET, "--retain=1h"],
  async (cluster, program) => {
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
  RELEASES_TO_0_2.slice(-1),
);
