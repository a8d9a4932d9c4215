import { NodeError } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { Driver } from "../driver.ts";
import type { GroupCalls } from "../group_calls.ts";

interface LargeCommit {
  readonly remainingBytes: number;
}

export interface LargeCommitsDeps {
  readonly nodeId: NodeId;
  readonly driver: Driver;
  readonly calls: Pick<GroupCalls, "to">;
  readonly clock: Clock;
}

/** A node that does not report its free space in this time is skipped. */
const SPACE_CHECK_MS = 250;

/**
 * Decides when the leader may replicate a transaction in parts. No node checkpoints while such transactions
 * overlap in the log, so one may join the others only if it is likely to finish before them. Otherwise, it waits
 * for transactions that are no larger than itself.
 */
export class LargeCommits {
  readonly #deps: LargeCommitsDeps;
  readonly #running = new Set<LargeCommit>();
  readonly #waiting = new Map<LargeCommit, () => void>();

  constructor(deps: LargeCommitsDeps) {
    this.#deps = deps;
  }

  /** Resolves when the transaction may start. Always call `leave` afterward. */
  enter(commit: LargeCommit): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.set(commit, resolve);
      this.#admit();
    });
  }

  leave(commit: LargeCommit): void {
    this.#running.delete(commit);
    this.#waiting.delete(commit);
    this.#admit();
  }

  #admit(): void {
    for (const [commit, start] of this.#waiting) {
      const outlasts = (other: LargeCommit): boolean => other.remainingBytes > commit.remainingBytes;
      if (this.#running.size > 0 && !this.#running.values().some(outlasts)) continue;
      this.#waiting.delete(commit);
      this.#running.add(commit);
      start();
    }
  }

  /** @throws NodeError `disk_full` if another node that stores data reports less free space */
  async requireSpaceOnOthers(bytes: number): Promise<void> {
    const { nodeId, driver, calls, clock } = this.#deps;
    const others = driver.raft.status().progress.filter(({ id, state }) =>
      id !== nodeId && state !== "spare"
    );
    const checks = others.map(async ({ id }) => {
      const freeBytes = await calls.to(id, "free_bytes", {}).catch(() => null);
      if (freeBytes === null || freeBytes >= bytes) return;
      const message = `Cannot commit: node ${id} needs ${bytes - freeBytes} more bytes of free disk space; ` +
        "nothing was changed. Change fewer rows at a time, or free that space";
      throw new NodeError("disk_full", message);
    });
    await Promise.race([Promise.all(checks), sleep(clock, SPACE_CHECK_MS)]);
  }
}
