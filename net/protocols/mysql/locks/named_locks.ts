import { ERROR_CODES, NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import type { CancelSignal, Clock, Random } from "../../../../core/base/ports.ts";
import type { NodeService } from "../../../../core/service/node_service.ts";
import { TRANSIENT_TABLES } from "../../../../core/base/tables/transient_tables.ts";
import { MysqlFailure } from "../failure.ts";
import { ENTRY_MS, LockQueues, type QueueEntry } from "./lock_queues.ts";

interface Claim extends QueueEntry {
  /** When the last successful write of the entry began. */
  storedMs: Milliseconds | undefined;
  readonly createdMs: Milliseconds;
  /** Ends the wait. An error fails GET_LOCK. */
  wake(error?: unknown): void;
}

export interface NamedLocksDeps {
  readonly node: NodeService;
  readonly clock: Clock;
  readonly random: Random;
  /** Defaults to the table for GET_LOCK. Each instance on a node needs its own. */
  readonly table?: string;
  /** Whether a request fails immediately if the disk is full, instead of waiting for space. */
  readonly failsIfFull?: boolean;
  /** Must close the connection, which has no other way to learn that it lost a lock. */
  onLost(connectionId: number): void;
}

/** The maximum number of locks for a connection and for a node. Every write lists all of a node's locks. */
const [LOCKS_MAX, NODE_LOCKS_MAX] = [1_000, 10_000];
const RENEW_MS = 3_000;
/** A node gives up its locks long before others can take them. The margin covers writes in flight and clock skew. */
const VALID_MS = ENTRY_MS / 2;
/** The pause between checks of the queues doubles from the first value to the second. */
const [POLL_MS_MIN, POLL_MS_MAX] = [5, 200];
const WATCH_MS = 500;
const FOREVER_MS = 2 ** 31 - 1;
const PROCESS_ID_BYTES = 8;
const DEADLOCK = "Deadlock found when trying to get user-level lock; release the other locks and try again";

/**
 * Implements GET_LOCK and related functions for one node. A single loop stores the claims of all its connections in the
 * cluster's `LockQueues`, renews them, and grants those that have become first in their queues.
 */
export class NamedLocks {
  readonly #deps: NamedLocksDeps;
  readonly #queues: LockQueues;
  /** The claims by connection ID and lock name. */
  readonly #claims = new Map<number, Map<string, Claim>>();
  #lastTicket = 0;
  /** Resolves when the loop has tried to store the latest change. Undefined if it has already started to. */
  #change: PromiseWithResolvers<void> | undefined;
  /** Resolves when the loop's current step ends. */
  #step: Promise<void> | undefined;
  #isRunning = false;
  #isStopped = false;
  #endPause: (() => void) | undefined;

  constructor(deps: NamedLocksDeps) {
    this.#deps = deps;
    const { node, random, table = TRANSIENT_TABLES.namedLocks } = deps;
    this.#queues = new LockQueues(node, random.bytes(PROCESS_ID_BYTES).toHex(), table);
  }

  /**
   * @param seconds the timeout, or a negative number to wait indefinitely
   * @returns 1 if the lock was acquired, or 0 on timeout
   */
  async take(name: string, connectionId: number, seconds: number, signal: CancelSignal): Promise<number> {
    const own = this.#claims.get(connectionId) ?? new Map<string, Claim>();
    const held = own.get(name);
    if (held !== undefined) {
      held.count += 1;
      return 1;
    }
    if (own.size >= LOCKS_MAX || this.#all.length >= NODE_LOCKS_MAX) {
      const limits = `${LOCKS_MAX} named locks, and a node ${NODE_LOCKS_MAX}`;
      throw new MysqlFailure(1206, "HY000", `A connection can hold at most ${limits}; release some first`);
    }
    // A client that polls for a lock causes no writes.
    if (seconds === 0 && await this.ownerOf(name) !== null) return 0;
    const { clock } = this.#deps;
    const { promise: woken, resolve: wake } = Promise.withResolvers<unknown>();
    const createdMs = clock.nowMs();
    const claim: Claim = {
      ticket: ++this.#lastTicket,
      name,
      connectionId,
      count: 0,
      storedMs: undefined,
      createdMs,
      wake,
    };
    this.#claims.set(connectionId, own.set(name, claim));
    const interrupt = (): void => wake(new MysqlFailure(1317, "70100", "Query execution was interrupted"));
    signal.addEventListener("abort", interrupt);
    if (signal.aborted) interrupt();
    // The timeout applies only once the claim is in the queue, so that a free lock is always acquired.
    const expire = (): void => {
      if (claim.storedMs !== undefined) wake(undefined);
      else stopTimer = clock.after(POLL_MS_MIN, expire);
    };
    let stopTimer = clock.after(seconds < 0 ? FOREVER_MS : Math.min(seconds * 1_000, FOREVER_MS), expire);
    this.#changed();
    const error = await woken;
    stopTimer();
    signal.removeEventListener("abort", interrupt);
    if (error === undefined && claim.count > 0) return 1;
    this.#remove(claim);
    if (error !== undefined) throw error;
    await this.#stored();
    return 0;
  }

  /** @returns 1 on success, 0 if another connection holds the lock, or null if the lock is not held */
  async release(name: string, connectionId: number): Promise<number | null> {
    const claim = this.#claims.get(connectionId)?.get(name);
    if (claim === undefined) return await this.ownerOf(name) === null ? null : 0;
    claim.count -= 1;
    if (claim.count === 0) this.#remove(claim);
    await this.#stored();
    return 1;
  }

  /** @returns the number of locks released, counting repeated acquisitions */
  async releaseAll(connectionId: number): Promise<number> {
    const own = [...this.#claims.get(connectionId)?.values() ?? []];
    for (const claim of own) this.#remove(claim);
    if (own.length > 0) await this.#stored();
    return own.reduce((sum, { count }) => sum + count, 0);
  }

  holdsAny(connectionId: number): boolean {
    return this.#claims.has(connectionId);
  }

  /** Returns the ID of the connection that holds the lock. */
  async ownerOf(name: string): Promise<number | null> {
    await this.#stored();
    return await this.#queues.ownerOf(name);
  }

  /** See `LockQueues.namesWith`. */
  async namesWith(prefix: string): Promise<readonly string[]> {
    await this.#stored();
    return await this.#queues.namesWith(prefix);
  }

  /** Whether the connection may still rely on its locks. After the process was suspended, a command can precede the loop. */
  areValid(connectionId: number): boolean {
    const own = this.#claims.get(connectionId);
    return own === undefined || own.values().every((claim) => !this.#isOverdue(claim));
  }

  /** Waits for one attempt to store the last releases. Call this after all connections have closed. */
  async stop(): Promise<void> {
    await this.#stored();
    this.#isStopped = true;
    this.#endPause?.();
  }

  get #all(): readonly Claim[] {
    return [...this.#claims.values()].flatMap((own) => [...own.values()]);
  }

  #isOverdue({ storedMs, createdMs }: Claim): boolean {
    return this.#deps.clock.nowMs() > (storedMs ?? createdMs) + VALID_MS;
  }

  #remove({ connectionId, name }: Claim): void {
    const own = this.#claims.get(connectionId);
    if (own?.delete(name) !== true) return;
    if (own.size === 0) this.#claims.delete(connectionId);
    this.#changed();
  }

  #stored(): Promise<void> | undefined {
    return this.#change?.promise ?? this.#step;
  }

  #changed(): void {
    if (this.#isStopped) return;
    this.#change ??= Promise.withResolvers();
    this.#endPause?.();
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const { clock } = this.#deps;
    this.#isRunning = true;
    let [renewMs, pauseMs] = [0, POLL_MS_MIN];
    /** A failed write is retried until this time, when the entries that it would remove have expired. */
    let retryUntilMs = 0;
    while (
      !this.#isStopped &&
      (this.#claims.size > 0 || this.#change !== undefined || clock.nowMs() < retryUntilMs)
    ) {
      const [change, startMs] = [this.#change, clock.nowMs()];
      this.#change = undefined;
      if (change !== undefined) [renewMs, pauseMs, retryUntilMs] = [0, POLL_MS_MIN, startMs + ENTRY_MS];
      const writes = startMs >= renewMs;
      this.#step = change?.promise;
      if (await this.#update(writes) && writes) [renewMs, retryUntilMs] = [startMs + RENEW_MS, 0];
      this.#step = undefined;
      change?.resolve();
      const isWaiting = clock.nowMs() >= renewMs || this.#all.some(({ count }) => count === 0);
      if (this.#change === undefined && (isWaiting || this.#claims.size > 0)) {
        await this.#pause(isWaiting ? pauseMs : renewMs - clock.nowMs());
      }
      pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX);
    }
    this.#isRunning = false;
  }

  async #pause(timeMs: Milliseconds): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#endPause = resolve;
    const stopTimer = this.#deps.clock.after(timeMs, resolve);
    await promise;
    stopTimer();
  }

  /** Stores the claims if `writes` is set, and reads their places. Returns whether that succeeded. */
  async #update(writes: boolean): Promise<boolean> {
    const [claims, startMs] = [this.#all, this.#deps.clock.nowMs()];
    const stopWatching = this.#watchHolders();
    try {
      if (writes) await this.#queues.store(claims, this.#lastTicket);
      const first = claims.length === 0 ? undefined : await this.#queues.firstTickets();
      await this.#breakDeadlocks(
        claims.filter(({ ticket, storedMs }) => storedMs === undefined && !first!.has(ticket)),
      );
      for (const claim of claims.filter((claim) => this.#has(claim))) {
        const isFirst = first!.has(claim.ticket);
        // If an overdue entry expired, another connection may have held the lock in between.
        if (claim.count > 0 && (!isFirst || this.#isOverdue(claim))) this.#lose(claim);
        if (writes) claim.storedMs = startMs;
        if (claim.count > 0 || !isFirst || this.#isOverdue(claim)) continue;
        claim.count = 1;
        claim.wake();
      }
      return true;
    } catch (error) {
      const isTemporary = error instanceof NodeError && ERROR_CODES[error.code].retry !== "never" &&
        !(error.code === "disk_full" && this.#deps.failsIfFull === true);
      for (const claim of claims.filter((claim) => this.#has(claim))) {
        if (claim.count === 0 && (!isTemporary || this.#isOverdue(claim))) claim.wake(error);
        else if (this.#isOverdue(claim)) this.#lose(claim);
      }
      return false;
    } finally {
      stopWatching();
    }
  }

  /** Only a new request can close a cycle, and only if its connection holds another lock. */
  async #breakDeadlocks(newWaiters: readonly Claim[]): Promise<void> {
    const suspects = newWaiters.filter(({ connectionId }) => (this.#claims.get(connectionId)?.size ?? 0) > 1);
    if (suspects.length === 0) return;
    const tickets = await this.#queues.deadlockedTickets();
    for (const { ticket, wake } of suspects) {
      if (tickets.has(ticket)) wake(new MysqlFailure(3058, "HY000", DEADLOCK));
    }
  }

  /** A request can hang for longer than a lock is valid. Returns a function that ends the watch. */
  #watchHolders(): () => void {
    const check = (): void => {
      for (const claim of this.#all) if (claim.count > 0 && this.#isOverdue(claim)) this.#lose(claim);
      stopTimer = this.#deps.clock.after(WATCH_MS, check);
    };
    let stopTimer = this.#deps.clock.after(WATCH_MS, check);
    return () => stopTimer();
  }

  #has(claim: Claim): boolean {
    return this.#claims.get(claim.connectionId)?.get(claim.name) === claim;
  }

  #lose(claim: Claim): void {
    this.#deps.onLost(claim.connectionId);
    this.#remove(claim);
  }
}
