/** Turns the shares of a memory budget into limits for executors, and keeps an executor within them. */
import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { MemoryShares } from "../base/resources/memory_budget.ts";
import type { ScriptLimits } from "../sql/procedures/script_engine.ts";
import type { SessionLimits } from "../sql/session_limits.ts";
import { SESSION_BYTES_DEFAULT } from "./process/open_sessions.ts";

const MIB = 1024 * 1024;
/**
 * A process's share of the session memory changes in steps, so that it is rarely sent. It always holds several
 * full page caches, in addition to the shared instances and parsed schemas.
 */
const SHARE = { stepBytes: 8 * MIB, baseBytes: 48 * MIB, cacheCountMin: 6 };

/** The limits of one executor under `--memory`. They are plain data, so that they can be sent to its process. */
export interface ExecutorBudget {
  readonly limits: Partial<SessionLimits>;
  readonly scripts: ScriptLimits;
  /** Maximum size of the JavaScript heap. */
  readonly heapBytesMax: number;
  /** The memory that the process may keep between statements, in addition to what it used at startup. */
  readonly keptBytesMax: number;
  /** The share of the running statement. Vector copies borrow from it while no statement needs it. */
  readonly statementBytes: number;
}

export function executorBudget(shares: MemoryShares): ExecutorBudget {
  const { statementBytes, executorBytes } = shares;
  const openBytes = openBytesPerProcess(shares);
  // These fractions add up to more than 1, because a statement rarely reaches all of its limits together.
  const part = (fraction: number, min: number, max: number): number =>
    clamp(statementBytes * fraction / MIB, min / MIB, max / MIB) * MIB;
  return {
    limits: {
      // The heap holds page caches and the WAL index, which takes 2 MiB for each GiB that a transaction changes.
      heapBytesMax: part(2 / 3, 24 * MIB, LIMITS.engineHeapBytesMax),
      temporaryBytesMax: part(2 / 3, 16 * MIB, LIMITS.temporaryBytesMax),
      // Changed pages and results are each copied twice on their way out of the executor.
      transactionBytesMax: part(1 / 4, 8 * MIB, LIMITS.transactionBytesMax),
      spillAfterBytes: part(1 / 16, 2 * MIB, LIMITS.spillAfterBytes),
      resultBytesMax: part(1 / 8, 4 * MIB, LIMITS.resultBytesMax),
      walBytesMax: clamp(openBytes / 32, MIB / 2, LIMITS.walBytesMax),
    },
    scripts: { memoryBytesMax: part(1 / 2, 24 * MIB, LIMITS.procedureMemoryBytesMax) },
    heapBytesMax: executorBytes + statementBytes,
    keptBytesMax: executorBytes + openBytes,
    statementBytes,
  };
}

/** Returns the largest page cache per connection for which the open databases fit in their share. */
export function cacheBytesMax(shares: MemoryShares): number {
  return Math.floor(openBytesPerProcess(shares) / 16);
}

/** Returns the memory for one process's sessions. The main process has sessions too, for inline statements. */
export function openBytesPerProcess({ openDatabaseBytes, executorCount }: MemoryShares): number {
  return Math.floor(openDatabaseBytes / (executorCount + 1));
}

/**
 * Without a budget, returns the session memory for each of several processes that divide the node's limit.
 * @param usedBytes the part of the limit that the main thread's sessions take
 */
export function sessionShare(processCount: number, cacheBytes: number, usedBytes = 0): number {
  const steps = Math.floor((SESSION_BYTES_DEFAULT - usedBytes) / processCount / SHARE.stepBytes);
  return Math.max(steps * SHARE.stepBytes, SHARE.baseBytes + SHARE.cacheCountMin * cacheBytes);
}

/** Returns the session memory of an executor that only stands in for those with open transactions. */
export function extraSessionShare(cacheBytes: number): number {
  return SHARE.stepBytes + 2 * Math.max(cacheBytes, SHARE.stepBytes);
}

function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(Math.floor(value), max));
}

/** The memory of the process that hosts an executor. */
export interface ProcessMemory {
  /** Returns the growth in resident memory since startup. */
  grownBytes(): number;
  collectGarbage(): void;
}

/** A cache that uses part of the running statement's share. */
interface Borrower {
  readonly memoryBytes: number;
  clear(): void;
}

/** The part of the statement's share that can be borrowed. The rest is enough for most statements. */
const LENT_FRACTION = 2 / 3;
/**
 * The part of the statement's share that garbage may use, and for how long after a collection. Optimized code and a
 * full set of sessions leave almost none of the process's own share, so it would otherwise collect constantly.
 */
const GARBAGE = { fraction: 1 - LENT_FRACTION, bytesMax: 24 * MIB, msMax: 1_000 };
/** A measurement takes about 35 µs, and a process cannot grow by more than a few MiB in this time. */
const MEASURE_EVERY_MS = 2;
/** A cleanup must get below this fraction of the limit. Otherwise, the next one could be due almost immediately. */
const CLEAN_FRACTION = 0.85;
/**
 * If collections are this far apart, getting below the limit is enough. Freed memory often stays resident and is
 * reused, so a process can have more space than it seems. A collection takes about 20 ms, and a new process seconds
 * to reach full speed.
 */
const RARE_COLLECTION_MS = 150;

/**
 * Returns memory to the operating system between statements. WebAssembly memories never shrink, and V8 is in
 * no hurry to collect the closed ones or the temporary files of a finished sort.
 */
export class MemoryKeeper {
  readonly #memory: ProcessMemory;
  readonly #keptBytesMax: number;
  readonly #statementBytes: number;
  #borrower: Borrower | undefined;
  #checkedMs: Milliseconds = -Infinity;
  #measuredMs: Milliseconds = -Infinity;
  #collectedMs: Milliseconds = -Infinity;
  #hasGivenUp = false;
  /** Whether garbage occupies a part of the statement's share. */
  #hasGarbage = false;

  constructor(memory: ProcessMemory, keptBytesMax: number, statementBytes = 0) {
    this.#statementBytes = statementBytes;
    this.#memory = memory;
    this.#keptBytesMax = keptBytesMax;
  }

  get lentBytesMax(): number {
    return this.#statementBytes * LENT_FRACTION;
  }

  lendTo(borrower: Borrower): void {
    this.#borrower = borrower;
  }

  get #lentBytes(): number {
    return this.#borrower?.memoryBytes ?? 0;
  }

  /** Takes back the lent memory if the running statement needs it. Call it often while a statement runs. */
  check(nowMs: Milliseconds): void {
    if (nowMs - this.#checkedMs < MEASURE_EVERY_MS) return;
    this.#checkedMs = nowMs;
    const isOver = (): boolean => this.#memory.grownBytes() > this.#keptBytesMax + this.#statementBytes;
    if (this.#hasGarbage && isOver()) this.#collect();
    if (this.#lentBytes === 0 || !isOver()) return;
    this.#borrower?.clear();
    this.#collect();
  }

  /**
   * Collects garbage if the process is too large, and calls `closeSessions` if that is not enough.
   * @returns true, at most once, if the process is still too large and must be replaced
   */
  trim(nowMs: Milliseconds, closeSessions: () => void): boolean {
    if (nowMs - this.#measuredMs < MEASURE_EVERY_MS) return false;
    this.#measuredMs = nowMs;
    const excessBytes = this.#keptBytes() - this.#keptBytesMax;
    this.#hasGarbage = excessBytes > 0;
    if (this.#hasGivenUp || !this.#hasGarbage) return false;
    const sinceMs = nowMs - this.#collectedMs;
    const lentBytes = Math.min(this.#statementBytes * GARBAGE.fraction, GARBAGE.bytesMax);
    if (excessBytes <= lentBytes && sinceMs < GARBAGE.msMax) return false;
    this.#collectedMs = nowMs;
    if (this.#collectTo(sinceMs >= RARE_COLLECTION_MS ? 1 : CLEAN_FRACTION)) return false;
    closeSessions();
    return this.#hasGivenUp = !this.#collectTo(CLEAN_FRACTION);
  }

  #collect(): void {
    this.#hasGarbage = false;
    this.#memory.collectGarbage();
  }

  /** @returns whether the process is now within this fraction of its limit */
  #collectTo(fraction: number): boolean {
    this.#collect();
    return this.#keptBytes() <= this.#keptBytesMax * fraction;
  }

  #keptBytes(): number {
    return this.#memory.grownBytes() - this.#lentBytes;
  }
}
