import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { Log } from "../../log/log.ts";
import type { Database } from "../../pages/database.ts";
import { SettingsReader, type SettingsReaderDeps } from "../settings_reader.ts";
import { type Hold, type HoldRow, SELECT_HOLDS, toHold } from "./hold_table.ts";

interface HistoryHoldsDeps extends SettingsReaderDeps {
  readonly clusterId: string;
  readonly log: Log;
  /** Maximum size of the Raft log on disk. */
  readonly logBytesMax: number;
}

/** How far a consumer is behind, on this node. */
interface Lag {
  /** The amount of Raft log written since the oldest unacknowledged change. */
  readonly lagBytes: number;
  /** The age of the oldest unacknowledged change that this node still has. */
  readonly lagMs: Milliseconds;
  /** Whether this node no longer has the state at the consumer's position. */
  readonly isExpired: boolean;
}

/**
 * Holds keep at most this fraction of the log's size limit. It is below the fraction at which compaction is
 * forced, so a stalled consumer never expires views or forces a lagging node to fetch a snapshot.
 */
const HELD_SHARE = 1 / 2;
/** The interval at which the window of recent history advances and consumers are checked. */
const STEP_MS = 5_000;
/** After reading the table, the next read waits 1 ms for this many rows. This limits the CPU cost of many consumers. */
const ROWS_PER_MS = 10;
const ROWS_WITHOUT_PAUSE = 100;
/** Stands for the start of the window of recent history. */
const RECENT = -1;
/** Maximum number of local holds per database, because every read of the database visits them. */
const LOCAL_HOLDS_MAX = 64;

/**
 * Applies the replicated history holds on this node. A hold stops a database's checkpoints at an earlier index,
 * so that the Raft log keeps the later changes and both states stay readable.
 */
export class HistoryHolds {
  readonly #deps: HistoryHoldsDeps;
  readonly #reader: SettingsReader<HoldRow>;
  #holds: ReadonlyMap<string, readonly Hold[]> = new Map();
  /** The holds that apply only on this node, by database. Each maps an index, or `RECENT`, to the time it ends. */
  readonly #local = new Map<string, Map<LogIndex, Milliseconds>>();
  /**
   * The index from which all databases keep their history while the table has unread changes, which may add a
   * hold. Otherwise Infinity.
   */
  #unreadFrom: LogIndex = 0;
  #wasRead = false;
  /** The published index at each of the last steps, oldest first. A node that just started keeps all it has. */
  readonly #window: LogIndex[] = new Array(LIMITS.feedWindowMs / STEP_MS + 1).fill(0);
  #nextStepMs = 0;
  /** The oldest index that a hold may keep. */
  #limit: LogIndex = 0;
  /** The expired consumers that were already reported in the server log. */
  #reported: ReadonlySet<string> = new Set();

  constructor(deps: HistoryHoldsDeps) {
    this.#deps = deps;
    this.#reader = new SettingsReader(deps, {
      sql: SELECT_HOLDS,
      onUnreadable: (facts) => deps.events.event("history_holds_unreadable", facts),
      use: (rows: readonly HoldRow[]) => {
        this.#holds = Map.groupBy(rows.map((row) => toHold(row, deps.clusterId)), ({ database }) => database);
        if (rows.length <= ROWS_WITHOUT_PAUSE) return;
        return sleep(deps.clock, rows.length / ROWS_PER_MS);
      },
    });
    deps.store.holdHistory((name) => this.#heldFrom(name));
  }

  /** Call as soon as entries are published, before anything can discard history. See also `SettingsReader`. */
  refresh(): void {
    this.#reader.refresh();
    this.#unreadFrom = this.#reader.isOutdated ? this.#reader.index : Infinity;
    this.#wasRead ||= this.#unreadFrom > 0;
  }

  /** Call on every tick. */
  tick(): void {
    const { clock, log, logBytesMax, store } = this.#deps;
    if (this.#holds.size > 0 || this.#local.size > 0 || this.#unreadFrom < Infinity) {
      const { list } = log.segments();
      const startMin = store.spans.startOfLast(logBytesMax * HELD_SHARE, log.endPosition);
      const oldest = list.find(({ startPosition }) => startPosition >= startMin) ?? list.at(-1);
      this.#limit = (oldest?.firstIndex ?? 1) - 1;
    }
    const nowMs = clock.nowMs();
    if (nowMs < this.#nextStepMs) return;
    this.#nextStepMs = nowMs + STEP_MS;
    this.#window.shift();
    this.#window.push(store.publishedIndex);
    for (const [name, local] of this.#local) {
      for (const [index, untilMs] of local) if (untilMs <= nowMs) local.delete(index);
      if (local.size === 0) this.#local.delete(name);
    }
    this.#reportExpired();
  }

  /**
   * Lets the final checkpoint proceed with the holds that were last read, because no query can run anymore. If
   * the table was never read, all history is kept.
   */
  stop(): void {
    if (this.#wasRead || this.#reader.index > 0) this.#unreadFrom = Infinity;
  }

  /**
   * Keeps a database's history on this node for the length of the window, without waiting for replication.
   * @param index the oldest index to keep; defaults to the start of the window of recent history
   * @returns whether the hold was added or extended, which happens at most once per step
   */
  pin(name: string, index: LogIndex = RECENT): boolean {
    const local = this.#local.get(name) ?? new Map<LogIndex, Milliseconds>();
    const untilMs = this.#deps.clock.nowMs() + LIMITS.feedWindowMs;
    const heldUntilMs = local.get(index);
    if (heldUntilMs === undefined ? local.size >= LOCAL_HOLDS_MAX : heldUntilMs >= untilMs) return false;
    this.#local.set(name, local.set(index, untilMs + STEP_MS));
    return true;
  }

  /** Returns the wall-clock time until which all nodes keep the database's recent history, or 0. */
  leasedUntilMs(name: string): Milliseconds {
    return this.#holds.get(name)?.find(({ position }) => position === undefined)?.expiresMs ?? 0;
  }

  /**
   * The names that have consumers but no database. Consumers from another cluster do not count, because their
   * database may not have been restored yet.
   */
  get orphans(): string[] {
    const { store } = this.#deps;
    return [...this.#holds.keys()].filter((name) =>
      store.find(name) === undefined && this.#consumersOf(name).some(({ isRestored }) => !isRestored)
    );
  }

  /** Returns true if the database has consumers, or if the table has unread changes. */
  mayHaveConsumers(name: string): boolean {
    return this.#consumersOf(name).length > 0 || this.#reader.isOutdated;
  }

  #consumersOf(name: string): Hold[] {
    return this.#holds.get(name)?.filter(({ expiresMs }) => expiresMs === Infinity) ?? [];
  }

  /**
   * Describes the readers that have not read a change up to `index`, and so keep earlier states.
   * @param only the name of one database; by default, the readers of all databases count
   */
  holdersBefore(index: LogIndex, only?: string): string[] {
    const { clock, store } = this.#deps;
    const holds = only === undefined ? [...this.#holds.values()].flat() : this.#holds.get(only) ?? [];
    return holds
      .filter(({ database, position, expiresMs }) =>
        position !== undefined && expiresMs > clock.wallMs() &&
        (store.find(database)?.feed.nextChange(position)?.index ?? Infinity) <= index
      )
      .map(({ database, name, expiresMs }) =>
        `${expiresMs === Infinity ? `consumer ${name}` : "an embedded replica"} of ${database}`
      );
  }

  /** Returns the lag of every consumer. */
  lags(): (Hold & Lag)[] {
    const consumers = [...this.#holds.values()].flat().filter(({ expiresMs }) => expiresMs === Infinity);
    return consumers.map((hold) => ({ ...hold, ...this.lagOf(hold) }));
  }

  lagOf({ database: name, position = Infinity }: Hold): Lag {
    const { clock, log, store } = this.#deps;
    const database = store.find(name);
    const next = database?.feed.nextChange(position);
    const writtenMs = next && (store.times.notAfter(next.index) ?? store.times.notBefore(next.index));
    return {
      lagBytes: next === undefined ? 0 : log.endPosition - next.position,
      lagMs: writtenMs === undefined ? 0 : Math.max(0, Math.round(clock.wallMs() - writtenMs)),
      isExpired: database !== undefined && isExpired(database, position),
    };
  }

  #heldFrom(name: string): LogIndex {
    if (this.#unreadFrom < Infinity && !this.#reader.isOutdated) this.#unreadFrom = Infinity;
    if (this.#unreadFrom === Infinity && !this.#local.has(name) && !this.#holds.has(name)) return Infinity;
    const recent = this.#window[0] as LogIndex;
    let index = this.#unreadFrom;
    for (const pinned of this.#local.get(name)?.keys() ?? []) {
      index = Math.min(index, pinned === RECENT ? recent : pinned);
    }
    for (const { position = recent, expiresMs } of this.#holds.get(name) ?? []) {
      if (expiresMs > this.#deps.clock.wallMs()) index = Math.min(index, position);
    }
    // A consumer past the limit still holds as much as it may. After its reset, it can then take its time to
    // read the tables again.
    return Math.max(index, this.#limit);
  }

  #reportExpired(): void {
    const { events, logBytesMax, store } = this.#deps;
    const expired = new Set<string>();
    for (const [name, holds] of this.#holds) {
      const database = store.find(name);
      for (const { name: consumer, position = Infinity, expiresMs } of holds) {
        if (database === undefined || expiresMs < Infinity || !isExpired(database, position)) continue;
        const key = `${name}/${consumer}`;
        expired.add(key);
        if (this.#reported.has(key)) continue;
        const facts = { position, historyFrom: database.historyFrom, limit: logBytesMax * HELD_SHARE };
        events.event("consumer_expired", { database: name, consumer, ...facts });
      }
    }
    this.#reported = expired;
  }
}

/** A position from before a restore or rollback is not expired. It needs no history, because it causes a reset. */
function isExpired(database: Database, position: LogIndex): boolean {
  return position >= database.namedAt() && position < database.historyFrom;
}
