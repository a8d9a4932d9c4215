import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { replacing } from "../../base/replacing.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { StatementStatistics } from "../../executor/monitoring/statement_statistics.ts";
import type { ReadPath } from "../../group/reads/read_path.ts";
import type { RemoteCalls } from "../calls/member_calls.ts";
import type { OwnTraffic } from "../calls/peer_calls.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { KnownMembers } from "../../group/members/known_members.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import type { CallSeries, DatabaseTraffic, MemberTraffic, TrafficReport } from "../../service/cluster.ts";
import type { PageWriter } from "../../service/pages.ts";
import type { Transaction, TransactionAccess } from "../../service/sql.ts";
import { busiest, BusyDatabases } from "./busy_databases.ts";
import { type CallSummary, CallTimes, type Histogram } from "./call_times.ts";
import { CountedTransaction, type Counts } from "./counted_transaction.ts";
import { UsageSurvey } from "./usage_survey.ts";

export interface TrafficDeps
  extends Pick<NodeRuntimeOptions, "nodeId" | "clock" | "tickMs" | "disk" | "memoryBytes" | "measureHost"> {
  readonly store: Pick<PageStore, "find" | "visible">;
  readonly log: Pick<Log, "bytes">;
  readonly known: Pick<KnownMembers, "current" | "isSpare">;
  readonly remote: Pick<RemoteCalls, "to">;
  readonly reads: Pick<ReadPath, "age">;
  readonly statistics: Pick<StatementStatistics, "addFailure">;
}

const STEP_MS = 5_000;
/** How long to wait for another node's response. A healthy node responds within milliseconds. */
const ASK_TICKS_MAX = 10;
/**
 * Under load, only one in every `SAMPLE_EVERY` queries is timed. Reading the clock twice makes an inline
 * query 2% slower.
 */
const SAMPLE_EVERY = 8;
const ALL_TIMED_MAX = 100;

interface Step {
  readonly reads: CallSummary & { readonly rate: number | null };
  readonly writes: CallSummary & { readonly rate: number | null };
}

const ASLEEP = { count: 0, medianMs: null, p99Ms: null, rate: null };

/** Counts this node's client requests across all protocols, and collects the counts from the other nodes. */
export class Traffic {
  readonly survey: UsageSurvey;
  readonly #deps: TrafficDeps;
  readonly #reads = new CallTimes();
  readonly #writes = new CallTimes();
  readonly #databases: BusyDatabases;
  readonly #steps: Step[] = [];
  #stepStartMs: Milliseconds;

  constructor(deps: TrafficDeps) {
    this.#deps = deps;
    this.survey = new UsageSurvey(deps);
    const nowMs = this.#stepStartMs = deps.clock.nowMs();
    this.#databases = new BusyDatabases(nowMs, (name) => deps.store.find(name) !== undefined);
  }

  /**
   * @param startMs when the read started, if that was before this call
   * @returns the start time to pass to `countRead`, or undefined if this read is not sampled
   */
  startRead(startMs?: Milliseconds): Milliseconds | undefined {
    const { count } = this.#reads;
    const isTimed = count < ALL_TIMED_MAX || count % SAMPLE_EVERY === 0;
    return isTimed ? startMs ?? this.#deps.clock.nowMs() : undefined;
  }

  countRead(database: string, startMs: Milliseconds | undefined): void {
    // Reads of the settings database are internal, so they are not counted.
    if (database === SETTINGS_DATABASE) return;
    this.#reads.count++;
    if (startMs !== undefined) this.#reads.time(this.#deps.clock.nowMs() - startMs);
    this.#databases.count(database, "reads");
  }

  /** Counts the queries that a serving process ran. */
  addReads(
    counts: readonly (readonly [database: string, count: number])[],
    timesMs: readonly Milliseconds[],
  ): void {
    for (const [database, count] of counts) {
      if (database === SETTINGS_DATABASE) continue;
      this.#reads.count += count;
      this.#databases.count(database, "reads", count);
    }
    for (const ms of timesMs) this.#reads.time(ms);
  }

  countWrite(database: string, startMs: Milliseconds): void {
    if (database === SETTINGS_DATABASE) return;
    this.#writes.count++;
    this.#writes.time(this.#deps.clock.nowMs() - startMs);
    this.#databases.count(database, "writes");
  }

  /** Counts the failure of a query or of a call in a transaction. The leader's `WritePath` counts failed writes. */
  countFailure(database: string, sql: string, error: unknown): void {
    this.#deps.statistics.addFailure(this.#deps.store.find(database), sql, error);
  }

  counting(database: string, transaction: Transaction, access: TransactionAccess): Transaction {
    return new CountedTransaction(transaction, access, this.#countsOf(database));
  }

  countingPages(database: string, writer: PageWriter): PageWriter {
    return countedPageWriter(writer, this.#countsOf(database));
  }

  #countsOf(database: string): Counts {
    return {
      nowMs: () => this.#deps.clock.nowMs(),
      startRead: () => this.startRead(),
      read: (startMs) => this.countRead(database, startMs),
      write: (startMs) => this.countWrite(database, startMs),
      fail: (sql, error) => {
        this.countFailure(database, sql, error);
        return Promise.reject(error);
      },
    };
  }

  /** Called on every tick. */
  tick(): void {
    const nowMs = this.#deps.clock.nowMs();
    const elapsedMs = nowMs - this.#stepStartMs;
    if (elapsedMs < STEP_MS) return;
    // If the machine slept or the thread was blocked, record the missed time steps as a gap in the series.
    const missed = Math.min(LIMITS.trafficStepsMax, Math.floor(elapsedMs / STEP_MS) - 1);
    for (let count = 0; count < missed; count++) this.#steps.push({ reads: ASLEEP, writes: ASLEEP });
    const summary = (times: CallTimes) => {
      const calls = times.take();
      return { ...calls, rate: round(calls.count / (elapsedMs / 1_000)) };
    };
    this.#steps.push({ reads: summary(this.#reads), writes: summary(this.#writes) });
    this.#steps.splice(0, this.#steps.length - LIMITS.trafficStepsMax);
    this.#stepStartMs = nowMs;
    this.#databases.tick(nowMs);
  }

  histogram(kind: "read" | "write"): Histogram {
    return (kind === "read" ? this.#reads : this.#writes).histogram();
  }

  /** Returns this node's traffic. */
  async here(): Promise<OwnTraffic> {
    await this.survey.refresh(ASK_TICKS_MAX / 3 * this.#deps.tickMs);
    const { clock, store, log, disk, memoryBytes, known, reads: { age } } = this.#deps;
    const nowMs = clock.nowMs();
    let dataBytes = log.bytes;
    for (const { pageCount, pageSize } of store.visible()) dataBytes += pageCount * pageSize;
    const freeBytes = disk.freeBytes();
    const usage = this.survey.latest.disk;
    return {
      ageMs: nowMs - this.#stepStartMs,
      reads: seriesOf(this.#steps.map(({ reads }) => reads)),
      writes: seriesOf(this.#steps.map(({ writes }) => writes)),
      dataBytes,
      ...usage && { disk: usage },
      freeBytes: freeBytes === Infinity ? undefined : freeBytes,
      memoryBytes: memoryBytes?.(),
      dataAgeMs: known.isSpare || age.ms === Infinity ? undefined : age.ms,
      databases: this.#databases.list(nowMs),
    };
  }

  async everywhere(): Promise<TrafficReport> {
    const { nodeId, remote, tickMs, known } = this.#deps;
    const unreachable: NodeId[] = [];
    const members: MemberTraffic[] = [];
    const databases = new Map<string, DatabaseTraffic>();
    await Promise.all(known.current.members.map(async ({ id }) => {
      const response = id === nodeId
        ? await this.here()
        : await remote.to(id, "traffic", {}, ASK_TICKS_MAX * tickMs).catch(() => undefined);
      if (response === undefined) return void unreachable.push(id);
      const { databases: own, ...member } = response;
      members.push({ id, ...member });
      for (const { name, reads, writes } of own) {
        const other = databases.get(name) ?? { reads: 0, writes: 0 };
        databases.set(name, { name, reads: reads + other.reads, writes: writes + other.writes });
      }
    }));
    members.sort((a, b) => a.id - b.id);
    unreachable.sort((a, b) => a - b);
    return { stepMs: STEP_MS, members, databases: busiest([...databases.values()]), unreachable };
  }
}

function seriesOf(steps: readonly (CallSummary & { readonly rate: number | null })[]): CallSeries {
  return {
    rates: steps.map(({ rate }) => rate),
    medianMs: steps.map(({ medianMs }) => medianMs),
    p99Ms: steps.map(({ p99Ms }) => p99Ms),
  };
}

function round(rate: number): number {
  return Math.round(rate * 100) / 100;
}

/** Wraps a page writer so that each commit counts as a write. */
function countedPageWriter(writer: PageWriter, counts: Counts): PageWriter {
  return replacing(writer, {
    async commit(base, pages, timeoutMs) {
      const startMs = counts.nowMs();
      const commit = await writer.commit(base, pages, timeoutMs);
      commit.committed.then(() => counts.write(startMs), () => {});
      return commit;
    },
  });
}
