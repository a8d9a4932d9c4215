/** Decides how many serving processes a node runs under `--processes auto`. */
import process from "node:process";
import type { Milliseconds } from "../../../core/base/ids.ts";

/** The load during one second. A thread's load is its CPU time divided by the elapsed time. */
export interface Load {
  readonly main: number;
  /** The load of each serving process that has the port. */
  readonly serving: readonly number[];
  /** The number of requests per second, in all processes, of the kinds that a serving process handles itself. */
  readonly requestRate: number;
  /** The number of new connections per second, in all processes. */
  readonly connectionRate: number;
  /** The number of open connections, in all processes. */
  readonly connections: number;
}

const BUSY = 0.5;
/** Below this rate, HTTP is not what keeps the main process busy, so serving processes would not help. */
const REQUEST_RATE_MIN = 1_000;
/** With fewer clients than this, the extra hop slows each of them down, and no core is gained. */
const CONNECTIONS_MIN = 8;
/** One busy second may be a checkpoint or a burst, which would end before a new process is ready. */
const BUSY_SECONDS = 2;
/** A process leaves if the others would then have less than this load. The gap to `BUSY` prevents flapping. */
const IDLE = 0.25;
/** The same as for executors. */
const IDLE_SECONDS = 30;
/**
 * Linux resets the connections that a listener has not accepted when it closes. A process therefore leaves only
 * after a second with at most this many new connections.
 */
const QUIET_CONNECTION_RATE_MAX = 10;

export class ProcessCount {
  readonly #countMax: number;
  #busySeconds = 0;
  #idleSeconds = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Call once a second. Returns the number of processes that should have the port. */
  next({ main, serving, requestRate, connectionRate, connections }: Load): number {
    const count = serving.length;
    const total = serving.reduce((sum, load) => sum + load, 0);
    const isBusy = count === 0 ? main > BUSY && requestRate >= REQUEST_RATE_MIN : total / count > BUSY;
    // The last process stays while the main process is too busy to take its work back.
    const isIdle = count > 1
      ? total / (count - 1) < IDLE
      : total < IDLE && !(main + total > BUSY && requestRate >= REQUEST_RATE_MIN);
    this.#busySeconds = isBusy && connections >= CONNECTIONS_MIN ? this.#busySeconds + 1 : 0;
    this.#idleSeconds = isIdle && count > 0 ? this.#idleSeconds + 1 : 0;
    if (this.#idleSeconds >= IDLE_SECONDS && connectionRate <= QUIET_CONNECTION_RATE_MAX) return count - 1;
    if (this.#busySeconds < BUSY_SECONDS || count >= this.#countMax) return count;
    this.#busySeconds = 0;
    return count + 1;
  }
}

export function threadCpuMs(): Milliseconds {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}
