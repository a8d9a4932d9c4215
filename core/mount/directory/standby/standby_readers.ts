import { sleep } from "../../../base/async/sleep.ts";
import type { CancelSignal } from "../../../base/ports.ts";
import { messageOf } from "../../../base/thrown.ts";
import { DirectoryError, listed } from "../errors.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import type { LocalStatus } from "../ports.ts";
import { type Path, textOfPath } from "../stored_format.ts";
import { partsOf } from "../unnamed/sqlite_files.ts";
import { CommittedView } from "./committed_view.ts";

const RETRY_MS = 200;
/** A reader waits this long for the local disk, which may be full only briefly. After that, it needs an operator. */
const DISK_WAIT_MS = 10_000;
/** How long new transactions wait for the running ones to end. The same program may own both, so it must be short. */
const DRAIN_MS = 1_000;
const DRAIN_POLL_MS = 20;
/** Next to one long transaction, new ones wait only this often. */
const DRAIN_EVERY_MS = 5_000;
/** How long readers may keep changes from a standby before it warns. */
const WARN_AFTER_MS = 30_000;

/**
 * Gives each of SQLite's read transactions on a standby one version of its database, journal and WAL. An ordinary pass
 * can mix versions, so a transaction first waits for those files to be read from one snapshot, and for the other
 * files to be at least as new. The follower then leaves the database alone until the transaction ends.
 */
export class StandbyReaders {
  readonly #state: DirectoryState;
  /** The held databases that are outdated, with the start of the last wait for their readers. */
  readonly #drains = new Map<Path, number>();
  /** The held databases that are outdated, with the time of the first pass that skipped them. */
  readonly #skippedSince = new Map<Path, number>();
  #isClosed = false;

  constructor(state: DirectoryState) {
    this.#state = state;
  }

  /** Whether the cluster's files replace this one. */
  isFollowed(path: Path): boolean {
    return !this.#state.copy.exclusions.has(path, false);
  }

  /** Whether SQLite might apply a journal or a WAL to this file. */
  hasSideFile(path: Path): boolean {
    return partsOf(path).some((part) => part !== path && this.#state.copy.byPath.has(part));
  }

  /** See `Follower.wasRemovedWhole`. */
  wasRemovedWhole(status: LocalStatus): boolean {
    return this.#state.follower.wasRemovedWhole(status);
  }

  newView(database: Path): CommittedView {
    return new CommittedView(database, this.#state.copy, this.#state.turns);
  }

  /**
   * Starts a read transaction, and returns false if the wait was canceled. Call `end` after true. It waits for the
   * cluster, but throws if the local disk keeps failing or this mount could never take over.
   */
  async begin(database: Path, signal: Pick<CancelSignal, "aborted">): Promise<boolean> {
    const { follower, ports, requireFollowable } = this.#state;
    // Transactions that overlap, or follow each other without a pause, must not keep the files outdated.
    await this.#drain(database, signal);
    let wantsUpdate = follower.isBehind(database);
    let hasReported = false;
    let diskFailedMs: number | undefined;
    while (!this.#isClosed && !signal.aborted) {
      const isFixed = follower.held.has(database) || !wantsUpdate && follower.isOneVersion(database);
      if (isFixed && !follower.isAhead(database)) {
        follower.held.hold(database);
        return true;
      }
      wantsUpdate = false;
      try {
        if (!await follower.updateDatabase(database, requireFollowable) && !this.#isClosed) {
          await follower.catchUp(requireFollowable);
        }
      } catch (error) {
        if (follower.isOneVersion(database) && !follower.isAhead(database)) continue;
        if (error instanceof DirectoryError) throw error;
        const isDisk = error instanceof Error && "errno" in error;
        if (isDisk && ports.clock.nowMs() - (diskFailedMs ??= ports.clock.nowMs()) >= DISK_WAIT_MS) {
          throw error;
        }
        if (!hasReported) {
          const awaited = isDisk ? "the local disk" : "the cluster";
          ports.report(`A reader of ${textOfPath(database)} waits for ${awaited}: ${messageOf(error)}`);
        }
        hasReported = true;
        await sleep(ports.clock, RETRY_MS);
      }
    }
    return false;
  }

  /** Adds a transaction to one that has begun. */
  join(database: Path): void {
    if (!this.#isClosed) this.#state.follower.held.hold(database);
  }

  end(database: Path): void {
    const { held } = this.#state.follower;
    held.release(database);
    if (held.has(database)) return;
    this.#drains.delete(database);
    this.#skippedSince.delete(database);
  }

  /** Call after each regular pass. Warns once about readers that keep changes from the standby. */
  notePass(): void {
    const { follower, ports } = this.#state;
    for (const database of follower.held.databases) {
      if (!follower.isBehind(database)) continue;
      const sinceMs = this.#skippedSince.get(database) ?? ports.clock.nowMs();
      const isDue = ports.clock.nowMs() >= sinceMs + WARN_AFTER_MS;
      this.#skippedSince.set(database, isDue ? Infinity : sinceMs);
      if (!isDue) continue;
      const [seconds, paths] = [WARN_AFTER_MS / 1_000, listed([...follower.held.deferred].sort())];
      ports.report(
        `Warning: ${textOfPath(database)} has had a read transaction for over ${seconds} seconds, so ` +
          `all readers here, including backups, see an outdated state of ${paths}. ` +
          "The standby updates them once no transaction is open",
      );
    }
  }

  /** Call once the readers have lost the directory. No reader can then delay a takeover. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#state.follower.held.releaseAll();
    return this.#state.follower.idle;
  }

  /** Gives the transactions in an outdated database a chance to end, so that it can be updated. */
  async #drain(database: Path, signal: Pick<CancelSignal, "aborted">): Promise<void> {
    const { follower, ports: { clock } } = this.#state;
    const isBlocked = (): boolean => follower.held.has(database) && follower.isBehind(database);
    if (!isBlocked()) return;
    if (clock.nowMs() >= (this.#drains.get(database) ?? -Infinity) + DRAIN_EVERY_MS) {
      this.#drains.set(database, clock.nowMs());
    }
    const untilMs = this.#drains.get(database)! + DRAIN_MS;
    while (isBlocked() && !signal.aborted && clock.nowMs() < untilMs) await sleep(clock, DRAIN_POLL_MS);
  }
}
