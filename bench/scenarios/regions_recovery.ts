/** Measures bulk load, catch-up and failover with a delay between the nodes. */
import { DatabaseSync } from "node:sqlite";
import {
  eventually,
  type NodeProcess,
  type ProcessCluster,
  STABLE_LEADER,
} from "../../tests/cluster/process_cluster.ts";
import { DistantCluster, post } from "../support/distant_cluster.ts";
import type { ScenarioRow } from "./scenario.ts";

const MIB = 1024 * 1024;
const FILE_MIB = 32;
/** Two uploads fill half of this log, which is enough for the leader to compact it after a checkpoint. */
const LOG_MIB = 4 * FILE_MIB;

export async function recoveryRows(roundTripMs: number, smoke: boolean): Promise<ScenarioRow[]> {
  const flags = ["--log-bytes", `${LOG_MIB}MiB`, ...(smoke ? [STABLE_LEADER] : [])];
  await using cluster = await DistantCluster.start(roundTripMs, flags);
  const { processes } = cluster;
  const mebibytes = smoke ? 1 : FILE_MIB;
  const file = databaseFile(`${processes.directory}/upload.db`, mebibytes);
  const rows: ScenarioRow[] = [];
  const report = (name: string, measured: string): void => {
    rows.push({ workload: `${roundTripMs} ms between nodes: ${name}`, measured, target: "–", isMet: null });
  };
  const leader = await processes.leader();
  const [follower] = await processes.followers() as [NodeProcess];

  report(`upload of ${mebibytes} MiB at the leader`, await duration(() => upload(leader, "first", file)));

  await follower.kill();
  await upload(leader, "second", file);
  report(`restart and catch-up of ${mebibytes} MiB from the log`, await duration(() => catchUp(follower)));

  if (!smoke) {
    await leader.request("POST", "/v1/databases/first/checkpoint?mode=full", {});
    await leader.request("POST", "/v1/databases/second/checkpoint?mode=full", {});
    await follower.kill();
    await Deno.remove(follower.dataDirectory, { recursive: true });
    report(`replacement from a snapshot of ${2 * mebibytes} MiB`, await duration(() => catchUp(follower)));
    await processes.ready();
    await follower.kill();
    if (!/snapshot/i.test(await follower.printed)) throw new Error("The replacement fetched no snapshot");
    follower.start();
  }

  const times: number[] = [];
  for (let i = 0; i < (smoke ? 1 : 3); i++) times.push(await failoverMs(processes));
  report(
    "failover after the leader is killed",
    `${times.sort((a, b) => a - b).map(Math.round).join(", ")} ms`,
  );
  return rows;
}

function databaseFile(path: string, mebibytes: number): Uint8Array {
  using database = new DatabaseSync(path);
  database.exec("CREATE TABLE t (v)");
  for (let i = 0; i < mebibytes; i++) database.exec(`INSERT INTO t VALUES (randomblob(${MIB}))`);
  return Deno.readFileSync(path);
}

async function duration(work: () => Promise<void>): Promise<string> {
  const startMs = performance.now();
  await work();
  return `${((performance.now() - startMs) / 1_000).toFixed(1)} s`;
}

async function upload(node: NodeProcess, name: string, file: Uint8Array): Promise<void> {
  const { status, body } = await node.request("PUT", `/v1/databases/${name}`, file);
  if (status >= 300) throw new Error(`The upload returned ${status}: ${JSON.stringify(body)}`);
}

/** Starts the node and waits until it has its own copy of the last upload. */
async function catchUp(node: NodeProcess): Promise<void> {
  node.start();
  const query = { sql: "SELECT count(*) FROM t", level: "stale" };
  await eventually(
    `${node.name} has caught up`,
    async () => (await node.request("POST", "/v1/databases/second/query", query)).status === 200,
  );
}

/** Returns the time from killing the leader until a write at another node succeeds. */
async function failoverMs(processes: ProcessCluster): Promise<number> {
  await processes.ready();
  const leader = await processes.leader();
  const [survivor] = await processes.followers() as [NodeProcess];
  // Let the nodes finish connecting to each other after the last restart.
  await new Promise((resolve) => setTimeout(resolve, 2_000));
  const startMs = performance.now();
  await leader.kill();
  await eventually("a write succeeds", async () => {
    await post(survivor, "execute", { sql: "INSERT INTO t (v) VALUES (1)" });
    return true;
  });
  const elapsedMs = performance.now() - startMs;
  leader.start();
  return elapsedMs;
}
