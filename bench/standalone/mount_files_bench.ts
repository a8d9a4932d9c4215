/**
 * Measures the cost of `walraft mount --files` to the mount's process, with one node. Linux only.
 *
 *   deno run -A bench/standalone/mount_files_bench.ts [--only cpu|commits|large|many] [--smoke]
 *
 * `cpu` compares CPU times against a mount without `--files`. `commits` compares the time and the Raft log bytes of a
 * commit in a named database and in an unnamed one. `large` and `many` measure peak memory and a takeover,
 * with one 2 GB file and with 100,000 small files. `large` needs 10 GB of disk space.
 */
import { strictEqual } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { eventually, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { MountProcess } from "../../tests/mount/mount_process.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { peakResidentBytes, threadUsage } from "../support/process_memory.ts";
import { markdownTable, whole } from "../support/report.ts";

const { values: options } = parseArgs({ options: { only: { type: "string" }, smoke: { type: "boolean" } } });
const PARTS = ["cpu", "commits", "large", "many"];
if (options.only !== undefined && !PARTS.includes(options.only)) {
  throw new Error(`--only must be one of ${PARTS.join(", ")}, not ${options.only}`);
}
const scale = options.smoke ? 0.01 : 1;
const ROUNDS = 3;
const FILES_PER_DIRECTORY = 500;
const MEGABYTE = randomBytes(1_000_000);
const SMALL_FILE = randomBytes(4_000);

/** Writes to a mount. Any files go into the empty directory that it is given. */
type Workload = (mount: MountProcess, directory: string) => void;

function commits(count: number): Workload {
  return ({ file }) => {
    using database = new DatabaseSync(file);
    database.exec("PRAGMA journal_mode = wal; PRAGMA synchronous = full; CREATE TABLE IF NOT EXISTS t (x)");
    const insert = database.prepare("INSERT INTO t VALUES (1)");
    for (let i = 0; i < count * scale; i++) insert.run();
  };
}

function smallFiles(count: number): Workload {
  return (_, directory) => {
    for (let i = 0; i < count * scale; i++) {
      const parent = `${directory}/${Math.floor(i / FILES_PER_DIRECTORY)}`;
      if (i % FILES_PER_DIRECTORY === 0) Deno.mkdirSync(parent);
      writeFileSync(`${parent}/file-${i}`, SMALL_FILE);
    }
  };
}

function upload(megabytes: number): Workload {
  return (_, directory) => {
    using file = Deno.createSync(`${directory}/upload`);
    for (let i = 0; i < megabytes * scale; i++) strictEqual(file.writeSync(MEGABYTE), MEGABYTE.length);
  };
}

/** Runs a workload in a new directory, waits until the cluster has its changes, and returns the mount's CPU time. */
function cpuMsOf(workload: Workload, mount: MountProcess, name: string): number {
  const usedMs = () => [...threadUsage(mount.pid).values()].reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  const directory = `${mount.directory}/${name}`;
  Deno.mkdirSync(directory);
  using handle = Deno.openSync(directory);
  handle.syncSync();
  const beforeMs = usedMs();
  workload(mount, directory);
  handle.syncSync();
  return usedMs() - beforeMs;
}

/** The mounts take turns. The first round warms them up, and the median of the others is reported. */
async function compareCpu(cluster: ProcessCluster): Promise<string> {
  await using plain = await MountProcess.start(cluster, "plain");
  await using withFiles = await MountProcess.start(cluster, "whole", { args: ["--files=whole-files"] });
  const workloads = {
    "1,000 commits": commits(1_000),
    "5,000 files of 4 kB": smallFiles(5_000),
    "200 MB upload": upload(200),
  };
  const rows = Object.entries(workloads).map(([name, workload]) => {
    const rounds = Array.from(
      { length: ROUNDS + 1 },
      (_, round) => [plain, withFiles].map((mount) => cpuMsOf(workload, mount, `${name} ${round}`)),
    ).slice(1);
    const medianOf = (at: number) => rounds.map((round) => round[at]!).sort((a, b) => a - b)[ROUNDS >> 1]!;
    return [name, medianOf(0).toFixed(0), medianOf(1).toFixed(0), (medianOf(1) / medianOf(0)).toFixed(2)];
  });
  return markdownTable(["Mount's CPU time, ms", "Excluded files", "Replicated files", "Ratio"], rows, 1);
}

async function loggedBytes(cluster: ProcessCluster): Promise<number> {
  const metrics = await (await fetch(`${cluster.nodes[0]!.url}/metrics`)).text();
  return Number(/^walraft_log_bytes_total\S* (\S+)/m.exec(metrics)![1]);
}

/** Returns the milliseconds and the kilobytes of a commit that inserts 100 bytes, as means of a round. */
async function commitCost(mount: MountProcess, name: string, journal: string): Promise<number[]> {
  const count = 300 * scale;
  using database = new DatabaseSync(`${mount.directory}/${name}`);
  database.exec(
    `PRAGMA journal_mode = ${journal}; PRAGMA synchronous = full; CREATE TABLE IF NOT EXISTS t (x)`,
  );
  const insert = database.prepare("INSERT INTO t VALUES (randomblob(100))");
  const [startBytes, startMs] = [await loggedBytes(mount.cluster), performance.now()];
  for (let i = 0; i < count; i++) insert.run();
  const elapsedMs = performance.now() - startMs;
  return [elapsedMs / count, (await loggedBytes(mount.cluster) - startBytes) / count / 1_000];
}

async function compareCommits(cluster: ProcessCluster): Promise<string> {
  await using mount = await MountProcess.start(cluster, "commits", { args: ["--files=commits-files"] });
  const rows: string[][] = [];
  for (const journal of ["wal", "delete"]) {
    const rounds: number[][] = [];
    for (let round = 0; round <= ROUNDS; round++) {
      rounds.push([
        ...await commitCost(mount, "app.db", journal),
        ...await commitCost(mount, "other.db", journal),
      ]);
    }
    const medianOf = (at: number) =>
      rounds.slice(1).map((round) => round[at]!).sort((a, b) => a - b)[ROUNDS >> 1]!;
    rows.push([journal, ...[0, 1, 2, 3].map((at) => medianOf(at).toFixed(1))]);
  }
  return markdownTable(["Commit", "Named, ms", "Named, kB", "Unnamed, ms", "Unnamed, kB"], rows, 1);
}

function contentsOf({ directory }: MountProcess) {
  const entries = readdirSync(`${directory}/data`, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const bytes = files.reduce(
    (sum, { parentPath, name }) => sum + Deno.statSync(`${parentPath}/${name}`).size,
    0,
  );
  return { files: files.length, bytes };
}

/** Kills an owner whose standby has caught up. The time includes the expiry of the lease. */
async function measureTakeover(
  cluster: ProcessCluster,
  database: string,
  workload: Workload,
): Promise<string[]> {
  const args = [`--files=${database}-files`];
  await using owner = await MountProcess.start(cluster, database, { args });
  await using standby = new MountProcess(cluster, database, { directory: `${database}-standby`, args });
  await standby.logged(/Waiting as a standby/);
  cpuMsOf(workload, owner, "data");
  // The standby starts the pass for the second marker only after it has finished the earlier ones.
  for (const marker of ["first", "second"]) {
    Deno.writeTextFileSync(`${owner.directory}/${marker}`, "");
    await eventually(
      "the standby catches up",
      async () => (await Deno.stat(`${standby.directory}/${marker}`)).isFile,
    );
  }
  const ownerBytes = peakResidentBytes(owner.pid);
  const written = contentsOf(standby);
  const killedMs = performance.now();
  owner.signal("SIGKILL");
  await standby.logged(/Mounted/);
  const seconds = (performance.now() - killedMs) / 1_000;
  const memory = [ownerBytes, peakResidentBytes(standby.pid)].map((bytes) => whole(bytes / 2 ** 20));
  return [whole(written.files), whole(written.bytes / 1e6), ...memory, seconds.toFixed(1)];
}

await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--memory", "512MiB"]);
const includes = (part: string) => (options.only ?? part) === part;
console.log(machineText(describeMachine()));
if (includes("cpu")) console.log(`\n${await compareCpu(cluster)}`);
if (includes("commits")) console.log(`\n${await compareCommits(cluster)}`);
const rows: string[][] = [];
if (includes("large")) rows.push(await measureTakeover(cluster, "large", upload(2_000)));
if (includes("many")) rows.push(await measureTakeover(cluster, "many", smallFiles(100_000)));
if (rows.length > 0) {
  const head = ["Files", "MB", "Owner's peak memory, MiB", "Successor's peak memory, MiB", "Takeover, s"];
  console.log(`\n${markdownTable(head, rows, 0)}`);
}
