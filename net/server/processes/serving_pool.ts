import type { Milliseconds } from "../../../core/base/ids.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Metric } from "../../../core/service/cluster.ts";
import type { HttpServer } from "../http/transport/server.ts";
import type { ServingPlan } from "./serving_plan.ts";
import { ProcessCount } from "./process_count.ts";
import { ServingProcess, type ServingProcessDeps } from "./serving_process.ts";
import type { Child } from "./start_serving.ts";

export interface ServingPoolDeps extends Omit<ServingProcessDeps, "onReads"> {
  readonly plan: Pick<ServingPlan, "countMax" | "isAutomatic">;
  /** @throws Error if the process cannot be created */
  readonly start: () => Child;
  /** The main process's own server. */
  readonly server: Pick<HttpServer, "leavePort" | "retakePort" | "shedsBeforeMs">;
  /** Returns the CPU time that the main thread has used. */
  readonly cpuMs: () => Milliseconds;
  readonly onFatal: (error: Error) => void;
}

const CHECK_MS = 1_000;
/** After each loss, the pause before the next start doubles, up to this many checks. */
const PAUSE_CHECKS_MAX = 32;
/** After this many checks without a loss, the next lost process is replaced immediately. */
const CALM_CHECKS = 60;
/** A scrape does not wait longer for a process that is stuck. Its counts are then up to a few seconds old. */
const COLLECT_MS_MAX = 1_000;

/** Starts, replaces and ends a node's serving processes. The main process serves HTTP whenever none has the port. */
export class ServingPool {
  readonly #deps: ServingPoolDeps;
  readonly #processes = new Set<ServingProcess>();
  readonly #count: ProcessCount | undefined;
  #wanted: number;
  /** The totals at the last check. */
  #last: Readonly<Record<"atMs" | "cpuMs" | "requests" | "connections", number>> | undefined;
  #cancelCheck: (() => void) | undefined;
  #checksSinceLoss = Infinity;
  #pauseChecks = 0;
  #isStopping = false;
  /** The main process cannot listen again until its socket has closed, even if every other process has died. */
  #isLeavingPort = false;
  #lostCount = 0;
  #readCount = 0;

  constructor(deps: ServingPoolDeps) {
    this.#deps = deps;
    const { countMax, isAutomatic } = deps.plan;
    this.#count = isAutomatic ? new ProcessCount(countMax) : undefined;
    this.#wanted = isAutomatic ? 0 : countMax;
  }

  /**
   * Resolves when the first processes have the port, or have failed to start. The node must not report that it is
   * ready before then, because the handover can reset new connections.
   */
  async start(): Promise<void> {
    if (this.#deps.plan.countMax === 0) return;
    const processes = Array.from({ length: this.#wanted }, () => this.#spawn());
    this.#scheduleCheck();
    await Promise.allSettled(processes.map((each) => each?.report()));
    await Promise.allSettled(processes.map((each) => each && this.#listen(each)));
    if (this.#listening.length === 0) return;
    this.#isLeavingPort = true;
    await this.#deps.server.leavePort();
    this.#isLeavingPort = false;
    this.#retakePort();
  }

  /** See `HttpServer.shedAll`. */
  shedAll(): void {
    for (const process of this.#listening) process.shedAll();
  }

  /** See `Acceptor.disconnectAll`. */
  disconnectAll(): void {
    for (const process of this.#processes) if (process.state !== "starting") process.disconnectAll();
  }

  /** Drains and ends all processes. */
  async stop(drainMs: Milliseconds): Promise<void> {
    this.#isStopping = true;
    // The checks continue, so that a stuck process is killed.
    await Promise.all([...this.#processes].map((each) => each.stop(drainMs)));
    this.#cancelCheck?.();
  }

  /** See `HttpMetrics.collect`. */
  async collect(): Promise<readonly Metric[]> {
    const reports = [...this.#processes].filter(({ state }) => state !== "starting").map((each) =>
      each.report()
    );
    if (reports.length > 0) {
      const { promise: late, resolve } = Promise.withResolvers<void>();
      const cancel = this.#deps.clock.after(COLLECT_MS_MAX, resolve);
      await Promise.race([Promise.allSettled(reports), late]).finally(cancel);
    }
    const metric = (name: string, kind: Metric["kind"], help: string, value: number): Metric => ({
      name,
      kind,
      help,
      value,
    });
    return [
      metric(
        "serving_processes",
        "gauge",
        "Serving processes that accept connections",
        this.#listening.length,
      ),
      metric(
        "serving_processes_lost_total",
        "counter",
        "Serving processes that died, hung or failed to start",
        this.#lostCount,
      ),
      metric("serving_reads_total", "counter", "Queries run in serving processes", this.#readCount),
    ];
  }

  get #listening(): ServingProcess[] {
    return [...this.#processes].filter(({ state }) => state === "listening");
  }

  #spawn(): ServingProcess | undefined {
    try {
      const onReads = (count: number): void => void (this.#readCount += count);
      const process = new ServingProcess(this.#deps.start(), { ...this.#deps, onReads });
      this.#processes.add(process);
      void process.exited.then((reason) => this.#onExited(process, reason));
      return process;
    } catch (error) {
      this.#onLost({ reason: `did not start: ${messageOf(error)}` });
      return undefined;
    }
  }

  async #listen(process: ServingProcess): Promise<void> {
    if (this.#isStopping) return;
    await process.listen();
    this.#deps.events.event("serving_process_started", { pid: process.processId });
  }

  /** Adds a process to a node that already has clients. They reconnect, so that it gets its share of them. */
  async #join(process: ServingProcess): Promise<void> {
    await this.#listen(process);
    this.#listening.forEach((other) => other !== process && other.shed());
    // Closing a listener would reset the connections in its queue, so the main process only sends clients away.
    this.#deps.server.shedsBeforeMs = Infinity;
  }

  #onExited(process: ServingProcess, reason: string): void {
    this.#processes.delete(process);
    const facts = { pid: process.processId, reason };
    if (process.state === "leaving") return this.#deps.events.event("serving_process_ended", facts);
    this.#onLost(facts);
    this.#retakePort();
    this.#adjust();
  }

  #onLost(facts: Record<string, unknown>): void {
    this.#lostCount++;
    this.#deps.events.event("serving_process_lost", facts);
    const isCalm = this.#checksSinceLoss >= CALM_CHECKS;
    this.#pauseChecks = isCalm ? 0 : Math.min(Math.max(1, 2 * this.#pauseChecks), PAUSE_CHECKS_MAX);
    this.#checksSinceLoss = 0;
  }

  #retakePort(): void {
    if (this.#isLeavingPort) return;
    try {
      if (!this.#isStopping && this.#listening.length === 0) this.#deps.server.retakePort();
    } catch (error) {
      this.#deps.onFatal(error as Error);
    }
  }

  #scheduleCheck(): void {
    this.#cancelCheck = this.#deps.clock.after(CHECK_MS, () => {
      this.#scheduleCheck();
      this.#checksSinceLoss++;
      for (const process of this.#processes) process.check();
      this.#measure();
      this.#adjust();
    }, CHECK_MS / 10);
  }

  #measure(): void {
    if (this.#count === undefined) return;
    const { clock, cpuMs, metrics } = this.#deps;
    const last = this.#last;
    const now = this.#last = {
      atMs: clock.nowMs(),
      cpuMs: cpuMs(),
      requests: metrics.ownRequests,
      connections: metrics.connectionsOpened,
    };
    if (last === undefined || [...this.#processes].some(({ state }) => state === "starting")) return;
    const elapsedMs = now.atMs - last.atMs;
    this.#wanted = this.#count.next({
      main: (now.cpuMs - last.cpuMs) / elapsedMs,
      serving: this.#listening.map(({ load }) => load),
      requestRate: (now.requests - last.requests) / elapsedMs * 1_000,
      // A call socket does the work of many connections.
      connections: Math.max(metrics.connections, metrics.inFlight),
      connectionRate: (now.connections - last.connections) / elapsedMs * 1_000,
    });
  }

  #adjust(): void {
    if (this.#isStopping) return;
    const listening = this.#listening;
    if (listening.length > this.#wanted) {
      void listening.at(-1)?.leave();
      return this.#retakePort();
    }
    if (this.#checksSinceLoss < this.#pauseChecks) return;
    const staying = [...this.#processes].filter(({ state }) => state !== "leaving").length;
    const lingering = [...this.#processes].find(({ canRejoin }) => canRejoin);
    if (staying < this.#wanted && lingering) return void this.#join(lingering).catch(() => {});
    // A process that is leaving still uses its memory, so it counts toward the maximum.
    const missing = Math.min(this.#wanted - staying, this.#deps.plan.countMax - this.#processes.size);
    for (let count = 0; count < missing; count++) {
      const process = this.#spawn();
      process?.report().then(() => this.#join(process)).catch(() => {});
    }
  }
}
