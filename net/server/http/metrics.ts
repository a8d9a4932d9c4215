import { TimerDelays } from "../../../core/base/monitoring/timer_delays.ts";
import type { Metric } from "../../../core/service/cluster.ts";
import type { RouteId } from "../api/route.ts";
import { ClientMemory } from "../sessions/client_memory.ts";
import type { PendingResponses } from "../sessions/pending_responses.ts";
import type { AuthorityNames } from "../../common/tcp/authority_names.ts";
import type { ServerTls } from "../../common/tcp/server_tls.ts";
import type { HttpExtension } from "./http_message.ts";

/** Metrics are labeled by status class rather than by exact status, to limit the number of time series. */
const STATUS_CLASSES = ["1xx", "2xx", "3xx", "4xx", "5xx"] as const;

/** Requests that matched no route are counted together. */
export type RouteLabel = RouteId | HttpExtension["name"] | "unmatched";

interface RouteCounts {
  readonly byClass: number[];
  seconds: number;
}

/** What a serving process has counted since its last report. */
export interface HttpCounts {
  readonly routes: readonly (readonly [RouteLabel, RouteCounts])[];
  readonly rejections: readonly (readonly [status: number, count: number])[];
  /** The change in each of `TOTALS`. */
  readonly totals: Readonly<Record<typeof TOTALS[number], number>>;
}

/** The fields that are summed over the node's processes. */
const TOTALS = [
  "inFlight",
  "connections",
  "connectionsOpened",
  "connectionsRejected",
  "ownRequests",
  "writeParseMs",
  "writeResponseMs",
] as const;

/** The HTTP layer's counters, shared by the server and the application. */
export class HttpMetrics {
  readonly #routes = new Map<RouteLabel, RouteCounts>();
  readonly #rejections = new Map<number, number>();
  inFlight = 0;
  connections = 0;
  connectionsOpened = 0;
  connectionsRejected = 0;
  /** The requests that a serving process can handle itself, wherever they ran. `--processes auto` follows their rate. */
  ownRequests = 0;
  /** The calls that this node has sent to other clusters for its clients. Undefined without `--fleet`. */
  relayedCalls: (() => number) | undefined;
  /** The certificates that this node presents to clients and peers. */
  readonly certificates: (Pick<ServerTls, "leftMs" | "problem"> & { authorityNames?: AuthorityNames })[] = [];
  #hasUnusableCertificate = false;
  /** The memory held for this node's clients, across all protocols. */
  readonly memory: ClientMemory;
  /**
   * The total time between receiving a request head and starting the database write. Only writes that this
   * node committed as leader are counted.
   */
  writeParseMs = 0;
  /**
   * The total time from a commit until its response is written to the socket. It covers the same writes as
   * `writeParseMs`.
   */
  writeResponseMs = 0;
  /** Fetches the latest counts of the serving processes, and returns the metrics about those processes. */
  collect: () => Promise<readonly Metric[]> = () => Promise.resolve([]);
  readonly #timerDelays: TimerDelays;

  /** @param timerDelays the timer delays of the main thread */
  constructor(timerDelays = new TimerDelays(), memory = new ClientMemory()) {
    this.#timerDelays = timerDelays;
    this.memory = memory;
  }

  /** The time until the first certificate expires, or Infinity if there is none. */
  get certificateLeftMs(): number {
    return this.certificates.reduce((least, each) => Math.min(least, each.leftMs()), Infinity);
  }

  /** Reloads the certificates, and returns why a restarted node could not use their files. */
  async checkCertificates(): Promise<string | undefined> {
    const problems = await Promise.all(this.certificates.map((each) => each.problem()));
    const problem = problems.findLast((each) => each !== undefined);
    this.#hasUnusableCertificate = problem !== undefined;
    return problem;
  }

  get responses(): PendingResponses {
    return this.memory.responses;
  }

  countRequest(route: RouteLabel, status: number, elapsedMs: number): void {
    const counts = this.#countsOf(route);
    const index = Math.floor(status / 100) - 1;
    counts.byClass[index] = (counts.byClass[index] ?? 0) + 1;
    counts.seconds += elapsedMs / 1000;
  }

  #countsOf(route: RouteLabel): RouteCounts {
    let counts = this.#routes.get(route);
    if (counts === undefined) this.#routes.set(route, counts = { byClass: [0, 0, 0, 0, 0], seconds: 0 });
    return counts;
  }

  /** Counts a request that was rejected before routing. */
  countRejection(status: number, count = 1): void {
    this.#rejections.set(status, (this.#rejections.get(status) ?? 0) + count);
  }

  /** Returns the counts and resets them. A gauge then holds its change since this call. */
  take(): HttpCounts {
    const totals = Object.fromEntries(TOTALS.map((name) => [name, this[name]])) as HttpCounts["totals"];
    const counts = { routes: [...this.#routes], rejections: [...this.#rejections], totals };
    this.#routes.clear();
    this.#rejections.clear();
    for (const name of TOTALS) this[name] = 0;
    return counts;
  }

  add({ routes, rejections, totals }: HttpCounts): void {
    for (const [route, { byClass, seconds }] of routes) {
      const counts = this.#countsOf(route);
      byClass.forEach((count, index) => counts.byClass[index]! += count);
      counts.seconds += seconds;
    }
    for (const [status, count] of rejections) this.countRejection(status, count);
    for (const name of TOTALS) this[name] += totals[name];
  }

  /** Renders the node's and the HTTP layer's metrics in Prometheus text format 0.0.4. */
  render(nodeMetrics: readonly Metric[]): string {
    let text = "";
    for (const metric of nodeMetrics) {
      text += family(metric.name, metric.kind, metric.help) + samples(metric);
    }
    text += family("http_requests_total", "counter", "HTTP requests served, by route and status class");
    for (const [route, counts] of this.#routes) {
      counts.byClass.forEach((count, index) => {
        if (count === 0) return;
        text += `walraft_http_requests_total{route="${route}",status="${STATUS_CLASSES[index]}"} ${count}\n`;
      });
    }
    text += family(
      "http_request_seconds_total",
      "counter",
      "Total time spent serving HTTP requests, by route",
    );
    for (const [route, counts] of this.#routes) {
      text += `walraft_http_request_seconds_total{route="${route}"} ${counts.seconds}\n`;
    }
    text += family("http_refused_total", "counter", "HTTP requests rejected before routing, by status");
    for (const [status, count] of this.#rejections) {
      text += `walraft_http_refused_total{status="${status}"} ${count}\n`;
    }
    text += single("http_requests_in_flight", "gauge", "HTTP requests in progress", this.inFlight);
    text += single("http_connections", "gauge", "Open HTTP connections", this.connections);
    text += single(
      "http_connections_refused_total",
      "counter",
      "HTTP connections rejected because the connection limit was reached",
      this.connectionsRejected,
    );
    text += single(
      "certificate_left_seconds",
      "gauge",
      "Time until this node's first TLS certificate or issuer expires; +Inf if it has no certificate",
      this.certificateLeftMs / 1_000,
    );
    text += single(
      "certificate_unusable",
      "gauge",
      "1 if this node's TLS files changed and would not work after a restart",
      Number(this.#hasUnusableCertificate),
    );
    text += single(
      "write_parse_seconds_total",
      "counter",
      "Total time spent reading and decoding write requests after their headers arrived",
      this.writeParseMs / 1_000,
    );
    text += single(
      "write_answer_seconds_total",
      "counter",
      "Total time between the commit of a write and sending its response",
      this.writeResponseMs / 1_000,
    );
    if (this.relayedCalls !== undefined) {
      const help =
        "Queries, writes and transactions that this node relayed to other clusters for its clients";
      text += single("fleet_relayed_calls_total", "counter", help, this.relayedCalls());
    }
    text += this.#renderTimerDelays();
    return text + single(
      "http_response_bytes_pending",
      "gauge",
      "Response bytes buffered for clients that have not read them yet",
      this.responses.bytes,
    );
  }

  #renderTimerDelays(): string {
    const { buckets, count, sumMs, longestMs } = this.#timerDelays;
    const name = "timer_delay_seconds";
    const bucket = (bound: string, atMost: number) => `walraft_${name}_bucket{le="${bound}"} ${atMost}\n`;
    return family(
      name,
      "histogram",
      "Event loop delay: how late timers fired because the main thread was busy",
    ) +
      buckets.map((each) => bucket(String(each.boundMs / 1_000), each.count)).join("") +
      bucket("+Inf", count) + `walraft_${name}_sum ${sumMs / 1_000}\nwalraft_${name}_count ${count}\n` +
      single(
        "timer_delay_longest_seconds",
        "gauge",
        "Longest event loop delay since the node started",
        longestMs / 1_000,
      );
  }
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  const quoted = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
  return Object.entries(labels).map(([label, text]) => `${label}=${quoted(text)}`).join(",");
}

function samples({ name, value, buckets, samples: labeled }: Metric): string {
  if (labeled !== undefined) {
    return labeled.map((each) => `walraft_${name}{${formatLabels(each.labels)}} ${formatValue(each.value)}\n`)
      .join("");
  }
  if (buckets === undefined) return `walraft_${name} ${formatValue(value)}\n`;
  const lines = buckets.map(([bound, count]) =>
    `walraft_${name}_bucket{le="${formatValue(bound)}"} ${count}\n`
  );
  return `${lines.join("")}walraft_${name}_sum ${value}\nwalraft_${name}_count ${buckets.at(-1)![1]}\n`;
}

function single(name: string, kind: Metric["kind"], help: string, value: number): string {
  return family(name, kind, help) + `walraft_${name} ${formatValue(value)}\n`;
}

function family(name: string, kind: Metric["kind"], help: string): string {
  const escaped = help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
  return `# HELP walraft_${name} ${escaped}\n# TYPE walraft_${name} ${kind}\n`;
}

function formatValue(value: number): string {
  if (Number.isNaN(value)) return "NaN";
  return Number.isFinite(value) ? String(value) : value > 0 ? "+Inf" : "-Inf";
}
