import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { CancelSignal, Clock } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";
import type { TransactionOptions, TransactionRunOptions } from "../../service/sql.ts";
import type { ReadPath } from "../reads/read_path.ts";
import { viewExpired } from "./deferred_errors.ts";
import type { Reservation } from "./reservation.ts";
import type { WritePath } from "./write_path.ts";

export interface SnapshotDeps {
  readonly reads: ReadPath;
  readonly writes: WritePath;
  readonly clock: Clock;
}

/** A reservation waits in a moving queue for at most this many times as long as it may block other writers. */
const RESERVATION_WAIT_FACTOR = 10;

/** The database state that a transaction reads. */
export interface PointInTime {
  readonly database: Database;
  readonly index: LogIndex;
  /**
   * The value that the transaction's queries see as the current time. Because the value is fixed, rerunning a
   * query on the same rows gives the same results.
   */
  readonly wallMs: Milliseconds;
}

type SnapshotOptions = Pick<TransactionOptions, "access" | "activityId" | "tokenId" | "mayBeMissing">;

/** The view that a deferred transaction reads, and the reservation that may keep it current. */
export class TransactionSnapshot {
  readonly #name: string;
  readonly #options: SnapshotOptions;
  readonly #deps: SnapshotDeps;
  #pointInTime: PointInTime | undefined;
  /** The view of the state at `#pointInTime`. It stays open as long as it is needed. */
  #view: View | undefined;
  #isWanted = true;
  #cancelLimit = (): void => {};
  #releasePresent: (() => void) | undefined;
  reservation: Reservation | undefined;
  /** The index of the first view, which is older than every time that the transaction has stored. */
  firstIndex: LogIndex | undefined;
  /** See `Transaction.shownIndex`. */
  shownIndex: LogIndex | undefined;

  constructor(name: string, options: SnapshotOptions, deps: SnapshotDeps) {
    this.#name = name;
    this.#options = options;
    this.#deps = deps;
  }

  /** Undefined before `open`. It remains after the view has closed. */
  get pointInTime(): PointInTime | undefined {
    return this.#pointInTime;
  }

  get view(): View | undefined {
    return this.#view;
  }

  /** False after `giveUp`. */
  get isWanted(): boolean {
    return this.#isWanted;
  }

  /** Whether the view is open and retained, or may still be opened. */
  get isUsable(): boolean {
    try {
      this.#view?.requireRetained();
      return this.#isWanted;
    } catch {
      return false;
    }
  }

  requireView(): View {
    if (this.#view === undefined) throw viewExpired();
    this.#view.requireRetained();
    return this.#view;
  }

  /** Waits until a view would be linearizable. With `reserveMs`, it first reserves the write lock. */
  async prepare(deadlineMs: Milliseconds, { reserveMs, signal }: TransactionRunOptions): Promise<void> {
    const { reads } = this.#deps;
    await reads.reach("linearizable", undefined, undefined, deadlineMs);
    if (reserveMs !== undefined && this.#options.access !== "read") {
      await this.#reserve(reserveMs, deadlineMs, signal);
    }
    await reads.copied(this.#name, deadlineMs);
  }

  /** Tries to reserve the write lock, and waits until the previous holder's changes are visible to views. */
  async #reserve(
    reserveMs: Milliseconds,
    deadlineMs: Milliseconds,
    signal: CancelSignal | undefined,
  ): Promise<void> {
    if (!this.#isWanted || signal?.aborted === true) return;
    const { writes, clock } = this.#deps;
    const { activityId, tokenId } = this.#options;
    const holdMs = Math.min(reserveMs, LIMITS.reservationMsMax);
    const nowMs = clock.nowMs();
    // Leave at least half of the time for the query.
    const untilMs = nowMs + Math.min(holdMs * RESERVATION_WAIT_FACTOR, (deadlineMs - nowMs) / 2);
    this.reservation?.release();
    const options = { holdMs, deadlineMs: untilMs, activityId, tokenId };
    const reservation = this.reservation = writes.reserve(this.#name, options);
    if (reservation === undefined) return;
    const release = (): void => reservation.release();
    signal?.addEventListener("abort", release);
    try {
      if (!await reservation.isGranted || writes.isPublished(this.#name)) return;
      await writes.barrier(clock.nowMs() + holdMs);
    } catch (error) {
      release();
      if (!(error instanceof NodeError)) throw error;
    } finally {
      signal?.removeEventListener("abort", release);
    }
  }

  /** @param onLimit called at the view's time limit. It returns the time to add, if any. */
  open(
    onLimit: () => Milliseconds | undefined,
    { preferredIndex, holdsPresent }: TransactionRunOptions,
  ): PointInTime {
    const { reads, clock } = this.#deps;
    this.#view = this.#openView(preferredIndex);
    if (holdsPresent === true) this.#releasePresent = reads.holdPresent();
    const { database, index, namedAt } = this.#view;
    this.shownIndex = preferredIndex === undefined ? index : Math.max(index, namedAt);
    const limit = (delayMs: Milliseconds | undefined): void => {
      if (delayMs !== undefined) this.#cancelLimit = clock.after(delayMs, () => limit(onLimit()));
    };
    limit(LIMITS.transactionAloneMsMax);
    this.firstIndex = index;
    return this.#pointInTime = { database, index, wallMs: clock.wallMs() };
  }

  #openView(preferredIndex = Infinity): View {
    const latest = this.#deps.reads.openView(this.#name, undefined, this.#options.mayBeMissing);
    const { database, index, namedAt } = latest;
    const oldest = Math.max(database.historyFrom, namedAt);
    if (preferredIndex >= index || preferredIndex < oldest) return latest;
    latest.close();
    return database.openView(Math.max(database.changeIndexAt(preferredIndex), oldest));
  }

  moveToLatest(): void {
    const view = this.#deps.reads.openView(this.#name);
    const { database, index, wallMs } = this.#pointInTime!;
    if (view.database === database && view.index === index) return view.close();
    this.#view?.close();
    this.#view = view;
    this.#pointInTime = { database: view.database, index: view.index, wallMs };
  }

  /** Releases the reservation. The view stays open for a running query until `close`. */
  giveUp(): void {
    this.#isWanted = false;
    this.reservation?.release();
  }

  close(): void {
    this.#cancelLimit();
    this.#releasePresent?.();
    this.#view?.close();
    this.#view = undefined;
  }
}
