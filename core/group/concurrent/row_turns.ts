import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { CancelSignal, Clock } from "../../base/ports.ts";

/** A transaction takes no further turns after this many, which bounds its memory at about 200 KiB. */
const KEYS_MAX = 2_000;
/** A commit needs to be remembered only as long as older snapshots are open. A forgotten one can cause a conflict. */
const COMMITTED_MAX = 20_000;

/** The turns of all transactions on a leader. Its keys start with the name of their database. */
export class TurnTable {
  readonly holders: Map<string, RowTurns> = new Map();
  /** The index at which each key's latest holder committed. */
  readonly committed: RecentMap<string, LogIndex> = new RecentMap(COMMITTED_MAX);

  constructor(readonly clock: Clock) {}
}

/**
 * One transaction's turns for the rows that it writes or locks (see `RowKeys`). Turns only avoid conflicts, so they
 * give way where a real lock would deadlock or time out.
 */
export class RowTurns {
  readonly #table: TurnTable;
  readonly #database: string;
  #held: string[] = [];
  /** The transactions that wait for this one, in their order of arrival. */
  readonly #waiters = new Set<RowTurns>();
  #wait: { readonly holder: RowTurns; readonly end: () => void } | undefined;
  #isClosed = false;

  constructor(table: TurnTable, database: string) {
    this.#table = table;
    this.#database = database;
  }

  #qualified(keys: readonly string[]): string[] {
    return keys.map((key) => `${this.#database} ${key}`);
  }

  /** Whether another transaction has the turn for one of the keys. */
  areTaken(keys: readonly string[]): boolean {
    return this.#qualified(keys).some((key) => (this.#table.holders.get(key) ?? this) !== this);
  }

  /** Whether a transaction with one of the keys has committed after the index. */
  haveChanged(keys: readonly string[], index: LogIndex): boolean {
    return this.#qualified(keys).some((key) => (this.#table.committed.get(key) ?? 0) > index);
  }

  /** Takes all keys together, so that single statements cannot deadlock. Returns a promise only if it must wait. */
  take(keys: readonly string[], untilMs: Milliseconds, signal?: CancelSignal): MaybePromise<void> {
    if (this.#isClosed || signal?.aborted === true) return;
    const { holders, clock } = this.#table;
    const wanted = this.#qualified(keys);
    const holder = wanted.map((key) => holders.get(key)).find((each) =>
      each !== undefined && !each.#reaches(this)
    );
    if (holder !== undefined && clock.nowMs() < untilMs) {
      return this.#waitFor(holder, untilMs, signal).then(() => this.take(keys, untilMs, signal));
    }
    for (const key of wanted) {
      if (holders.has(key) || this.#held.length >= KEYS_MAX) continue;
      holders.set(key, this);
      this.#held.push(key);
    }
  }

  /** Whether this is `other`, or waits for it directly or indirectly. */
  #reaches(other: RowTurns): boolean {
    let last = this.#wait?.holder;
    while (last !== undefined && last !== other) last = last.#wait?.holder;
    return this === other || last !== undefined;
  }

  #waitFor(holder: RowTurns, untilMs: Milliseconds, signal: CancelSignal | undefined): Promise<void> {
    const { clock } = this.#table;
    const { promise, resolve } = Promise.withResolvers<void>();
    const leftMs = untilMs - clock.nowMs();
    const end = (): void => {
      cancel();
      signal?.removeEventListener("abort", end);
      holder.#waiters.delete(this);
      this.#wait = undefined;
      resolve();
    };
    // A holder that takes too long loses all of its turns, so that it delays others only once.
    const cancel = leftMs < LIMITS.rowTurnMsMax
      ? clock.after(leftMs, end)
      : clock.after(LIMITS.rowTurnMsMax, () => holder.#release());
    signal?.addEventListener("abort", end);
    holder.#waiters.add(this);
    this.#wait = { holder, end };
    return promise;
  }

  #release(): void {
    for (const key of this.#held) this.#table.holders.delete(key);
    this.#held = [];
    for (const waiter of this.#waiters) waiter.#wait!.end();
  }

  /** Must be called before `close`, once the commit is visible to new views. */
  noteCommit(index: LogIndex): void {
    for (const key of this.#held) this.#table.committed.set(key, index);
  }

  close(): void {
    this.#isClosed = true;
    this.#wait?.end();
    this.#release();
  }
}
