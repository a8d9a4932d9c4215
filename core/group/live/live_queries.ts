import {
  bufferLimits,
  type ByteBudget,
  byteBudget,
  orRaiseMemory,
} from "../../base/resources/buffer_limits.ts";
import { fromErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { MemoryShares } from "../../base/resources/memory_budget.ts";
import { toBytes } from "../../codec/frames.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { Quarantine } from "../../executor/scheduling/quarantine.ts";
import type { LiveListener, LiveRequest } from "../../service/live.ts";
import { statementSize } from "../../sql/statement_size.ts";
import { SharedBudget } from "../../base/resources/shared_budget.ts";
import type { ReadPath } from "../reads/read_path.ts";
import { CpuShare } from "./cpu_share.ts";
import { LiveMemory } from "./dependencies.ts";
import { LiveDatabase, type LiveDatabaseDeps, type LiveTotals } from "./live_database.ts";
import { entryBytes, LiveEntry, type Subscriber } from "./live_entry.ts";

interface LiveQueriesDeps extends Omit<LiveDatabaseDeps, "share" | "liveMemory" | "totals" | "reads"> {
  readonly reads: ReadPath;
  readonly quarantine: Pick<Quarantine, "has" | "isEmpty">;
  readonly readerCount: number;
  readonly memory?: MemoryShares | undefined;
  /** Throws if this node cannot serve subscriptions. */
  readonly requireServing: () => void;
}

/** An entry without subscribers, which is kept so that a reconnecting client causes no run. */
interface Unused {
  readonly database: string;
  readonly key: string;
  readonly sinceMs: Milliseconds;
}

const UNUSED_MS_MAX = 5_000;
/** The memory that one tick frees. Removing an entry from the index takes time in proportion to its size. */
const FREED_BYTES_MAX = 1024 * 1024;

/** Implements `Live.live`: admits subscriptions, enforces their limits, and shares entries among them. */
export class LiveQueries {
  readonly #deps: LiveQueriesDeps & LiveDatabaseDeps;
  readonly #databases = new Map<string, LiveDatabase>();
  /** Oldest first. */
  readonly #unused = new Map<LiveEntry, Unused>();
  /** The number of subscriptions per database and per client. */
  readonly #counts = { database: new Map<string, number>(), client: new Map<string, number>() };
  /** The size of each client's SQL, parameters and claims. */
  readonly #clientBytes = new Map<string, number>();
  readonly budget: ByteBudget;
  /** The part of `budget` that cannot be freed: the entries that have subscribers. */
  readonly #inUse: SharedBudget;
  readonly totals: LiveTotals = { runs: 0, updates: 0, cpuMs: 0 };
  subscriptionCount = 0;
  entryCount = 0;

  constructor(deps: LiveQueriesDeps) {
    const share = new CpuShare(deps.readerCount * LIMITS.liveCpuPercentMax / 100);
    this.budget = byteBudget(bufferLimits(deps.memory), "liveQueriesBytesMax");
    this.#inUse = new SharedBudget(this.budget);
    this.#deps = { ...deps, share, liveMemory: new LiveMemory(this.budget), totals: this.totals };
  }

  subscribe(request: LiveRequest, listener: LiveListener): () => void {
    let isEnded = false;
    /** Releases whatever the subscription holds so far. */
    const releases: (() => void)[] = [];
    const stop = (): void => {
      isEnded = true;
      for (const release of releases.splice(0)) release();
    };
    const send: LiveListener = (update) => {
      if (isEnded) return;
      if (update instanceof NodeError) stop();
      listener(update);
    };
    const start = async (): Promise<void> => {
      releases.push(this.#admit(request));
      await this.#reach(request);
      if (isEnded) return;
      const minIndex = Math.min(request.minIndex ?? Infinity, this.#deps.store.publishedIndex);
      this.#join(request, { minIndex, hash: request.hash, send }, releases);
    };
    start().catch((error) => send(fromErrorRecord(toErrorRecord(error))));
    return stop;
  }

  /** Removes old unused entries, and ends all subscriptions if this node may be missing writes. */
  tick(): void {
    if (this.#databases.size === 0) return;
    const { clock, reads } = this.#deps;
    this.#removeUnused(clock.nowMs() - UNUSED_MS_MAX, this.budget.bytes - FREED_BYTES_MAX);
    if (reads.age.ms <= LIMITS.liveStaleMsMax) return;
    const message = "Cannot keep the query up to date: this node has not caught up with a leader for " +
      `${LIMITS.liveStaleMsMax} ms; subscribe again on another node`;
    const error = new NodeError("too_stale", message);
    for (const name of this.#databases.keys()) this.#endAll(name, error);
  }

  /**
   * Counts a subscription toward the limits.
   * @returns a function that removes it from the counts
   */
  #admit(request: LiveRequest): () => void {
    const { level, database, clientId } = request;
    const bytes = statementSize(request);
    if (level === "as_of") {
      const message = "Cannot subscribe with as_of: the past never changes; send an ordinary query instead";
      throw new NodeError("bad_request", message, { field: "as_of" });
    }
    this.#deps.requireServing();
    const counts = this.#counts;
    requireBelow(this.subscriptionCount, "live_subscriptions", LIMITS.liveSubscriptionsMax, "in total");
    const [perDatabase, perClient] = [
      LIMITS.liveSubscriptionsPerDatabaseMax,
      LIMITS.liveSubscriptionsPerClientMax,
    ];
    requireBelow(
      counts.database.get(database),
      "live_subscriptions_per_database",
      perDatabase,
      `to ${database}`,
    );
    if (clientId !== undefined) {
      requireBelow(
        counts.client.get(clientId),
        "live_subscriptions_per_client",
        perClient,
        "for this client",
      );
      requireClientBytes((this.#clientBytes.get(clientId) ?? 0) + bytes, this.budget);
    }
    const count = (change: number): void => {
      this.subscriptionCount += change;
      add(counts.database, database, change);
      if (clientId === undefined) return;
      add(counts.client, clientId, change);
      add(this.#clientBytes, clientId, change * bytes);
    };
    count(1);
    return () => count(-1);
  }

  async #reach({ database, level, index, maxAgeMs, timeoutMs, isResumed }: LiveRequest): Promise<void> {
    const { reads, clock } = this.#deps;
    const deadlineMs = clock.nowMs() + timeoutMs;
    // The leader's index includes everything that the client has seen, unless a restore discarded it.
    const isAhead = isResumed === true && (index ?? 0) > this.#deps.store.publishedIndex;
    await reads.reach(isAhead ? "linearizable" : level, index, maxAgeMs, deadlineMs);
    await reads.age.limit(LIMITS.liveStaleMsMax, deadlineMs);
    await reads.copied(database, deadlineMs);
    this.#deps.requireServing();
  }

  #join(request: LiveRequest, subscriber: Subscriber, releases: (() => void)[]): void {
    const { database: name, sql, parameters, caller, format, rowShape, timeoutMs } = request;
    const query = { sql, parameters, caller, format, rowShape, timeoutMs };
    const bytes = toBytes(query);
    const key = hexDigestOf(bytes);
    const size = entryBytes(bytes.length);
    if (this.#databases.get(name)?.entries.has(key) !== true) this.#requireSpace(name, size);
    const database = this.#databases.get(name) ?? this.#open(name);
    let entry = database.entries.get(key);
    if (entry === undefined) {
      database.entries.set(key, entry = new LiveEntry(query, bytes.length, this.budget));
      this.entryCount++;
      const { quarantine } = this.#deps;
      if (!quarantine.isEmpty && quarantine.has({ database: name, statements: [query] })) entry.lane = "long";
    }
    this.#unused.delete(entry);
    if (entry.useCount++ === 0) this.#inUse.add(name, size);
    releases.push(() => {
      if (--entry.useCount === 0) this.#inUse.add(name, -size);
      entry.subscribers.delete(subscriber);
      entry.newSubscribers.delete(subscriber);
      if (entry.subscribers.size > 0) return;
      this.#unused.set(entry, { database: name, key, sinceMs: this.#deps.clock.nowMs() });
    });
    database.join(entry, subscriber);
  }

  #open(name: string): LiveDatabase {
    const database = new LiveDatabase(name, this.#deps, (error) => this.#endAll(name, error));
    this.#databases.set(name, database);
    return database;
  }

  #requireSpace(name: string, bytes: number): void {
    const { budget } = this;
    this.#removeUnused(Infinity, budget.bytesMax - bytes);
    if (this.#inUse.allows(name, bytes) && this.#deps.liveMemory.makeSpace(bytes)) return;
    throw new NodeError(
      "queue_full",
      `Cannot subscribe: live queries on this node have reached their limit of ${budget.bytesMax} bytes, ` +
        `or the share of ${name}; ` +
        `close other subscriptions, use another node${orRaiseMemory(budget)}`,
      { limit: { name: "live_queries_bytes", value: budget.bytesMax } },
    );
  }

  #endAll(name: string, error: NodeError): void {
    for (const [key, entry] of this.#databases.get(name)?.entries ?? []) {
      entry.fail(error);
      this.#remove(entry, name, key);
    }
  }

  #removeUnused(untilMs: Milliseconds, targetBytes: number): void {
    for (const [entry, { database, key, sinceMs }] of this.#unused) {
      if (sinceMs > untilMs || this.budget.bytes <= targetBytes) return;
      this.#remove(entry, database, key);
    }
  }

  #remove(entry: LiveEntry, name: string, key: string): void {
    const database = this.#databases.get(name)!;
    this.#unused.delete(entry);
    this.entryCount--;
    database.remove(key, entry);
    if (database.entries.size > 0) return;
    database.close();
    this.#databases.delete(name);
  }
}

function requireBelow(count: number | undefined, name: string, value: number, scope: string): void {
  if ((count ?? 0) < value) return;
  const message =
    `Cannot subscribe: this node already has ${value} subscriptions ${scope}; close some, or use another node`;
  throw new NodeError("queue_full", message, { limit: { name, value } });
}

function requireClientBytes(bytes: number, budget: ByteBudget): void {
  const value = Math.floor(budget.bytesMax * LIMITS.liveClientMemoryPercentMax / 100);
  if (bytes <= value) return;
  const message =
    `Cannot subscribe: this client's live queries would take ${bytes} bytes, but the limit is ` +
    `${value}; close other subscriptions or send smaller parameters${orRaiseMemory(budget)}`;
  throw new NodeError("queue_full", message, { limit: { name: "live_queries_bytes_per_client", value } });
}

function add(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
