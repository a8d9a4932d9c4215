/** Generates a Grafana dashboard of the main metrics. */
import { command, EXIT } from "../command.ts";

export const DASHBOARD = command({
  name: "dashboard",
  summary: "print a Grafana dashboard",
  args: [],
  options: [],
  examples: ["walraft dashboard > walraft-dashboard.json"],
  notes:
    "Import the JSON output into Grafana. It charts the metrics that Prometheus scrapes from /metrics on each node.",
  endsWithReader: true,
  run: (_, { output }) => {
    output.stdout(grafanaDashboard());
    return Promise.resolve(EXIT.ok);
  },
});

interface Panel {
  readonly title: string;
  readonly help: string;
  /** A Grafana unit ID. */
  readonly unit: string;
  /** PromQL queries, keyed by legend label. */
  readonly lines: Readonly<Record<string, string>>;
}

const WRITES = "sum(rate(walraft_writes_total[$__rate_interval]))";
const STAGES = ["parse", "queue", "sqlite", "log", "fsync", "network", "answer"];

const PANELS: readonly Panel[] = [
  {
    title: "Leader",
    help: "1 on the leader. A cluster without a leader cannot accept writes.",
    unit: "none",
    lines: { "{{instance}}": "walraft_is_leader" },
  },
  {
    title: "Writes",
    help: "Committed writes across all protocols.",
    unit: "wps",
    lines: { "writes": WRITES },
  },
  {
    title: "Procedures and jobs",
    help: "Procedure calls and jobs. If jobs are added faster than they complete, start more workers.",
    unit: "ops",
    lines: {
      "calls": "sum(rate(walraft_procedure_calls_total[$__rate_interval]))",
      "failed calls": "sum(rate(walraft_procedure_calls_failed_total[$__rate_interval]))",
      "jobs added": "sum(rate(walraft_jobs_added_total[$__rate_interval]))",
      "jobs completed": "sum(rate(walraft_jobs_done_total[$__rate_interval]))",
      "jobs failed": "sum(rate(walraft_jobs_given_up_total[$__rate_interval]))",
    },
  },
  {
    title: "Requests",
    help: "HTTP requests by route. The query route reads; execute and batch write.",
    unit: "reqps",
    lines: { "{{route}}": "sum by (route) (rate(walraft_http_requests_total[$__rate_interval]))" },
  },
  {
    title: "Failed requests",
    help: "HTTP requests that returned a 5xx status.",
    unit: "reqps",
    lines: {
      "{{instance}}": 'sum by (instance) (rate(walraft_http_requests_total{status="5xx"}[$__rate_interval]))',
    },
  },
  {
    title: "Mean latency",
    help: "Mean HTTP request latency by route.",
    unit: "s",
    lines: {
      "{{route}}": "sum by (route) (rate(walraft_http_request_seconds_total[$__rate_interval])) / " +
        "sum by (route) (rate(walraft_http_requests_total[$__rate_interval]))",
    },
  },
  {
    title: "Write latency by stage",
    help:
      "Mean time that a write spends in each stage. A slow disk shows under fsync, and a slow network under network.",
    unit: "s",
    lines: Object.fromEntries(
      STAGES.map((stage) => [
        stage,
        `sum(rate(walraft_write_${stage}_seconds_total[$__rate_interval])) / ${WRITES}`,
      ]),
    ),
  },
  {
    title: "Data staleness",
    help:
      "Upper bound on the age of each node's data. Spares and nodes that have not caught up since startup are omitted.",
    unit: "s",
    lines: { "{{instance}}": "walraft_data_age_seconds < 1e9" },
  },
  {
    title: "Replication lag",
    help: "Raft log entries that each node has yet to commit.",
    unit: "short",
    lines: { "{{instance}}": "scalar(max(walraft_commit_index)) - walraft_commit_index" },
  },
  {
    title: "Archive lag",
    help: "The span of changes that would be lost if all nodes failed. Empty without --archive.",
    unit: "s",
    lines: { "behind": "max(walraft_archive_behind_seconds)" },
  },
  {
    title: "Full disks",
    help: "1 while a node rejects writes because its disk is full.",
    unit: "none",
    lines: { "{{instance}}": "walraft_disk_full" },
  },
  {
    title: "Disk space",
    help: "Free space on the data volume, and the space that the node uses.",
    unit: "bytes",
    lines: {
      "{{instance}} free": "walraft_disk_free_bytes",
      "{{instance}} used": "walraft_data_directory_bytes",
    },
  },
  {
    title: "Database size",
    help: "Total size of all databases. Files lag behind until a checkpoint.",
    unit: "bytes",
    lines: { "{{instance}}": "walraft_database_bytes", "{{instance}} files": "walraft_database_file_bytes" },
  },
  {
    title: "Memory",
    help: "Resident memory of all of a node's processes, and of its main process.",
    unit: "bytes",
    lines: { "{{instance}}": "walraft_memory_bytes", "{{instance}} main": "walraft_main_memory_bytes" },
  },
  {
    title: "Request latency (p99)",
    help: "Successful reads and writes over all protocols.",
    unit: "s",
    lines: {
      "{{instance}} reads":
        "histogram_quantile(0.99, rate(walraft_read_duration_seconds_bucket[$__rate_interval]))",
      "{{instance}} writes":
        "histogram_quantile(0.99, rate(walraft_write_duration_seconds_bucket[$__rate_interval]))",
    },
  },
  {
    title: "Raft log size",
    help: "Size of the Raft log on disk. The oldest history is deleted when it reaches --log-bytes.",
    unit: "bytes",
    lines: { "{{instance}}": "walraft_log_bytes" },
  },
  {
    title: "Event loop delay",
    help: "99th percentile of timer delay, capped at 0.1 s. A leader with long delays triggers an election.",
    unit: "s",
    lines: {
      "{{instance}}":
        "histogram_quantile(0.99, sum by (instance, le) (rate(walraft_timer_delay_seconds_bucket[$__rate_interval])))",
    },
  },
  {
    title: "Waiting for executors",
    help: "Statements queued for an executor, and executors that crashed or were killed.",
    unit: "short",
    lines: {
      "{{instance}} reads": "walraft_waiting_reads",
      "{{instance}} writes": "walraft_waiting_writes",
      "{{instance}} replaced": "increase(walraft_executors_replaced_total[$__rate_interval])",
    },
  },
];

const COLUMNS = 3;
/** A Grafana row is 24 units wide. */
const WIDTH = 24 / COLUMNS;
const HEIGHT = 7;

export function grafanaDashboard(): string {
  const datasource = { type: "prometheus", uid: "${datasource}" };
  const dashboard = {
    uid: "walraft",
    title: "walraft",
    schemaVersion: 39,
    refresh: "10s",
    time: { from: "now-1h", to: "now" },
    templating: {
      list: [{ name: "datasource", label: "Prometheus", type: "datasource", query: "prometheus" }],
    },
    panels: PANELS.map(({ title, help, unit, lines }, at) => ({
      id: at + 1,
      type: "timeseries",
      title,
      description: help,
      datasource,
      gridPos: { x: at % COLUMNS * WIDTH, y: Math.floor(at / COLUMNS) * HEIGHT, w: WIDTH, h: HEIGHT },
      fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
      targets: Object.entries(lines).map(([legendFormat, expr], line) => ({
        refId: String.fromCharCode(65 + line),
        datasource,
        expr,
        legendFormat,
      })),
    })),
  };
  return `${JSON.stringify(dashboard, undefined, 2)}\n`;
}
