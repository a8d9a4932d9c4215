import { sleep } from "../../../base/async/sleep.ts";
import type { CancelSignal } from "../../../base/ports.ts";
import { messageOf } from "../../../base/thrown.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import { type Path, textOfPath } from "../stored_format.ts";
import { CommittedView } from "./committed_view.ts";

const RETRY_MS = 200;

/**
 * Gives each of SQLite's read transactions on a standby one version of its database, journal and WAL. An ordinary pass
 * can mix versions, so a transaction first waits for those files to be read from one snapshot, and for the other
 * files to be at least as new. The follower then leaves the database alone until the transaction ends.
 */
export class StandbyReaders {
  readonly #state: DirectoryState;
  #isClosed = false;

  constructor(state: DirectoryState) {
    this.#state = state;
  }

  /** Whether the cluster's files replace this one. */
  isFollowed(path: Path): boolean {
    return !this.#state.copy.exclusions.has(path, false);
  }

  newView(database: Path): CommittedView {
    return new CommittedView(database, this.#state.copy, this.#state.turns);
  }

  /** Starts a read transaction, and returns false if the wait was canceled. Call `end` after any other result. */
  async begin(database: Path, signal: Pick<CancelSignal, "aborted">): Promise<boolean> {
    const { follower, ports, requireFollowable } = this.#state;
    // Transactions that follow each other without a pause must not keep the files outdated.
    let wantsUpdate = follower.isBehind(database);
    let hasReported = false;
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
        if (!hasReported) {
          ports.report(`A reader of ${textOfPath(database)} waits for the cluster: ${messageOf(error)}`);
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
    this.#state.follower.held.release(database);
  }

  /** Call once the readers have lost the directory. No reader can then delay a takeover. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#state.follower.held.releaseAll();
    return this.#state.follower.idle;
  }
}
