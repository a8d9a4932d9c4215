import { NodeError } from "../../base/errors.ts";
import type { LogIndex, NodeId } from "../../base/ids.ts";
import { messageOf, toError } from "../../base/thrown.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Fork } from "../../raft/output.ts";
import type { Raft } from "../../raft/raft.ts";
import type { LogMark } from "../call_types.ts";
import type { Driver } from "../driver.ts";
import type { GroupCalls } from "../group_calls.ts";
import type { GroupContext } from "../group_context.ts";
import {
  blockRestart,
  explainFork,
  type ForkReport,
  isLoss,
  MAJORITY_LOST_ENTRIES,
  writeForkReport,
} from "./fork_report.ts";
import { contradicts, forkVerdict, isSame } from "./fork_verdict.ts";

interface ForkJudgeDeps extends Pick<GroupContext, "disk" | "clock" | "events" | "nodeId" | "onFatal"> {
  readonly raft: Pick<Raft, "membership">;
  readonly driver: Pick<Driver, "stop">;
  readonly log: Pick<Log, "lastIndex" | "termAt" | "hashAt">;
  readonly store: Pick<PageStore, "publishedIndex">;
  readonly calls: GroupCalls;
}

/**
 * Minimum interval between polls of the other nodes. Without this limit, every message from the leader would
 * trigger a poll.
 */
const PAUSE_MS = 1_000;

/**
 * Resolves forks. A fork is a difference between two logs that is impossible under Raft. One of the logs is
 * corrupt, but neither node knows which. This class asks every node for its entry at the index where the logs
 * differ. A node, whether leader or follower, stops only if a majority contradicts its entry (promise 4). If
 * too few nodes respond, no node stops, and the poll is repeated when the fork is next detected.
 */
export class ForkJudge {
  readonly #deps: ForkJudgeDeps;
  /**
   * The last log entry found on disk at startup. The field is cleared when the entry is known to match the
   * leader's.
   */
  #unchecked: { readonly index: LogIndex; readonly mark: LogMark } | undefined;
  /** The commit index found on disk at startup. */
  readonly #committedAtStart: LogIndex;
  #judging = false;
  #isStopping = false;
  #notBeforeMs = -Infinity;

  constructor(deps: ForkJudgeDeps) {
    this.#deps = deps;
    this.#committedAtStart = deps.store.publishedIndex;
    const index = deps.log.lastIndex();
    const mark = this.mark(index);
    if (index > 0 && mark !== null) this.#unchecked = { index, mark };
  }

  /**
   * After startup, makes a single comparison between this node's log and the leader's log. Receiving a new
   * entry normally verifies the log, but an idle cluster sends no entries. Without this comparison, the node
   * could serve reads from an unverified log. Call on every tick.
   * @param leader the leader's id, or 0 if unknown
   */
  tick(leader: NodeId): void {
    if (this.#unchecked === undefined || leader === 0) return;
    const { nodeId, log } = this.#deps;
    const { index, mark } = this.#unchecked;
    const now = this.mark(index);
    // A leader skips the comparison, because its followers verify its log. A follower skips it after
    // accepting any new entry, because the entry's running hash verified the preceding log.
    if (leader === nodeId || log.lastIndex() > index || now === null || !isSame(now, mark)) {
      this.#unchecked = undefined;
    } else this.#start(() => this.#compare(leader, index, now));
  }

  async #compare(leader: NodeId, index: LogIndex, ours: LogMark): Promise<void> {
    const theirs = await this.#deps.calls.to(leader, "log_mark", { index }).catch(nullOnNodeError);
    if (theirs === null) return;
    if (isSame(theirs, ours)) this.#unchecked = undefined;
    else if (contradicts(ours, theirs)) await this.#judge(index, "compared_after_start", leader);
  }

  /**
   * Returns whether reads may use a read index that the leader has confirmed, and stops this node otherwise.
   * A read index covers every earlier commit, unless a majority has lost entries, as after a start from older
   * disk snapshots. No poll can show that, because the other nodes have no entry to compare.
   */
  acceptsReadIndex(readIndex: LogIndex): boolean {
    const index = this.#committedAtStart;
    if (readIndex >= index) return true;
    void this.#stop({ index, reason: MAJORITY_LOST_ENTRIES, ours: this.mark(index), theirs: {} });
    return false;
  }

  /** Handles a fork that the Raft core detected. The core ignored the message that revealed the fork. */
  suspect({ index, reason, leader }: Pick<Fork, "index" | "reason" | "leader">): void {
    switch (reason) {
      case "acknowledged_entries_missing":
        // This node acknowledged entries that its log no longer has. The fault is clearly local, so stop
        // without polling other nodes.
        return void this.#stop({ index, reason, ours: null, theirs: {} });
      case "chain_broken":
        // The message contradicts itself, so this node's log is not at fault.
        return this.#start(() => this.#report(leader, index));
      case "hash_differs":
      case "committed_entry_differs":
        return this.#start(() => this.#judge(index, reason, leader));
    }
  }

  /** Handles another node's report that its log differs from this node's log. */
  suspectedBy(member: NodeId, index: LogIndex): void {
    this.#start(() => this.#judge(index, `node ${member} has a different entry`, undefined));
  }

  /** Returns the mark of the local entry at `index`, or null if the log does not contain that index. */
  mark(index: LogIndex): LogMark | null {
    const { log, store } = this.#deps;
    const term = log.termAt(index);
    const hash = log.hashAt(index);
    return term === undefined || hash === undefined
      ? null
      : { term, hash, committed: index <= store.publishedIndex };
  }

  #start(action: () => Promise<void>): void {
    const { clock, onFatal } = this.#deps;
    if (this.#judging || clock.nowMs() < this.#notBeforeMs) return;
    this.#judging = true;
    action().catch((error) => {
      onFatal(toError(error));
    }).finally(() => {
      this.#judging = false;
      this.#notBeforeMs = clock.nowMs() + PAUSE_MS;
    });
  }

  async #judge(index: LogIndex, reason: string, leader: NodeId | undefined): Promise<void> {
    const { raft, nodeId, events } = this.#deps;
    const ours = this.mark(index);
    const theirs = await this.#askOthers(index);
    const verdict = forkVerdict(ours, theirs, raft.membership, nodeId);
    events.event("fork_judged", { index, reason, verdict, ours, theirs });
    if (verdict === "minority") return await this.#stop({ index, reason, ours, theirs });
    // Report even if the verdict is undecided, because the leader may reach nodes that this node cannot.
    if (leader !== undefined) await this.#report(leader, index);
  }

  async #askOthers(index: LogIndex): Promise<Record<NodeId, LogMark | null>> {
    const { raft, nodeId, calls } = this.#deps;
    const others = raft.membership.members.map(({ id }) => id).filter((id) => id !== nodeId);
    const theirs: Record<NodeId, LogMark | null> = {};
    await Promise.all(others.map(async (id) => {
      // An unreachable node does not count toward either side.
      theirs[id] = await calls.to(id, "log_mark", { index }).catch(nullOnNodeError);
    }));
    return theirs;
  }

  /** @param isOwn whether this node's log is the corrupt one */
  async #report(member: NodeId, index: LogIndex, isOwn = false): Promise<void> {
    const { nodeId, calls } = this.#deps;
    const news = isOwn ? { index, isOwn } : { index };
    if (member !== nodeId) await calls.to(member, "fork_suspected", news).catch(nullOnNodeError);
  }

  async #stop(found: Pick<ForkReport, "index" | "reason" | "ours" | "theirs">): Promise<void> {
    const { disk, clock, driver, nodeId, onFatal, raft } = this.#deps;
    if (this.#isStopping) return;
    this.#isStopping = true;
    // The node must not vote while the report is being written.
    void driver.stop();
    // Notify the other nodes, without waiting, so that `walraft status` can show why this node stopped.
    for (const { id } of raft.membership.members) this.#report(id, found.index, true).catch(() => {});
    const report: ForkReport = { wallMs: clock.wallMs(), nodeId, ...found };
    let unwritten = "";
    await blockRestart(disk).then(() => writeForkReport(disk, report)).catch((error) => {
      unwritten = ` (the report could not be written: ${messageOf(error)})`;
    });
    const verdict = isLoss(report) ? "" : "This node is in the minority: ";
    onFatal(new Error(`${verdict}${explainFork(report)}${unwritten}`));
  }
}

function nullOnNodeError(error: unknown): null {
  if (error instanceof NodeError) return null;
  throw error;
}
