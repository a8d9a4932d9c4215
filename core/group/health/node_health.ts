import type { Milliseconds } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import type { ExecutorSupervisor } from "../../executor/pool/executor_supervisor.ts";
import type { Log } from "../../log/log.ts";
import { NODE_IDENTITY_PATH } from "../../log/node_identity.ts";
import { LOG_DIRECTORY } from "../../log/segment_header.ts";
import type { Problem, ProblemKind } from "../../service/cluster.ts";
import type { GroupContext } from "../group_context.ts";
import type { DataAge } from "../reads/data_age.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import type { DiskReserve } from "../disk_reserve.ts";
import type { WritePath } from "../writes/write_path.ts";
import { FITNESS, type Fitness } from "../call_types.ts";
import type { PeerHealth } from "./peer_health.ts";
import type { Repair } from "./repair.ts";

interface NodeHealthDeps extends Pick<GroupContext, "clock" | "events" | "tickMs" | "electionTimeoutMs"> {
  readonly supervisor: Pick<
    ExecutorSupervisor,
    "startFailure" | "hasExecutor" | "wasAnyReady" | "isStarting"
  >;
  readonly log: Pick<Log, "syncedIndex" | "lastIndex" | "bytes">;
  readonly checkpoints: Pick<Checkpoints, "repeatedFailure" | "isCopying" | "count">;
  readonly reserve: Pick<DiskReserve, "isFull">;
  readonly writes: Pick<WritePath, "hasLongWrite">;
  readonly age: Pick<DataAge, "isReady">;
  readonly peers: Pick<PeerHealth, "clockSkewMs">;
  readonly repair: Pick<Repair, "unrepaired">;
  readonly disk: Pick<Disk, "exists">;
}

/** How long a node may wait for its only executor, which normally starts in 0.3 s. The first start has cold caches. */
const START_MS_MAX = { first: 30_000, later: 10_000 };
/** How long one sync may take, unless the election timeout is longer. A long write can saturate the disk. */
const SYNC_MS_MAX = { usual: 5_000, duringLongWrite: 60_000 };
/**
 * A node is no successor during a sync this slow, and for twice as long afterward. Between two syncs, an equally slow
 * disk would otherwise look healthier than the leader's.
 */
const SLOW_SYNC_MS = SYNC_MS_MAX.usual / 2;
/** A checkpoint may take a minute, plus the time to copy the whole Raft log at 1 MB/s. */
const CHECKPOINT = { msMax: 60_000, bytesPerMsMin: 1_000 };
/** Synchronized clocks differ by milliseconds, so this much skew means that synchronization has failed. */
export const CLOCK_SKEW_MS_MAX = 5_000;
/** Skew must outlast a few polls, because the other nodes' clocks may have jumped too. */
const SKEW_CONFIRM_MS = 1_500;
/**
 * How long a node counts as an impaired successor after its executors failed to start. A shortage of memory
 * or processes may appear only under a leader's load, and would otherwise move leadership in circles.
 */
const PROBATION_MS = 3_600_000;
/** Open files still accept writes after they are deleted, so the node looks for these paths once a second. */
const DIRECTORY_CHECK = { paths: [NODE_IDENTITY_PATH, LOG_DIRECTORY, "db"], everyMs: 1_000 };

/**
 * Decides whether this node's work completes. Readiness, status, metrics and leadership all use this verdict.
 * Queue lengths and latencies are ignored, because an overloaded node still completes work.
 */
export class NodeHealth {
  readonly #deps: NodeHealthDeps;
  readonly #problems = new Map<ProblemKind, string>();
  readonly #stalls = new Map<ProblemKind, { readonly progress: number; readonly ms: Milliseconds }>();
  #probationEndMs: Milliseconds = -Infinity;
  #slowUntilMs: Milliseconds = -Infinity;
  #watchedPaths: readonly string[] | undefined;
  #nextDirectoryCheckMs: Milliseconds = -Infinity;

  constructor(deps: NodeHealthDeps) {
    this.#deps = deps;
  }

  get problems(): Problem[] {
    return Array.from(this.#problems, ([kind, message]) => ({ kind, message }));
  }

  has(kind: ProblemKind): boolean {
    return this.#problems.has(kind);
  }

  get lacksExecutors(): boolean {
    return this.has("executors") && !this.#deps.supervisor.hasExecutor;
  }

  get canServe(): boolean {
    return !this.has("log_sync") && !this.lacksExecutors && !this.has("data_directory");
  }

  /** The other problems do not count, because a leadership transfer would not fix them. */
  get fitness(): Fitness {
    if (!this.canServe) return FITNESS.unable;
    if (this.#deps.reserve.isFull) return FITNESS.diskFull;
    return this.has("executors") ? FITNESS.impaired : FITNESS.healthy;
  }

  /** The fitness that this node reports to the others. It also counts problems that are only suspected. */
  get fitnessAsSuccessor(): Fitness {
    const { clock, age, supervisor } = this.#deps;
    if (supervisor.wasAnyReady && !supervisor.hasExecutor && supervisor.isStarting) return FITNESS.unable;
    if (clock.nowMs() < this.#slowUntilMs) return FITNESS.unable;
    const isDoubtful = clock.nowMs() < this.#probationEndMs || !age.isReady;
    return this.fitness === FITNESS.healthy && isDoubtful ? FITNESS.impaired : this.fitness;
  }

  get suspectsClock(): boolean {
    return this.#stalls.has("clock");
  }

  tick(): void {
    this.report("executors", this.#checkExecutors());
    this.report("log_sync", this.#checkSync());
    this.report("checkpoints", this.#checkCheckpoints());
    this.report("clock", this.#checkClock());
    this.report("corruption", this.#checkRepairs());
    this.report("data_directory", this.#problems.get("data_directory") ?? this.#checkDirectory());
    if (this.has("executors")) this.#probationEndMs = this.#deps.clock.nowMs() + PROBATION_MS;
  }

  /** @param message undefined if the node does not have the problem */
  report(kind: ProblemKind, message: string | undefined): void {
    const { events } = this.#deps;
    if (message === undefined) {
      if (this.#problems.delete(kind)) events.event("problem_resolved", { kind });
      return;
    }
    if (!this.has(kind)) events.event("problem_found", { kind, reason: `this node ${message}` });
    this.#problems.set(kind, message);
  }

  /**
   * Returns how long a condition has held without a change in `progress`. It counts ticks, so a pause of the
   * whole process does not count.
   */
  #lastedMs(kind: ProblemKind, holds: boolean, progress = 0): Milliseconds {
    const before = this.#stalls.get(kind);
    const ms = holds && before?.progress === progress ? before.ms + this.#deps.tickMs : 0;
    if (holds) this.#stalls.set(kind, { progress, ms });
    else this.#stalls.delete(kind);
    return ms;
  }

  #checkExecutors(): string | undefined {
    const { startFailure, hasExecutor, wasAnyReady, isStarting } = this.#deps.supervisor;
    const waitedMs = this.#lastedMs("executors", !hasExecutor && isStarting);
    const isOverdue = waitedMs >= (wasAnyReady ? START_MS_MAX.later : START_MS_MAX.first);
    if (startFailure === undefined && !isOverdue) return undefined;
    const cause = startFailure ?? `has been starting for ${seconds(waitedMs)}`;
    return `cannot start executors${
      hasExecutor ? "" : " and has none left to run SQL"
    } (the last one ${cause}); ` +
      "check its server log and its limits on memory, processes and open files, or restart it";
  }

  #checkSync(): string | undefined {
    const { clock, log, reserve, writes, electionTimeoutMs } = this.#deps;
    const isPending = log.syncedIndex < log.lastIndex() && !reserve.isFull;
    const waitedMs = this.#lastedMs("log_sync", isPending, log.syncedIndex);
    if (waitedMs >= SLOW_SYNC_MS) this.#slowUntilMs = clock.nowMs() + 2 * SLOW_SYNC_MS;
    if (waitedMs < Math.max(SYNC_MS_MAX.usual, electionTimeoutMs)) return undefined;
    if (waitedMs < SYNC_MS_MAX.duringLongWrite && writes.hasLongWrite) return undefined;
    return `has waited ${seconds(waitedMs)} for a sync of its Raft log; check its disk`;
  }

  #checkCheckpoints(): string | undefined {
    const { checkpoints: { repeatedFailure, isCopying, count }, log } = this.#deps;
    const waitedMs = this.#lastedMs("checkpoints", isCopying, count);
    const isOverdue = isCopying && waitedMs >= CHECKPOINT.msMax + log.bytes / CHECKPOINT.bytesPerMsMin;
    if (repeatedFailure === undefined && !isOverdue) return undefined;
    const cause = repeatedFailure ?? `one has been running for ${seconds(waitedMs)}`;
    return `cannot complete checkpoints, so its Raft log keeps growing (${cause}); check its disk and server log`;
  }

  #checkRepairs(): string | undefined {
    const { count, first } = this.#deps.repair.unrepaired;
    if (first === undefined) return undefined;
    return `has corrupt data that no other node could supply (${first}${
      count > 1 ? ` and ${count - 1} more` : ""
    }); ` +
      "start the other nodes, or restore the database from a backup";
  }

  /** The problem lasts until a restart, because files that are put back are not the ones that the node has open. */
  #checkDirectory(): string | undefined {
    const { clock, disk } = this.#deps;
    if (clock.nowMs() < this.#nextDirectoryCheckMs) return undefined;
    this.#nextDirectoryCheckMs = clock.nowMs() + DIRECTORY_CHECK.everyMs;
    // Only the first group's directory has the node's identity.
    this.#watchedPaths ??= DIRECTORY_CHECK.paths.filter((path) =>
      path !== NODE_IDENTITY_PATH || mayExist(disk, path)
    );
    const missing = this.#watchedPaths.find((path) => !mayExist(disk, path));
    if (missing === undefined) return undefined;
    return `has lost its data directory (${missing} is missing); replace the node, and if it is the only one, ` +
      "try walraft backup before you stop it";
  }

  #checkClock(): string | undefined {
    const { clockSkewMs } = this.#deps.peers;
    const distanceMs = Math.abs(clockSkewMs);
    if (this.#lastedMs("clock", distanceMs > CLOCK_SKEW_MS_MAX) < SKEW_CONFIRM_MS) return undefined;
    return `has clock skew: it is ${seconds(distanceMs)} ${
      clockSkewMs > 0 ? "ahead of" : "behind"
    } other nodes; ` +
      "synchronize the clocks, for example with NTP";
  }
}

/** An I/O error does not show that the path is gone. The node's next write to that disk reports the error. */
function mayExist(disk: Pick<Disk, "exists">, path: string): boolean {
  try {
    return disk.exists(path);
  } catch {
    return true;
  }
}

function seconds(durationMs: Milliseconds): string {
  return `${Math.round(durationMs / 1_000)} s`;
}
