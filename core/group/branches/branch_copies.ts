import { assert } from "../../base/assert.ts";
import { isDiskFull, NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import type { CopyState } from "../call_types.ts";
import type { GroupContext } from "../group_context.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import { orderBranch, placeBranch, removeDraft } from "./branch_files.ts";

interface BranchCopiesDeps
  extends
    Pick<GroupContext, "disk" | "clock" | "events" | "log" | "store" | "pool" | "logBytesMax" | "onFatal"> {
  readonly checkpoints: Pick<Checkpoints, "alone">;
  /** Wakes waiting reads and writes. */
  readonly onPublished: (index: LogIndex) => void;
}

interface Failure {
  readonly error: NodeError;
  readonly pauseMs: Milliseconds;
  readonly retryAtMs: Milliseconds;
}

/** Delay before a failed copy is retried. It doubles after each failure. */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 30_000;
/**
 * How much the Raft log may grow while a branch is being copied, as a fraction of the log's size limit.
 * Growth is measured from the entry that created the branch, and excludes a large transaction.
 */
const HELD_SHARE_MAX = 3 / 4;

/**
 * Creates the files of new branches on this node, one branch at a time, from the source database's files and
 * the Raft log.
 */
export class BranchCopies {
  readonly #deps: BranchCopiesDeps;
  #running: { readonly branch: Database; readonly done: Promise<void> } | undefined;
  readonly #failures = new WeakMap<Database, Failure>();
  #isStopped = false;

  constructor(deps: BranchCopiesDeps) {
    this.#deps = deps;
  }

  stateOf(id: DatabaseId): CopyState {
    const branch = this.#deps.store.get(id);
    // Report "copying" until the branch's entry is published. Before then, this node's entry at that index
    // may differ from the leader's.
    if (branch === undefined || id > this.#deps.store.publishedIndex) return "copying";
    if (branch.origin === undefined) return "copied";
    return isDiskFull(this.#failures.get(branch)?.error) ? "no_room" : "copying";
  }

  /**
   * Whether the running copy has blocked compaction of the Raft log for too long (see `HELD_SHARE_MAX`). If
   * so, a follower accepts no entries until the copy ends.
   */
  get holdsFullLog(): boolean {
    const origin = this.#running?.branch.origin;
    const { log, logBytesMax, store } = this.#deps;
    return origin !== undefined &&
      origin.position < store.spans.startOfLast(logBytesMax * HELD_SHARE_MAX, log.endPosition);
  }

  /** Starts the next copy. Call on every tick and whenever entries are published. */
  tick(): void {
    const { store, pool, clock, onFatal } = this.#deps;
    // An unwanted copy would needlessly pin the Raft log and delay the next copy.
    if (this.#running !== undefined && !this.#isWanted(this.#running.branch)) pool.giveUpBranch();
    if (this.#running !== undefined || this.#isStopped) return;
    for (const [branch, { source }] of store.uncopied) {
      if (source === undefined && branch.droppedAt === undefined) return onFatal(sourceLost(branch));
      if (source === undefined || source.origin !== undefined || !this.#isWanted(branch)) continue;
      if ((this.#failures.get(branch)?.retryAtMs ?? 0) > clock.nowMs()) continue;
      const done = this.#copy(branch, source).then(() => {
        this.#running = undefined;
        this.tick();
      }).catch(onFatal);
      this.#running = { branch, done };
      return;
    }
  }

  /**
   * Waits until no file is being written. Branches that have not been copied yet are copied after the next
   * restart.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running?.done;
  }

  /**
   * Whether the branch still needs to be copied. Even a dropped branch must be copied if other branches were
   * created from it.
   */
  #isWanted(branch: Database): boolean {
    const { store } = this.#deps;
    if (store.get(branch.id) !== branch || branch.id > store.publishedIndex) return false;
    return !store.gone.has(branch) || branch.isSource;
  }

  async #copy(branch: Database, source: Database): Promise<void> {
    const { disk, store, pool, checkpoints, clock, events, onPublished } = this.#deps;
    assert(
      source.checkpoint.index <= branch.id,
      () => `Cannot copy branch ${branch.name}: ${source.name} was checkpointed past entry ${branch.id}`,
    );
    const startMs = clock.nowMs();
    // The copy reads pages from the Raft log, so keep those entries until it finishes. Otherwise, a
    // checkpoint of the source could allow them to be compacted.
    const hold = source.holdLog({ holdsFrom: source.oldestPosition ?? Infinity });
    try {
      this.#requireFreeSpace(branch);
      const { pageCount: pages } = await pool.copyBranch(orderBranch(branch, source));
      await checkpoints.alone(async () => {
        if (!this.#isWanted(branch)) return;
        await placeBranch(disk, store, branch);
        const facts = { database: branch.name, source: source.name, index: branch.id, pages };
        events.event("branch_copied", { ...facts, ms: Math.round(clock.nowMs() - startMs) });
        onPublished(store.publishedIndex);
      });
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      this.#failed(branch, error);
    } finally {
      source.releaseLog(hold);
      await removeDraft(disk, branch);
    }
  }

  /** Throws if the copy does not fit. Filling the disk would make writes to the Raft log fail. */
  #requireFreeSpace(branch: Database): void {
    const bytes = branch.pageCountAt(branch.id) * branch.pageSize;
    const freeBytes = this.#deps.disk.freeBytes();
    if (bytes <= freeBytes) return;
    throw new NodeError(
      "disk_full",
      `The branch needs ${bytes} bytes, but the disk has only ${freeBytes} free`,
    );
  }

  #failed(branch: Database, error: NodeError): void {
    const { clock, events } = this.#deps;
    const pauseMs = Math.min(2 * (this.#failures.get(branch)?.pauseMs ?? RETRY_MS / 2), RETRY_MS_MAX);
    this.#failures.set(branch, { error, pauseMs, retryAtMs: clock.nowMs() + pauseMs });
    if (this.#isStopped || error.code === "stopping" || !this.#isWanted(branch)) return;
    events.event("branch_not_copied", { database: branch.name, reason: error.message, retryMs: pauseMs });
  }
}

function sourceLost({ name, id }: Database): Error {
  return new Error(
    `Cannot copy branch ${name}: its files are missing, and its source can no longer be read as of entry ${id}; ` +
      "remove this node from the cluster and rejoin it with an empty data directory",
  );
}
