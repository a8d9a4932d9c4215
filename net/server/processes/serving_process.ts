import { stackOf } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EndOfTurn, EventSink } from "../../../core/base/ports.ts";
import type { Node } from "../../../core/node/node.ts";
import { LentViews } from "../../../core/node/view_lending/lent_views.ts";
import { Channel } from "../../../core/service/channel.ts";
import type { HttpHandler } from "../http/http_message.ts";
import type { HttpMetrics } from "../http/metrics.ts";
import type { Access } from "../access/access.ts";
import { SHORT_RESPONSE_BYTES } from "../sessions/pending_responses.ts";
import type { MainCalls, Report, ServingCalls } from "./calls.ts";
import { relayedApp, sqlCalls } from "./main_calls.ts";
import type { PlacePool } from "./place_pool.ts";
import { RelayedRequests } from "./relayed_requests.ts";
import type { Child } from "./start_serving.ts";

type Charge = readonly [database: string | undefined, bytes: number];

export interface ServingProcessDeps {
  readonly node: Node;
  readonly access: Access;
  readonly app: HttpHandler;
  readonly metrics: HttpMetrics;
  readonly places: PlacePool;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly events: EventSink;
  readonly sessionBytesMax: number;
  /** Counts the queries that serving processes ran themselves. */
  readonly onReads: (count: number) => void;
}

/**
 * A process is killed after this many checks without a report, because new clients keep being sent to it. Counting
 * checks instead of time spares it if the whole machine was suspended.
 */
const MISSED_CHECKS_MAX = 5;
/** The same limit for a process that is starting, which can take seconds on an overloaded machine. */
const STARTING_CHECKS_MAX = 30;
/** How often a process reports while it holds large responses, so that their share of the budget is freed promptly. */
const CHARGED_REPORT_MS = 20;

/** The main process's side of one serving process. */
export class ServingProcess {
  readonly #child: Child;
  readonly #deps: ServingProcessDeps;
  readonly #channel: Channel<MainCalls, ServingCalls>;
  readonly #views: LentViews;
  /** Resolves with the reason for the exit, after everything that the process held has been released. */
  readonly exited: Promise<string>;
  /** A process has the port from the moment it is told to listen until it is told to leave. */
  state: "starting" | "listening" | "leaving" = "starting";
  /** The load of the process's main thread between the last two checks. */
  load = 0;
  #cpu: { readonly usedMs: Milliseconds; readonly atMs: Milliseconds } | undefined;
  #missedChecks = 0;
  #listenCount = 0;
  #killReason: string | undefined;
  /** The process's part of the node's gauges and of its response budget. */
  readonly #held = { inFlight: 0, connections: 0, responseBytes: 0 };
  /** For each report in flight, the responses that were passed to the process after its request. */
  readonly #sentSinceReport = new Set<Charge[]>();
  /** The parts of `#held.responseBytes`. */
  readonly #charges: Charge[] = [];
  #cancelReport: (() => void) | undefined;
  #hasExited = false;

  constructor(child: Child, deps: ServingProcessDeps) {
    this.#child = child;
    this.#deps = deps;
    const { node, metrics, places, events, sessionBytesMax } = deps;
    const views = this.#views = new LentViews(node, {
      sessionBytesMax,
      send: (update) => this.#channel.notify("update", update),
      setNotice: child.setNotice,
    });
    const shared = {
      ...deps,
      views,
      responses: metrics.responses,
      charge: (database: string, bytes: number) => this.#charge(database, bytes),
    };
    const relayed = new RelayedRequests(relayedApp(shared), () => this.#channel, deps);
    this.#channel = new Channel<MainCalls, ServingCalls>({
      pipe: child.pipe,
      endOfTurn: deps.endOfTurn,
      methods: {
        ...sqlCalls(shared),
        ...relayed.methods,
        borrowPlaces: (wanted) => places.borrow(this, wanted),
      },
      onFailure: (error) => events.event("http_request_failed", { error: stackOf(error) }),
      onClosed: () => child.kill(),
    });
    this.exited = child.exited.then((reason) => {
      this.#hasExited = true;
      relayed.close();
      views.close();
      places.release(this);
      metrics.inFlight -= this.#held.inFlight;
      metrics.connections -= this.#held.connections;
      this.#releaseResponses();
      this.#cancelReport?.();
      return this.#killReason ?? reason;
    });
  }

  get processId(): number {
    return this.#child.processId;
  }

  /** Whether the process has left the port but still serves a client, such as a live query. */
  get canRejoin(): boolean {
    return this.state === "leaving" && this.#killReason === undefined;
  }

  /** Resolves when the process has joined the port. Rejects if it exits or cannot join. */
  async listen(): Promise<void> {
    this.state = "listening";
    this.#listenCount++;
    await this.#channel.call("listen", null).catch((error) => {
      this.#kill("could not listen on the HTTP port");
      throw error;
    });
  }

  shedAll(): void {
    this.#channel.notify("shedAll", null);
  }

  disconnectAll(): void {
    this.#channel.notify("disconnectAll", null);
  }

  shed(): void {
    this.#channel.notify("shed", null);
  }

  /** Ends the process after its last client has disconnected, unless `listen` is called before then. */
  async leave(): Promise<void> {
    this.state = "leaving";
    const listenCount = this.#listenCount;
    await this.#channel.call("leave", null).then(() => this.report()).catch(() => {});
    if (this.#listenCount === listenCount) this.#kill("is no longer needed");
  }

  /** Ends the process after it has drained its requests, or has failed to. */
  async stop(drainMs: Milliseconds): Promise<void> {
    const hasClients = this.state !== "starting";
    this.state = "leaving";
    if (hasClients) await this.#channel.call("stop", drainMs).catch(() => {});
    this.#kill("is no longer needed");
    await this.exited;
  }

  /** Call once a second. */
  check(): void {
    const missedMax = this.state === "starting" ? STARTING_CHECKS_MAX : MISSED_CHECKS_MAX;
    if (this.#missedChecks++ >= missedMax) return this.#kill(`did not respond for ${missedMax} seconds`);
    this.#views.recall();
    this.report().then(({ cpuMs }) => {
      const [before, atMs] = [this.#cpu, this.#deps.clock.nowMs()];
      this.#cpu = { usedMs: cpuMs, atMs };
      this.load = before === undefined ? 0 : (cpuMs - before.usedMs) / Math.max(1, atMs - before.atMs);
    }, () => {});
  }

  /** Fetches the process's counts and adds them to the node's. Rejects if the process exits. */
  async report(): Promise<Report> {
    const sent: Charge[] = [];
    this.#sentSinceReport.add(sent);
    const report = await this.#channel.call("report", null).finally(() => this.#sentSinceReport.delete(sent));
    if (this.#hasExited) return report;
    const { seen, http, reads, responseBytes, databaseBytes } = report;
    this.#missedChecks = 0;
    this.#views.acknowledge(seen);
    this.#views.count(reads);
    this.#deps.onReads(reads.counts.reduce((sum, [, count]) => sum + count, 0));
    this.#deps.metrics.add(http);
    this.#held.inFlight += http.totals.inFlight;
    this.#held.connections += http.totals.connections;
    const otherBytes = databaseBytes.reduce((rest, [, bytes]) => rest - bytes, responseBytes);
    this.#releaseResponses();
    this.#hold([...databaseBytes, [undefined, otherBytes], ...sent]);
    return report;
  }

  #charge(database: string, bytes: number): void {
    if (bytes <= SHORT_RESPONSE_BYTES || this.#hasExited) return;
    for (const sent of this.#sentSinceReport) sent.push([database, bytes]);
    this.#hold([[database, bytes]]);
  }

  #hold(charges: readonly Charge[]): void {
    for (const [database, bytes] of charges) {
      this.#deps.metrics.responses.add(database, bytes);
      this.#charges.push([database, bytes]);
      this.#held.responseBytes += bytes;
    }
    this.#scheduleReport();
  }

  #releaseResponses(): void {
    for (const [database, bytes] of this.#charges.splice(0)) {
      this.#deps.metrics.responses.add(database, -bytes);
    }
    this.#held.responseBytes = 0;
  }

  #scheduleReport(): void {
    if (this.#held.responseBytes <= SHORT_RESPONSE_BYTES || this.#cancelReport !== undefined) return;
    this.#cancelReport = this.#deps.clock.after(CHARGED_REPORT_MS, () =>
      this.report().then(() => {
        this.#cancelReport = undefined;
        this.#scheduleReport();
      }, () => {}));
  }

  #kill(reason: string): void {
    this.#killReason ??= reason;
    this.#child.kill();
  }
}
