/** Generates a Grafana dashboard of the main metrics. */
import { command, EXIT } from "../command.ts";

export const DASHBOARD = command({
  name: "dashboard",
  summary: "print a dashboard for Grafana",
  args: [],
  options: [],
  notes: "JSON to import in Grafana; it shows what Prometheus collects from /metrics of all nodes.",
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
    help: "1 for the node that leads. A cluster without a leader takes no writes.",
    unit: "none",
    lines: { "{{instance}}": "walraft_is_leader" },
  },
  {
    title: "Writes",
    help: "Committed writes, over all protocols.",
    unit: "wps",
    lines: { "writes": WRITES },
  },
  {
    title: "Procedures and jobs",
    help: "Calls of procedures, and jobs. When more jobs are added than done, start more workers.",
    unit: "ops",
    lines: {
      "calls": "sum(rate(walraft_procedure_calls_total[$__rate_interval]))",
      "failed calls": "sum(rate(walraft_procedure_calls_failed_total[$__rate_interval]))",
      "jobs added": "sum(rate(walraft_jobs_added_total[$__rate_interval]))",
      "jobs done": "sum(rate(walraft_jobs_done_total[$__rate_interval]))",
      "jobs given up": "sum(rate(walraft_jobs_given_up_total[$__rate_interval]))",
    },
  },
  {
    title: "Requests",
    help: "HTTP requests by call: query reads, execute and batch write.",
    unit: "reqps",
    lines: { "{{route}}": "sum by (route) (rate(walraft_http_requests_total[$__rate_interval]))" },
  },
  {
    title: "Failed requests",
    help: "HTTP requests answered with a status of 500 or more.",
    unit: "reqps",
    lines: {
      "{{instance}}": 'sum by (instance) (rate(walraft_http_requests_total{status="5xx"}[$__rate_interval]))',
    },
  },
  {
    title: "Mean latency",
    help: "Mean time of HTTP requests by call.",
    unit: "s",
    lines: {
      "{{route}}": "sum by (route) (rate(walraft_http_request_seconds_total[$__rate_interval])) / " +
        "sum by (route) (rate(walraft_http_requests_total[$__rate_interval]))",
    },
  },
  {
    title: "Where writes spend their time",
    help: "Mean time of a write by stage. Slow disks show as fsync, slow networks as network.",
    unit: "s",
    lines: Object.fromEntries(
      STAGES.map((stage) => [
        stage,
        `sum(rate(walraft_write_${stage}_seconds_total[$__rate_interval])) / ${WRITES}`,
      ]),
    ),
  },
  {
    title: "Age of data",
    help:
      "How old the data of a node may be. A node that has not caught up since its start, and a spare, show nothing.",
    unit: "s",
    lines: { "{{instance}}": "walraft_data_age_seconds < 1e9" },
  },
  {
    title: "Entries behind",
    help: "How many entries of the log a node has yet to publish.",
    unit: "short",
    lines: { "{{instance}}": "scalar(max(walraft_commit_index)) - walraft_commit_index" },
  },
  {
    title: "Archive behind",
    help: "What would be lost with all machines. Nodes without --archive show nothing.",
    unit: "s",
    lines: { "behind": "max(walraft_archive_behind_seconds)" },
  },
  {
    title: "Full disks",
    help: "1 while a node refuses writes because its disk has no room.",
    unit: "none",
    lines: { "{{instance}}": "walraft_disk_full" },
  },
  {
    title: "Log size",
    help: "The log on disk. At --log-bytes the oldest history is deleted.",
    unit: "bytes",
    lines: { "{{instance}}": "walraft_log_bytes" },
  },
  {
    title: "Lateness of the main thread",
    help:
      "How late the latest of 100 timers is, up to 0.1 s. A leader whose main thread is late is replaced.",
    unit: "s",
    lines: {
      "{{instance}}":
        "histogram_quantile(0.99, sum by (instance, le) (rate(walraft_timer_delay_seconds_bucket[$__rate_interval])))",
    },
  },
  {
    title: "Waiting for executors",
    help: "Statements that wait for a process to run them, and processes that died or were killed.",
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
