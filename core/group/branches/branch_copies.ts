import { isDiskFull, NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import type { GroupOptions } from "../group_options.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import { orderBranch, placeBranch, removeDraft } from "./branch_files.ts";

export interface BranchCopiesDeps
  extends
    Pick<GroupOptions, "disk" | "clock" | "events" | "log" | "store" | "pool" | "logBytesMax" | "onFatal"> {
  readonly checkpoints: Pick<Checkpoints, "alone">;
  /** Wakes the reads and writes that wait. */
  readonly onPublished: (index: LogIndex) => void;
}

/** How far a member is with its copy of a branch. */
export type CopyState = "copying" | "copied" | "no_room";

interface Failure {
  readonly error: NodeError;
  readonly pauseMs: Milliseconds;
  readonly retryAtMs: Milliseconds;
}

/** Pause after a copy that failed; it doubles each time. */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 30_000;
/** Share of the log's limit that may come in behind the entry of a branch while the copy runs. */
const HELD_SHARE_MAX = 3 / 4;

/** Gives branches their own files on this member: one after the other, from the files and the log of their sources. */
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
    // An entry that is not committed may be another one than the leader's.
    if (branch === undefined || id > this.#deps.store.publishedIndex) return "copying";
    if (branch.origin === undefined) return "copied";
    return isDiskFull(this.#failures.get(branch)?.error) ? "no_room" : "copying";
  }

  /** The copy that runs holds as much of the log as it may: a follower takes no more entries until that copy has ended. */
  get holdsFullLog(): boolean {
    const origin = this.#running?.branch.origin;
    const { log, logBytesMax } = this.#deps;
    return origin !== undefined && log.endPosition - origin.position > logBytesMax * HELD_SHARE_MAX;
  }

  /** Starts the next copy. To be called when entries were published, and with every tick. */
  sweep(): void {
    const { store, pool, clock, onFatal } = this.#deps;
    // It would hold the log, and the next copy, for nothing.
    if (this.#running !== undefined && !this.#isWanted(this.#running.branch)) pool.giveUpBranch();
    if (this.#running !== undefined || this.#isStopped) return;
    for (const [branch, { source }] of store.uncopied) {
      if (source === undefined && branch.droppedAt === undefined) return onFatal(sourceLost(branch));
      if (source === undefined || source.origin !== undefined || !this.#isWanted(branch)) continue;
      if ((this.#failures.get(branch)?.retryAtMs ?? 0) > clock.nowMs()) continue;
      const done = this.#copy(branch, source).then(() => {
        this.#running = undefined;
        this.sweep();
      }).catch(onFatal);
      this.#running = { branch, done };
      return;
    }
  }

  /** Waits until no file is being written. The next start makes the copies that are missing. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running?.done;
  }

  /** A branch that was dropped is still needed by the branches that were made of it. */
  #isWanted(branch: Database): boolean {
    const { store } = this.#deps;
    if (store.get(branch.id) !== branch || branch.id > store.publishedIndex) return false;
    return !store.gone.has(branch) || branch.isSource;
  }

  async #copy(branch: Database, source: Database): Promise<void> {
    const { disk, store, pool, checkpoints, clock, events, onPublished } = this.#deps;
    const startMs = clock.nowMs();
    // The source may be checkpointed up to the branch meanwhile; the copy still reads those pages in the log.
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
      removeDraft(disk, branch);
    }
  }

  /** A copy that fills the disk would make the log's writes fail. */
  #requireFreeSpace(branch: Database): void {
    const bytes = branch.pageCountAt(branch.id) * branch.pageSize;
    const freeBytes = this.#deps.disk.freeBytes();
    if (bytes <= freeBytes) return;
    throw new NodeError("disk_full", `It has ${bytes} bytes, and the disk has room for ${freeBytes}`);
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
    `Cannot copy branch ${name}: its files are missing, and its source cannot be read as of entry ${id} any more; ` +
      "remove this node from the cluster and let it join again with an empty data folder",
  );
}
