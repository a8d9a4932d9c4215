/**
 * The main benchmark. It runs three node processes on loopback with fsync enabled, and generates load from a
 * separate process. The same run measures native SQLite, and dqlite and rqlite if available. It then runs
 * the scenarios in `scenarios.ts`.
 *
 *     deno task bench [--seconds 2] [--connections 1,4,16,64,256] [--only PATTERN] [--json FILE]
 *                     [--chart FILE.svg] [--rqlite PATH] [--before PATH] [--smoke] [--profile]
 */
import { parseArgs } from "node:util";
import { type BenchRun, runBench, type RunOptions, SMOKE } from "./bench_run.ts";
import { SIZES } from "./cluster_lines.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { peerComparison, programVersions } from "./peers.ts";
import { rateChart } from "./rate_chart.ts";
import { lineTable, progressText, targetTable, whole } from "../support/report.ts";
import { scenarioTable } from "../scenarios/scenario.ts";
import type { ScenarioResult } from "../scenarios/scenarios.ts";
import { profileStages, profileText } from "../profile/stage_profile.ts";
import { comparison } from "../support/versions.ts";
import { WARM_UP_SECONDS_MAX } from "../support/warm_up.ts";
import type { WorkloadId } from "./workloads.ts";

function optionsFrom(args: string[]) {
  const { values } = parseArgs({
    args,
    options: {
      seconds: { type: "string", default: "2" },
      connections: { type: "string", default: "1,4,16,64,256" },
      only: { type: "string", default: "" },
      kills: { type: "string", default: "20" },
      json: { type: "string" },
      chart: { type: "string" },
      rqlite: { type: "string" },
      before: { type: "string" },
      smoke: { type: "boolean", default: false },
      profile: { type: "boolean", default: false },
    },
  });
  const full = {
    seconds: Number(values.seconds),
    warmupMs: 500,
    settleMsMax: WARM_UP_SECONDS_MAX * 1_000,
    connections: values.connections.split(",").map(Number),
    sizes: SIZES,
    kills: Number(values.kills),
    idleSeconds: 5,
    smoke: false,
    flags: [],
  };
  const run: RunOptions = {
    ...(values.smoke ? SMOKE : full),
    only: new RegExp(values.only),
    rqlite: values.rqlite,
    before: values.before,
  };
  return { run, json: values.json, chart: values.chart, isProfile: values.profile };
}

function runText(run: BenchRun, versions: readonly string[]): string {
  const { machine, lines, lifecycle, syncMs, drift } = run;
  const unrest = drift === null ? [] : [
    `Native SQLite's rate changed by a factor of up to ${drift.toFixed(1)} during this run because of ` +
    `background load. The ratios below are no more precise than that.`,
  ];
  const life = lifecycle === null ? [] : [
    `kill -9 of the leader to the next write: median ${whole(lifecycle.failoverMs)} ms, ` +
    `worst ${whole(lifecycle.failoverWorstMs)} ms; start to ready: median ${whole(lifecycle.startMs)} ms`,
  ];
  return [
    machineText(machine),
    versions.join(", "),
    `4 KiB append and fsync: ${syncMs.toFixed(2)} ms`,
    ...unrest,
    ...life,
    ...(lines.length === 0 ? [] : [...peerComparison(lines), lineTable(lines), ...comparison(lines)]),
    ...(lines.length === 0 && lifecycle === null ? [] : [targetTable(run.targets)]),
    ...run.scenarios.map(scenarioText),
  ].join("\n\n");
}

function scenarioText({ title, rows, failure }: ScenarioResult): string {
  return failure === null ? `${title}:\n\n${scenarioTable(rows)}` : `${title}: failed with ${failure}`;
}

if (import.meta.main) {
  const { run: options, json, chart, isProfile } = optionsFrom(Deno.args);
  if (isProfile) {
    const machine = machineText(describeMachine());
    const profiled = options.only.source === "(?:)" ? /insert_indexed/ : options.only;
    const only = (id: WorkloadId) => profiled.test(`walraft/${id}`);
    console.log(`${machine}\n\n${profileText(await profileStages({ ...options, only }))}`);
  } else {
    const versions = await programVersions(options.rqlite);
    const run = await runBench(
      options,
      (line) => console.error(progressText(line)),
      ({ name, failure }) => console.error(`scenario/${name} ${failure === null ? "finished" : "failed"}`),
    );
    console.log(runText(run, versions));
    if (json !== undefined) {
      await Deno.writeTextFile(json, JSON.stringify({ versions, ...run }, undefined, 2) + "\n");
    }
    if (chart !== undefined) {
      await Deno.writeTextFile(chart, rateChart(run.lines, machineText(run.machine)));
    }
    if (run.scenarios.some(({ failure }) => failure !== null)) Deno.exitCode = 1;
  }
}
