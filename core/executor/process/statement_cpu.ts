import type { Milliseconds } from "../../base/ids.ts";

/** An executor's cumulative time counters. */
export interface CpuCounters {
  /** CPU time of the process. It is precise and cheap to read, but includes V8's background compiler threads. */
  readonly processMs: () => Milliseconds;
  /** CPU time of the thread that runs SQL. On Linux it advances in 10 ms steps and takes about 30 µs to read. */
  readonly threadMs?: (() => Milliseconds) | undefined;
  /**
   * Time spent in SQL functions that sleep. It counts as CPU time, because a sleeping statement still
   * occupies the executor.
   */
  readonly sleptMs?: (() => Milliseconds) | undefined;
}

/** The thread's CPU counter is not read for statements that finish within this time. */
const FIRST_CHECK_MS = 10;
/** The CPU time between two reports about a running statement. */
const REPORT_INTERVAL_MS = 100;

/** Measures the CPU time of the running statement or write batch. Unlike elapsed time, it does not grow with the machine's load. */
export class StatementCpu {
  readonly #counters: CpuCounters;
  readonly #report: (cpuMs: Milliseconds) => void;
  #processStartMs: Milliseconds = 0;
  #threadStartMs: Milliseconds | undefined;
  #sleptStartMs: Milliseconds = 0;
  #nextReportMs: Milliseconds = 0;
  /** The earliest time at which a report can be due. Undefined until the first call to `check`. */
  #checkAtMs: Milliseconds | undefined = Infinity;

  constructor(counters: CpuCounters, report: (cpuMs: Milliseconds) => void) {
    this.#counters = counters;
    this.#report = report;
  }

  /** Starts a new measurement. */
  start(): void {
    this.#processStartMs = this.#counters.processMs();
    this.#threadStartMs = undefined;
    this.#sleptStartMs = this.#counters.sleptMs?.() ?? 0;
    this.#nextReportMs = REPORT_INTERVAL_MS;
    this.#checkAtMs = undefined;
  }

  /** Suppresses reports until the next `start`. */
  suspend(): void {
    this.#checkAtMs = Infinity;
  }

  /** Runs one-time work whose CPU time does not count toward the running statement. */
  without<T>(work: () => T): T {
    const [usedMs, nextReportMs] = [this.usedMs(), this.#nextReportMs];
    this.suspend();
    try {
      return work();
    } finally {
      this.start();
      this.#processStartMs -= usedMs;
      this.#nextReportMs = nextReportMs;
    }
  }

  usedMs(): Milliseconds {
    const { processMs, threadMs, sleptMs } = this.#counters;
    let cpuMs = processMs() - this.#processStartMs;
    if (this.#threadStartMs !== undefined) cpuMs = Math.min(cpuMs, threadMs!() - this.#threadStartMs);
    return Math.max(0, cpuMs) + (sleptMs?.() ?? 0) - this.#sleptStartMs;
  }

  /**
   * The progress handler calls this every few microseconds. To stay cheap, it reads the counters only when a
   * report could be due.
   */
  check(nowMs: Milliseconds): void {
    this.#checkAtMs ??= nowMs + FIRST_CHECK_MS;
    if (nowMs < this.#checkAtMs) return;
    const { processMs, threadMs } = this.#counters;
    if (threadMs !== undefined) this.#threadStartMs ??= threadMs() - (processMs() - this.#processStartMs);
    const usedMs = this.usedMs();
    if (usedMs >= this.#nextReportMs) {
      this.#nextReportMs = usedMs + REPORT_INTERVAL_MS;
      this.#report(usedMs);
    }
    this.#checkAtMs = nowMs + Math.max(FIRST_CHECK_MS, this.#nextReportMs - usedMs);
  }
}
