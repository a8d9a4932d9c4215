import type { LogIndex, NodeId, Term } from "../../core/base/ids.ts";
import type { AppendMessage, AppendReply, Message } from "../../core/raft/message.ts";

interface Leadership {
  /** The leader's commit index. It starts at the value that the node had when it was elected. */
  committed: LogIndex;
  /** The index of the first entry in the leader's term. */
  start: LogIndex;
  /** The running hashes of the entries that the leader has sent, by index. */
  readonly hashes: Map<LogIndex, number>;
}

/**
 * Checks that no node contradicts its earlier messages, even after a crash (Raft paper, figure 2):
 * - A node never returns to an older term.
 * - A node votes at most once per term.
 * - A node keeps the entries that it acknowledged.
 * - Every later leader has each committed entry, with the same preceding entries.
 */
export class PromiseChecker {
  /**
   * Whether disk corruption may destroy acknowledged entries. A node that loses entries this way recovers
   * from a snapshot.
   */
  readonly #mayForget: boolean;
  /** The highest term in which each node has voted or acknowledged entries. */
  readonly #terms = new Map<NodeId, Term>();
  readonly #votes = new Map<string, NodeId>();
  /** Keyed by leader and term. */
  readonly #leaderships = new Map<string, Leadership>();
  /** The committed entries, each with the earliest term in which it was known to be committed. */
  readonly #committed = new Map<LogIndex, { readonly hash: number; readonly term: Term }>();
  /** The last acknowledged index and its term, keyed by follower and leader. */
  readonly #acknowledged = new Map<string, { readonly term: Term; readonly index: LogIndex }>();

  constructor(mayForget: boolean) {
    this.#mayForget = mayForget;
  }

  onSend(message: Message): void {
    if (message.kind === "append") this.#checkAppend(message);
    if (message.kind === "append_reply") this.#checkAcknowledged(message);
    const { from, to, term } = message;
    const promised = this.#terms.get(from) ?? 0;
    // A pre-vote carries the term that its sender would have if it started an election.
    const isPreVote = (message.kind === "vote" || message.kind === "vote_reply") && message.preVote;
    if (term < promised && !isPreVote) {
      throw new Error(
        `Member ${from} sends a ${message.kind} of term ${term} after a promise in term ${promised}`,
      );
    }
    const promises = (message.kind === "vote_reply" && message.granted && !message.preVote) ||
      (message.kind === "append_reply" && !message.rejected);
    if (promises) this.#terms.set(from, Math.max(promised, term));
    if (message.kind !== "vote_reply" || !message.granted || message.preVote) return;
    const key = `${from} ${term}`;
    const other = this.#votes.get(key);
    if (other !== undefined && other !== to) {
      throw new Error(`Member ${from} votes for ${other} and for ${to} in term ${term}`);
    }
    this.#votes.set(key, to);
  }

  #checkAcknowledged({ from, to, term, rejected, index, hintIndex }: AppendReply): void {
    // A rejection with index 0 is the reply to a late message from an older term (`core/raft/election.ts`).
    // Such a reply carries no information about the log.
    if (rejected && index === 0) return;
    const key = `${from} ${to}`;
    const known = this.#acknowledged.get(key);
    const isSameTerm = known?.term === term;
    if (!rejected) {
      this.#acknowledged.set(key, { term, index: isSameTerm ? Math.max(index, known.index) : index });
      return;
    }
    if (!isSameTerm || hintIndex >= known.index || this.#mayForget) return;
    throw new Error(
      `Node ${from} ends at entry ${hintIndex}, but it acknowledged ${known.index} in term ${term}`,
    );
  }

  #checkAppend(message: AppendMessage): void {
    const { from, term, commitIndex, entries, previousIndex, previousHash } = message;
    const key = `${from} ${term}`;
    const leadership: Leadership = this.#leaderships.get(key) ??
      { committed: commitIndex, start: Infinity, hashes: new Map() };
    this.#leaderships.set(key, leadership);
    this.#checkHistory(leadership, message, previousIndex, previousHash);
    for (const entry of entries) {
      this.#checkHistory(leadership, message, entry.index, entry.hash);
      if (entry.term === term) leadership.start = Math.min(leadership.start, entry.index);
    }
    this.#checkCommit(leadership, message);
  }

  /**
   * Checks Leader Completeness (Raft paper, 5.4.3). If an entry commits in term T, every leader of term T or
   * later must have the entry.
   */
  #checkHistory({ hashes }: Leadership, { from, term }: Message, index: LogIndex, hash: number): void {
    const committed = this.#committed.get(index);
    if (committed !== undefined && committed.term <= term && committed.hash !== hash) {
      throw new Error(`Leader ${from} sent an entry ${index} that differs from the committed one`);
    }
    hashes.set(index, hash);
  }

  /** Checks that a leader advances the commit index only to an entry from its own term (Raft paper, 5.4.2). */
  #checkCommit(leadership: Leadership, { from, term, commitIndex }: AppendMessage): void {
    const { committed, start, hashes } = leadership;
    if (commitIndex <= committed) return;
    if (commitIndex < start) {
      throw new Error(
        `Leader ${from} of term ${term} commits entry ${commitIndex}, older than its first, ${start}`,
      );
    }
    for (let index = committed + 1; index <= commitIndex; index++) {
      const hash = hashes.get(index);
      const known = this.#committed.get(index);
      if (hash === undefined || (known !== undefined && known.term <= term)) continue;
      this.#committed.set(index, { hash, term });
    }
    leadership.committed = commitIndex;
  }
}
