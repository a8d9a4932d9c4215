/**
 * Records all client requests and responses of a run in a single sequence. The `…At` fields are positions in
 * this sequence.
 */
import type { Milliseconds } from "../../core/base/ids.ts";

/**
 * The outcome of a write: `ok` if it succeeded, `no` if the error guarantees that it had no effect, and
 * `unknown` if it may have committed or may still commit.
 */
export type Fate = "ok" | "no" | "unknown";

export interface Write {
  readonly database: string;
  readonly kind: "put" | "append" | "once" | "group";
  /** For a put, the key. For a group of rows, the group's number. */
  readonly key: string;
  /** For a group of rows, the group's size. Otherwise, a value that is unique in the run. */
  readonly value: number;
  readonly askedAt: number;
  respondedAt: number;
  /** The simulated time of the response, or Infinity if the write did not succeed. */
  respondedMs: Milliseconds;
  fate: Fate | "open";
  /** The index of the write's log entry, if it succeeded. */
  index: number | undefined;
  /** For an append, the items that its transaction read before appending. */
  readonly grounds?: Grounds | undefined;
}

/** The items that a transaction read before it appended: either all even items or all odd items in the list. */
export interface Grounds {
  readonly remainder: 0 | 1;
  readonly items: readonly number[];
}

export interface Read {
  readonly database: string;
  readonly kind: "get" | "list";
  readonly key: string;
  /**
   * Whether the read is linearizable. Other reads may return stale data, but that data must still be correct
   * for the read's index.
   */
  readonly isLinearizable: boolean;
  readonly askedAt: number;
  readonly respondedAt: number;
  /** The result of a get, or undefined if the key was absent. */
  readonly value: number | undefined;
  /** The result of a list read. */
  readonly items: readonly number[];
  readonly index: number;
  /**
   * The result must include every write that was acknowledged before this time. The time is computed from the
   * staleness that the response reported.
   */
  readonly completeUntilMs?: Milliseconds;
}

/** The length of a list, as reported by a write's row count in a transaction that ended successfully. */
export interface Length {
  readonly database: string;
  readonly length: number;
  /** The last of these items, if the transaction also learned it. */
  readonly lastItem: number | undefined;
  /** The item that the transaction appended, if any. */
  readonly appended: number | undefined;
  readonly askedAt: number;
  readonly respondedAt: number;
}

export class History {
  readonly writes: Write[] = [];
  readonly reads: Read[] = [];
  readonly lengths: Length[] = [];
  /** Response counts by operation and code, for the report. */
  readonly counts = new Map<string, number>();
  onCount: (what: string) => void = () => {};
  nowMs: () => Milliseconds = () => 0;
  #at = 0;
  #value = 0;

  /** Returns the next position in the order of requests and responses. */
  tick(): number {
    return ++this.#at;
  }

  nextValue(): number {
    return ++this.#value;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.onCount(what);
  }

  ask(write: Pick<Write, "database" | "kind" | "key" | "value" | "grounds">): Write {
    const asked: Write = {
      ...write,
      askedAt: this.tick(),
      respondedAt: Infinity,
      respondedMs: Infinity,
      fate: "open",
      index: undefined,
    };
    this.writes.push(asked);
    return asked;
  }

  answer(write: Write, fate: Fate, index?: number): void {
    write.fate = fate;
    write.index = index;
    if (fate !== "ok") return;
    write.respondedAt = this.tick();
    write.respondedMs = this.nowMs();
  }

  /** Records a linearizable get that has just returned. */
  noteGet(get: Pick<Read, "database" | "key" | "askedAt" | "value" | "index">): void {
    this.reads.push({ ...get, kind: "get", isLinearizable: true, respondedAt: this.tick(), items: [] });
  }

  /** Returns the writes of this kind that may have committed. */
  possible(kind: Write["kind"], database: string): Write[] {
    return this.writes.filter((write) =>
      write.kind === kind && write.database === database && write.fate !== "no"
    );
  }
}
