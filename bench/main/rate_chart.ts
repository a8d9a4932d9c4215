import { type Bar, barChart, type BarPanel, type Series } from "./bar_chart.ts";
import type { BenchLine } from "./bench_line.ts";

/**
 * The connection count to chart. If a workload was not measured at this count, the closest measured count is
 * used.
 */
const CONNECTIONS = 64;

interface Group {
  readonly title: string;
  readonly workload: string;
}

const GROUPS: readonly Group[] = [
  { title: "Insert, random indexed key: rows per second", workload: "insert_indexed" },
  { title: "Insert, append key: rows per second", workload: "insert_append" },
  { title: "Update of one hot row: updates per second", workload: "update_hot" },
  {
    title: "Point reads per second at the leader, over HTTP (weak reads are not linearizable)",
    workload: "read_linearizable_leader",
  },
  { title: "Stale point reads per second at a follower, over HTTP", workload: "read_stale_follower" },
  {
    title: "Point reads per second over dqlite's protocol (dqlite's are not linearizable)",
    workload: "read_wire_leader",
  },
  { title: "Bulk load: rows per second", workload: "bulk" },
];

/** Draws one panel per kind of workload, comparing walraft with the baselines from the same run. */
export function rateChart(lines: readonly BenchLine[], foot: string): string {
  const panels = GROUPS.map((group): BarPanel => ({ title: group.title, bars: barsOf(group, lines) }));
  const measured = panels.filter(({ bars }) => bars.some(({ series }) => series === "own"));
  return barChart("Durable rates on three nodes, next to other systems in the same run", measured, foot);
}

function barsOf(group: Group, lines: readonly BenchLine[]): Bar[] {
  const chosen = new Map<string, BenchLine>();
  for (const line of lines) {
    if (line.workload !== group.workload || !isCharted(line.system)) continue;
    const before = chosen.get(line.system);
    if (before === undefined || isBetter(line, before)) chosen.set(line.system, line);
  }
  return [...chosen.values()].map((line) => ({
    label: label(line),
    value: line.rowsPerSecond,
    series: seriesOf(line.system),
  }));
}

/** Results without durable commits, and results of the `--before` version, appear only in the tables. */
function isCharted(system: string): boolean {
  return !/ (?:NORMAL|before)$/.test(system);
}

/**
 * Whether the chart should prefer `line` to the other result. For a baseline, the higher rate wins. For
 * walraft, the connection count closest to CONNECTIONS wins.
 */
function isBetter(line: BenchLine, than: BenchLine): boolean {
  if (seriesOf(line.system) !== "own") return line.rowsPerSecond > than.rowsPerSecond;
  return Math.abs(line.connections - CONNECTIONS) < Math.abs(than.connections - CONNECTIONS);
}

function label({ system, connections }: BenchLine): string {
  return `${system}, ${connections} ${connections === 1 ? "connection" : "connections"}`;
}

function seriesOf(system: string): Series {
  if (system.startsWith("walraft")) return "own";
  return system.startsWith("node:sqlite") ? "native" : "other";
}
