/** Distinguishes this cluster's Raft log from the log of a copied data directory. */
import type { LogIndex, Term } from "../../base/ids.ts";

/** A point in the history of a cluster. A hash of 0 means that the writer did not know the value. */
export interface HistoryMark {
  readonly index: LogIndex;
  /** Hash of the epoch that contains the index. */
  readonly epoch: number;
  /** Running hash of the Raft log at the index. */
  readonly hash: number;
}

/**
 * A run of consecutive log entries within one term. A term has at most two epochs: one starts at the term's
 * first entry, and the other starts at its first data entry.
 */
export interface Epoch {
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly term: Term;
  /** Running hash of the Raft log at `first`. */
  readonly hash: number;
  readonly hasData: boolean;
}

/**
 * The committed part of the Raft log. Terms and hashes are available starting at `baseIndex`, and entries
 * starting at `baseIndex + 1`.
 */
export interface CommittedLog {
  baseIndex(): LogIndex;
  publishedIndex(): LogIndex;
  termAt(index: LogIndex): Term | undefined;
  hashAt(index: LogIndex): number | undefined;
  /** Returns whether the entry is a data entry, or undefined if it cannot be read. */
  isData(index: LogIndex): boolean | undefined;
}

export type Verdict = "own" | "foreign" | "unknown";

/**
 * Maximum number of epochs kept. Each term has two epochs of about 70 bytes each. Discarding an epoch forces
 * a full upload of every database whose last change was in that epoch.
 */
const EPOCHS_MAX = 4_096;

/**
 * Remembers enough of the Raft log to recognize this cluster's history marks after the log is compacted. All
 * nodes derive the same epochs.
 */
export class OwnHistory {
  readonly #log: CommittedLog;
  readonly #onChange: () => void;
  /** The epochs in log order, without overlap. There are gaps where this node never saw the entries. */
  #epochs: Epoch[];
  #scanned: LogIndex = 0;

  /** @param onChange called when an epoch is added */
  constructor(log: CommittedLog, epochs: readonly Epoch[], onChange: () => void) {
    this.#log = log;
    this.#epochs = [...epochs];
    this.#onChange = onChange;
  }

  get epochs(): readonly Epoch[] {
    return this.#epochs;
  }

  /** The first index of the newest gap-free run of epochs. The run ends at the published index. */
  get knownFrom(): LogIndex {
    this.follow();
    let from = this.#log.publishedIndex() + 1;
    for (let at = this.#epochs.length - 1; at >= 0 && (this.#epochs[at] as Epoch).last + 1 >= from; at--) {
      from = Math.min(from, (this.#epochs[at] as Epoch).first);
    }
    return from;
  }

  /**
   * Extends the epochs up to the published index. Must run before compaction removes the first entries of a
   * new term.
   */
  follow(): void {
    const log = this.#log;
    const published = log.publishedIndex();
    const newest = this.#epochs.at(-1);
    // Compaction may have removed entries that were never scanned. An epoch with data lasts until its term
    // ends. If the newest epoch has data, it therefore includes all removed entries of the same term.
    const isContinued = newest?.hasData === true && log.termAt(log.baseIndex()) === newest.term;
    if (isContinued && newest.last < log.baseIndex()) this.#extend(log.baseIndex());
    let index = Math.max(this.#scanned, this.#epochs.at(-1)?.last ?? 0, log.baseIndex());
    while (index < published) index = this.#scan(index + 1, published);
    this.#scanned = index;
  }

  /** @returns the last index that was covered or skipped */
  #scan(index: LogIndex, published: LogIndex): LogIndex {
    const log = this.#log;
    const term = log.termAt(index);
    if (term === undefined) return published;
    const newest = this.#epochs.at(-1);
    const isAdjacent = newest?.term === term && newest.last === index - 1;
    if (isAdjacent && newest.hasData) return this.#extend(this.#endOfTerm(index, published));
    const hasData = isAdjacent || log.termAt(index - 1) !== term ? log.isData(index) : undefined;
    if (hasData === undefined) return this.#endOfTerm(index, published);
    if (isAdjacent && !hasData) return this.#extend(index);
    this.#set([...this.#epochs, { first: index, last: index, term, hash: log.hashAt(index) ?? 0, hasData }]);
    return index;
  }

  #endOfTerm(index: LogIndex, published: LogIndex): LogIndex {
    const term = this.#log.termAt(index);
    let [low, high] = [index, published];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.#log.termAt(middle) === term) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #extend(last: LogIndex): LogIndex {
    this.#epochs.push({ ...this.#epochs.pop() as Epoch, last });
    return last;
  }

  #set(epochs: readonly Epoch[]): void {
    this.#epochs = epochs.slice(-EPOCHS_MAX);
    this.#onChange();
  }

  /** Fills gaps with the epochs of another node of this cluster. */
  merge(others: readonly Epoch[]): void {
    const published = this.#log.publishedIndex();
    const byFirst = new Map(this.#epochs.map((epoch) => [epoch.first, epoch]));
    let isChanged = false;
    for (const epoch of others) {
      const last = Math.min(epoch.last, published);
      if (last < epoch.first || last <= (byFirst.get(epoch.first)?.last ?? 0)) continue;
      byFirst.set(epoch.first, { ...epoch, last });
      isChanged = true;
    }
    if (!isChanged) return;
    this.#scanned = 0;
    this.#set([...byFirst.values()].sort((a, b) => a.first - b.first));
  }

  /** @param index a published index */
  markAt(index: LogIndex): HistoryMark {
    this.follow();
    const epoch = this.#epochs.findLast(({ first }) => first <= index);
    return {
      index,
      epoch: epoch !== undefined && index <= epoch.last ? epoch.hash : 0,
      hash: this.#log.hashAt(index) ?? 0,
    };
  }

  /**
   * Decides whether a mark belongs to this cluster's history. A mark beyond the published index counts as
   * foreign, so the caller must catch up with the cluster first.
   */
  judge({ index, epoch, hash }: HistoryMark): Verdict {
    if (index > this.#log.publishedIndex()) return "foreign";
    const own = this.markAt(index);
    if (hash !== 0 && own.hash !== 0) return hash === own.hash ? "own" : "foreign";
    if (epoch !== 0 && own.epoch !== 0) return epoch === own.epoch ? "own" : "foreign";
    return "unknown";
  }
}
