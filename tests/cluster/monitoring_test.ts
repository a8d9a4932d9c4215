/** Checks a real node's metrics and disk report, and evaluates the alerting rules with Prometheus's promtool. */
import { match, ok, strictEqual } from "node:assert/strict";
import { prometheusAlerts } from "../../net/cli/monitoring/alerts.ts";
import { isMissing } from "../support/installed_program.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const MIB = 1024 * 1024;
const ignore = await isMissing("promtool", { command: "apt-get install prometheus" });

async function promtool(args: string[], input: string): Promise<void> {
  const child = new Deno.Command("promtool", { args, stdin: "piped", stdout: "piped", stderr: "piped" })
    .spawn();
  await new Blob([input]).stream().pipeTo(child.stdin);
  const { code, stdout, stderr } = await child.output();
  strictEqual(code, 0, await new Blob([stdout, stderr]).text());
}

Deno.test("a node reports its disk and memory usage", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--retain", "1h"]);
  const node = await cluster.leader();
  await node.execute(`CREATE TABLE t AS SELECT randomblob(${MIB}) FROM json_each('[1, 2, 3]')`);
  Deno.copyFileSync(`${node.dataDirectory}/reserve`, `${node.dataDirectory}/forgotten-backup`);
  let text = "";
  const mib = (name: string) => Number(new RegExp(`^walraft_${name}_bytes (.*)`, "m").exec(text)?.[1]) / MIB;
  await eventually("the node has measured its files", async () => {
    text = (await node.request("GET", "/metrics")).body;
    return mib("data_directory") > 2 * 24 + 3;
  });
  strictEqual(Math.round(mib("database")), 3);
  ok(mib("disk_free") < mib("disk_size"));
  if (Deno.build.os === "linux") ok(mib("memory") > mib("main_memory"), "executors count");
  const { stdout } = await walraft(["status", "--disk", "--url", node.url]);
  match(stdout, /temporary +other.*\n.*\n.* 48\.\d MiB [^]*largest databases.*\n.*\nmain +3\.0 MiB/);
  await test.step({
    name: "promtool accepts the metrics",
    ignore,
    fn: () => promtool(["check", "metrics"], text),
  });
});

const FREE = "walraft_disk_free_bytes";
const ERRORS = "walraft_procedure_unexpected_errors_total";

/**
 * Each case has one sample per minute for two hours, in promtool's notation, and the alert that it triggers, if
 * any. The disk's size is 10,000.
 */
const CASES: readonly (readonly [name: string, metric: string, values: string, alert?: string])[] = [
  ["9% free", FREE, "900+0x120", "WalraftDiskLow"],
  ["11% free", FREE, "1100+0x120"],
  ["a short-lived temporary file", FREE, "5000+0x60 500 5000+0x60"],
  ["full in five hours", FREE, "9000-30x120", "WalraftDiskFilling"],
  ["full in a day", FREE, "9000-6x120"],
  ["a Raft log that grows and is compacted", FREE, "5000-20x9 ".repeat(12).trim()],
  ["one import", FREE, "9000+0x60 8500+0x60"],
  ["unknown free space", FREE, "NaN ".repeat(120).trim()],
  ["an error every minute", ERRORS, "0+1x120", "WalraftProceduresFailing"],
  ["one burst of errors", ERRORS, "0+0x60 50+0x60"],
  ["a restart after old errors", ERRORS, "50+0x60 0+0x60"],
  ["failing starts", "walraft_executor_starts_failing", "1+0x120", "WalraftExecutorsFailing"],
  ["a slow clock", "walraft_clock_skew_seconds", "-60+0x120", "WalraftClockSkew"],
  ["a slightly fast clock", "walraft_clock_skew_seconds", "1+0x120"],
  ["a suspended node", "walraft_fleet_suspended", "1+0x120", "WalraftFleetSuspended"],
  ["a store outage", "walraft_fleet_store_failing", "1+0x120", "WalraftFleetStoreFailing"],
  ["a stuck move", "walraft_fleet_paused_databases", "1+0x120", "WalraftFleetMoveStuck"],
  ["one brief pause", "walraft_fleet_paused_databases", "0+0x5 1 0+0x115"],
  ["a lost database", "walraft_fleet_lost_databases", "1+0x120", "WalraftFleetDatabaseLost"],
  ["a mount at its quota", "walraft_mount_at_quota", "0+0x5 1+0x4 0+0x110", "WalraftMountAtQuota"],
  ["a dead worker", "walraft_job_oldest_due_seconds", "0+60x120", "WalraftJobsWaiting"],
  ["a busy worker", "walraft_job_oldest_due_seconds", "0+60x5 ".repeat(20).trim()],
  ["deliberate errors", "walraft_procedure_calls_failed_total", "0+9x120"],
];

Deno.test("the disk, procedure, health and fleet alerts fire only when they should", { ignore }, async () => {
  const tests = CASES.map(([name, metric, values, alert]) => ({
    name,
    interval: "1m",
    input_series: Object.entries({ [metric]: values, walraft_disk_size_bytes: "10000+0x120" })
      .map(([series, values]) => ({ series: `${series}{job="walraft",instance="a"}`, values })),
    promql_expr_test: [{
      expr: 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))',
      // An alert must fire within 20 minutes.
      eval_time: alert === undefined ? "2h" : "20m",
      exp_samples: alert === undefined ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }],
    }],
  }));
  await testRules(tests);
});

Deno.test("one cluster's leader does not hide that another cluster has none", { ignore }, async () => {
  const series = (cluster: string) => `walraft_is_leader{job="walraft",fleet_cluster="${cluster}"}`;
  await testRules([{
    interval: "1m",
    input_series: [{ series: series("a"), values: "1+0x9" }, { series: series("b"), values: "0+0x9" }],
    promql_expr_test: [{
      expr: 'max by (alertname, fleet_cluster) (ALERTS{alertstate="firing"})',
      eval_time: "5m",
      exp_samples: [{ labels: '{alertname="WalraftNoLeader",fleet_cluster="b"}', value: 1 }],
    }],
  }]);
});

Deno.test("the standby alert ignores elections and a lone mount's restart", { ignore }, async () => {
  const samples = [
    ["lost", "a", "0+60x5 stale"],
    ["elected", "a", "0+60x5 stale"],
    ["elected", "b", "_x7 0+60x30"],
    ["restarted", "a", "_x3 9 stale"],
  ];
  await testRules([{
    interval: "1m",
    input_series: samples.map(([database, instance, values]) => ({
      series: `walraft_mount_standby_seconds{job="walraft",instance="${instance}",database="${database}"}`,
      values,
    })),
    promql_expr_test: [{
      expr: 'max by (alertname, database) (max_over_time(ALERTS{alertstate="firing"}[30m]))',
      eval_time: "30m",
      exp_samples: [{ labels: '{alertname="WalraftMountStandbyLost",database="lost"}', value: 1 }],
    }],
  }]);
});

async function testRules(tests: readonly object[]): Promise<void> {
  const rules = Deno.makeTempFileSync();
  try {
    Deno.writeTextFileSync(rules, prometheusAlerts());
    await promtool(["test", "rules", "/dev/stdin"], JSON.stringify({ rule_files: [rules], tests }));
  } finally {
    Deno.removeSync(rules);
  }
}
