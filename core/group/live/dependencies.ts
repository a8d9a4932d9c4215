import type { ByteBudget } from "../../base/resources/buffer_limits.ts";
import type { LogIndex } from "../../base/ids.ts";
import { readSetBytes } from "../../executor/jobs/live_job.ts";
import { WHOLE_PAGE } from "../../sql/recording/cell_marks.ts";
import type { ReadSet } from "../../sql/recording/page_recording.ts";
import type { ChangedPages } from "./changed_pages.ts";
import { INDEX_ITEM_BYTES_MAX, ReadIndex } from "./read_index.ts";
import { STEP_US, type Steps } from "./steps.ts";

/** A result and what it depends on. Only `Dependencies` changes these fields. */
export interface Dependent {
  index: LogIndex;
  /** Undefined stands for all pages. If `marks` is empty, each page counts as a whole. */
  reads: ReadSet | undefined;
}

/** A longer read set is indexed only in the first half of the budget, so that scans leave space for others. */
const SHORT_READS_MAX = 256;
/** The memory that tracks one indexed result, in addition to its items. */
const INDEXED_BYTES = 512;
const NO_MARKS = new Float64Array();

/**
 * The memory of a node's live queries. Index items and marks only save CPU time, so they are discarded when a
 * subscription or its list of pages needs the space.
 */
export class LiveMemory {
  readonly budget: ByteBudget;
  /** The results that are indexed or have marks, each with a function that frees that memory. */
  readonly indexed = new Map<Dependent, () => void>();
  readonly marked = new Map<Dependent, () => void>();

  constructor(budget: ByteBudget) {
    this.budget = budget;
  }

  fits(bytes: number): boolean {
    return this.budget.bytes + bytes <= this.budget.bytesMax;
  }

  /** Discards optional data until `bytes` fit, and returns whether they do. */
  makeSpace(bytes: number, kinds = [this.indexed, this.marked]): boolean {
    for (const kind of this.fits(bytes) ? [] : kinds) {
      for (const free of kind.values()) {
        free();
        if (this.fits(bytes)) return true;
      }
    }
    return this.fits(bytes);
  }
}

/** Finds the results that the changes to one database affect. */
export class Dependencies<T extends Dependent> {
  readonly #changes: ChangedPages;
  readonly #memory: LiveMemory;
  readonly #index: ReadIndex<T>;
  readonly #indexed = new Set<T>();
  /** Every scan checks these. They depend on all pages, or the index had no space for them. */
  readonly #unindexed = new Set<T>();
  /** The next scan checks these, because changes arrived while they ran. */
  #late = new Set<T>();

  constructor(changes: ChangedPages, memory: LiveMemory) {
    this.#changes = changes;
    this.#memory = memory;
    this.#index = new ReadIndex(memory.budget);
  }

  /** Records what a run at `index` read, as precisely as the memory budget allows. */
  record(result: T, index: LogIndex, given: ReadSet | undefined): void {
    const memory = this.#memory;
    // Copy the arrays, which can share a buffer with the whole job's results.
    const reads = given && {
      pages: given.pages.slice(),
      marks: given.marks.some((mark) => mark !== WHOLE_PAGE) ? given.marks.slice() : NO_MARKS,
    };
    const count = reads?.pages.length ?? 0;
    const reserve = count > SHORT_READS_MAX ? memory.budget.bytesMax / 2 : 0;
    const wasIndexed = this.#indexed.has(result);
    const addedCount = wasIndexed ? count - result.reads!.pages.length : count;
    if (reads !== undefined && memory.fits(reserve + addedCount * INDEX_ITEM_BYTES_MAX)) {
      this.#index.update(result, wasIndexed ? result.reads : undefined, reads);
      this.#unindexed.delete(result);
      this.#indexed.add(result);
      if (!wasIndexed) memory.budget.bytes += INDEXED_BYTES;
      memory.indexed.set(result, this.#unindex.bind(this, result));
    } else this.#unindex(result);
    this.#setReads(result, reads);
    if (!memory.makeSpace(0, [memory.indexed])) this.#discardMarks(result);
    if (!memory.makeSpace(0)) this.#setReads(result, undefined);
    result.index = index;
    if (this.#changes.latestIndex > index) this.#late.add(result);
  }

  delete(result: T): void {
    this.#unindex(result);
    this.#setReads(result, undefined);
    this.#unindexed.delete(result);
    this.#late.delete(result);
  }

  /**
   * Reports the results that the changes since the previous scan affect, possibly more than once. Other methods
   * may be called between the steps, but scans must not overlap.
   * @param runningIndex the lowest index of a run that has not been recorded yet
   */
  *scan(runningIndex: LogIndex, onAffected: (result: T) => void): Steps {
    const [changes, late] = [this.#changes, this.#late];
    this.#late = new Set();
    changes.collect();
    const checkedIndex = Math.min(runningIndex, changes.latestIndex);
    const changed = changes.takeNew();
    for (const [page, change] of changed ?? []) {
      const marks = this.#index.hasMarks(page) ? changes.marksOf(change) : undefined;
      for (const result of this.#index.readersLosing(page, marks)) {
        if (change.index > result.index) onAffected(result);
        yield STEP_US.visit;
      }
      yield STEP_US.visit + (marks === undefined ? 0 : changes.pageSize * STEP_US.hashedByte);
    }
    // The unindexed results come last, because a result can leave the index between two steps.
    for (const results of [changed === undefined ? this.#indexed : late, this.#unindexed]) {
      for (const result of results) {
        if (changes.affects(result.reads, result.index)) onAffected(result);
        yield STEP_US.visit + changes.lookupCount(result.reads) * STEP_US.lookup;
      }
    }
    changes.forgetThrough(checkedIndex);
  }

  #unindex(result: T): void {
    if (this.#indexed.delete(result)) {
      this.#index.update(result, result.reads, undefined);
      this.#memory.budget.bytes -= INDEXED_BYTES;
    }
    this.#memory.indexed.delete(result);
    this.#unindexed.add(result);
  }

  /** The result must not be indexed. */
  #discardMarks(result: T): void {
    if (!result.reads?.marks.length) return;
    const pages = result.reads.pages.filter((page, at, all) => page !== all[at - 1]);
    this.#setReads(result, { pages, marks: NO_MARKS });
  }

  #setReads(result: T, reads: ReadSet | undefined): void {
    const { budget, marked } = this.#memory;
    budget.bytes += readSetBytes(reads) - readSetBytes(result.reads);
    result.reads = reads;
    if (reads?.marks.length) marked.set(result, this.#discardMarks.bind(this, result));
    else marked.delete(result);
  }
}
