/**
 * Runs the benchmarks briefly to check that they work. The results are meaningless at this size, and the machine
 * may be overloaded, so no test judges a duration, a rate or a profiler sample.
 */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { skipsTests } from "../tests/support/installed_program.ts";
import { STABLE_LEADER } from "../tests/cluster/process_cluster.ts";
import { lacksFuse } from "../tests/mount/mount_process.ts";
import { isLitestreamMissing } from "../tests/support/litestream.ts";
import { isMinioMissing } from "../tests/support/minio.ts";
import { rotating } from "../tests/support/rotation.ts";
import { runBench, SMOKE } from "./main/bench_run.ts";
import { benchDatabaseSize } from "./standalone/database_size_bench.ts";
import { benchManyDatabases } from "./standalone/many_databases_bench.ts";
import { benchOverload } from "./standalone/overload_bench.ts";
import { isOnPath } from "./baselines/server_processes.ts";
import { benchProcedures } from "./standalone/procedures_bench.ts";
import { SCENARIOS } from "./scenarios/scenarios.ts";
import { profileStages, profileText } from "./profile/stage_profile.ts";
import { benchTenants } from "./standalone/tenants_bench.ts";
import { comparison } from "./support/versions.ts";

/** All tests but the first. A rotating run includes one of them. */
const others: Deno.TestDefinition[] = [];

function smokeTest(name: string, fn: () => Promise<void>, ignore = false): void {
  others.push({ name, fn, ignore });
}

/** Runs a benchmark script, checks that it succeeds, and returns its output. */
async function outputOf(
  script: string,
  args: readonly string[],
  denoFlags: readonly string[] = [],
): Promise<string> {
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", ...denoFlags, fileURLToPath(new URL(script, import.meta.url)), ...args],
    // The script's nodes inherit this variable, which prevents unplanned elections.
    env: { WALRAFT_ELECTION_TIMEOUT_MS: "3000" },
    stdin: "null",
  }).output();
  const text = new TextDecoder();
  strictEqual(code, 0, text.decode(stderr));
  return text.decode(stdout);
}

Deno.test("cluster_bench: all workloads succeed, and only writes grow the log", async () => {
  const only = /^(walraft\/|node:sqlite)/;
  const run = await runBench({ ...SMOKE, only });
  const ours = run.lines.filter(({ system }) => system === "walraft");
  const native = run.lines.filter(({ system }) => system !== "walraft");
  const workloadIds = new Set(ours.map(({ workload }) => workload));
  ok((run.drift ?? 0) >= 1, String(run.drift));
  deepStrictEqual([workloadIds.size, native.length], [15, 10]);
  for (const line of run.lines) {
    deepStrictEqual([line.errors, line.firstFailure], [0, null], line.title);
    ok(line.operations > 0 && line.p999Ms >= line.p99Ms, JSON.stringify(line));
  }
  for (const line of ours) {
    const writes = !/^(read|analysis)/.test(line.workload);
    strictEqual((line.logBytes ?? 0) > 0, writes, JSON.stringify(line));
  }
  for (const { what, isMet } of run.targets) {
    // This run omits dqlite, the lifecycle measurements and the 64-connection workloads.
    const known =
      /^(point reads|dqlite's protocol|kill|start|idle|64 writers|one writer, p50, compared|log bytes)/.test(
        what,
      );
    strictEqual(isMet === null, known, what);
  }
});

smokeTest("cluster_bench: two versions are measured alternately and compared", async () => {
  const before = fileURLToPath(new URL("..", import.meta.url));
  const { lines } = await runBench({ ...SMOKE, before, only: /^walraft\/insert_append/ });
  const systems = ["walraft before", "walraft"];
  deepStrictEqual(lines.map(({ system }) => system), SMOKE.connections.flatMap(() => systems));
  const [table = ""] = comparison(lines);
  strictEqual(
    table.match(/^\| walraft .*insert, append key .*([0-9.]+|–) +\|$/gm)?.length,
    SMOKE.connections.length,
  );
});

smokeTest("cluster_bench: startup, idle use and failover are measured", async () => {
  const { lifecycle, lines } = await runBench({ ...SMOKE, only: /^lifecycle/ });
  strictEqual(lines.length, 0);
  ok(
    Number.isFinite(lifecycle?.failoverMs) && Number.isFinite(lifecycle?.startMs),
    JSON.stringify(lifecycle),
  );
});

smokeTest("cluster_bench: the profile of a write names its stages", async () => {
  const profiles = await profileStages({
    ...SMOKE,
    connections: [4],
    only: (id) => id === "insert_indexed",
  });
  const text = profileText(profiles);
  match(text, /^One write in ms: parse [0-9.]+, queue .* between members$/m);
  match(text, /^\| µs per call/m);
  const { times } = profiles[0]!;
  ok(times !== undefined && times.logBytes > 100 && times.networkBytes > 100, text);
  deepStrictEqual(profiles.map(({ errors }) => errors), [0]);
});

smokeTest("cluster_bench: dqlite's protocol and lease reads run without errors", async () => {
  const { lines } = await runBench({ ...SMOKE, only: /^walraft, (dqlite|leases)/ });
  const reads = lines.filter(({ system }) => system.endsWith("leases"));
  // Three results use leases: one over dqlite's protocol, and two over HTTP (leader and follower).
  deepStrictEqual([lines.length, reads.length].map((count) => count / SMOKE.connections.length), [5, 3]);
  for (const line of lines) ok(line.operations > 0 && line.errors === 0, JSON.stringify(line));
});

smokeTest("cluster_bench: the dqlite baseline runs if it is installed", async () => {
  const { lines } = await runBench({ ...SMOKE, only: /^dqlite\// });
  deepStrictEqual(lines.map(({ connections }) => connections), [...SMOKE.connections, ...SMOKE.connections]);
  for (const line of lines) ok(line.operations > 0, JSON.stringify(line));
}, !await isOnPath("dqlite-demo") && skipsTests("dqlite-demo is not installed"));

// The restore scenario needs Litestream, and has its own test below.
for (const { name } of SCENARIOS.filter(({ name }) => name !== "restore")) {
  smokeTest(`cluster_bench: the ${name} scenario reports results`, async () => {
    const { lines, scenarios } = await runBench({ ...SMOKE, only: new RegExp(`^scenario/${name}$`) });
    deepStrictEqual([lines, scenarios.map(({ failure }) => failure)], [[], [null]]);
    ok(scenarios[0]!.rows.length > 0);
  });
}

smokeTest("database_size_bench: two sizes, both far larger than the page cache, no failed call", async () => {
  const lines = await benchDatabaseSize([2, 6], 0.2, ["--cache-bytes", "64KiB", STABLE_LEADER]);
  deepStrictEqual(lines.map(({ errors }) => errors), [0, 0]);
  for (const line of lines) ok(line.residentMebibytes > 0, JSON.stringify(line));
});

smokeTest("many_databases_bench: some databases, no failed call", async () => {
  const steps = await Array.fromAsync(
    benchManyDatabases({ databases: 50, seconds: 1, flags: [STABLE_LEADER] }),
  );
  const figures = steps.flatMap(([, each]) => Object.values(each));
  ok(steps.length === 5 && figures.every(Number.isFinite), JSON.stringify(steps));
});

smokeTest("tenants_bench: no call fails while some databases run long statements", async () => {
  const { alone, beside } = await benchTenants(10, 0.5);
  deepStrictEqual([alone.failures, beside.failures], [0, 0]);
  ok(alone.writes.count > 0 && beside.reads.count > 0);
});

smokeTest("overload_bench: queries succeed next to a busy process, and executors are counted", async () => {
  const { executorsStarted, failures, cpuMsPerQuery } = await benchOverload(1, 1);
  strictEqual(failures, 0);
  ok(executorsStarted > 0 && Number.isFinite(cpuMsPerQuery));
});

smokeTest("flood_bench: requests succeed, and every acknowledged write is stored", async () => {
  const args = ["--runs", "1", "--tenants", "3", "--seconds", "1", "--factor", "1", "--timeout-ms", "30000"];
  match(await outputOf("flood/flood_bench.ts", args), /\| +ok \d+/);
});

smokeTest("idle_database_bench: an idle database costs less than 2 KB", async () => {
  const output = await outputOf("standalone/idle_database_bench.ts", ["5000"], ["--v8-flags=--expose-gc"]);
  const bytes = Number(/^(\d+) bytes/.exec(output)?.[1]);
  ok(bytes > 100 && bytes < 2_048, `${bytes} bytes`);
});

for (
  const [script, ...args] of [
    ["standalone/mysql_bench.ts", "0.1"],
    ["standalone/jobs_bench.ts", "16"],
    ["standalone/idle_node_bench.ts", "--settle", "0.1", "--seconds", "0.5"],
    ["standalone/archive_bench.ts", "--seconds", "0.5", "--rate", "50", "--databases", "2"],
    ["standalone/processes_bench.ts", "--smoke", "--processes", "2", "--workloads", "insert"],
    ["standalone/statistics_bench.ts", "--rounds", "1"],
    ["standalone/grpsqlite_bench.ts", "--smoke"],
    ["standalone/large_bench.ts", "--smoke"],
    ["standalone/branch_bench.ts", "4"],
  ] as const
) {
  smokeTest(`${script} runs`, async () => {
    match(await outputOf(script, args), /\d/);
  });
}

smokeTest("mount_bench: a mount is compared with a local file", async () => {
  match(
    await outputOf("standalone/mount_bench.ts", ["--smoke", "--megabytes", "1"]),
    /Commit +\| walraft mount/,
  );
}, await lacksFuse());

smokeTest("mount_files_bench: mounts with and without --files are compared", async () => {
  match(await outputOf("standalone/mount_files_bench.ts", ["--smoke"]), /200 MB upload.*\| +1,000 \|/s);
}, await lacksFuse());

smokeTest("restore_bench: all three methods restore from a directory and from MinIO", async () => {
  const output = await outputOf("scenarios/restore_bench.ts", ["1", "1"]);
  strictEqual(output.match(/^\| restore of .* MB\/s/gm)?.length, 2, output);
}, isLitestreamMissing || isMinioMissing);

smokeTest("procedures_bench: a purchase as a procedure, a transaction and a batch", async () => {
  const [round] = await benchProcedures(2, 1, 0.2, [STABLE_LEADER]);
  for (const { perSecond, cpuMs } of Object.values(round!)) ok(perSecond > 0 && Number.isFinite(cpuMs));
});

for (const test of rotating("benchmarks", others, 1)) Deno.test(test);
