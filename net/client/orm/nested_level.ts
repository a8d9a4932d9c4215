import type { OuterReads } from "./outer_reads.ts";

/** The outermost transaction, or a nested one. */
export class Level {
  /** The outermost level, and all others down to this one. */
  readonly path: readonly Level[];
  /** Like `path`, but also has the siblings without a savepoint. */
  readonly lineage: readonly Level[];
  /** The nested transaction that has its turn. */
  child: Level | undefined;
  /** Whether a nested transaction has its turn, or has just been given it. */
  isTurnTaken = false;
  /** Resumes the nested transactions that wait for their turn, in order. */
  readonly waiting = new Set<(joins: boolean) => void>();
  /** The statements of its nested transactions, and when the latest one ended. */
  readonly nestedActivity = { inFlight: 0, lastMs: -Infinity };
  /** Resolves when all nested transactions so far have ended. Undefined if they have. */
  children: Promise<void> | undefined;
  /** Whether the savepoint exists and its end has not begun. */
  isOpen = false;
  isUndone = false;
  /** Whether the savepoint also contains writes of its parent or siblings. */
  isShared = false;
  /** Whether siblings have joined it. Later ones then join it without waiting. */
  isJoined = false;
  /** The reads from outside that may have seen its writes. Undefined until it writes. */
  outerReads: OuterReads | undefined;
  /** Sends the parent's statements that wait for this level. */
  readonly delayed: (() => void)[] = [];
  stopWatching: (() => void) | undefined;

  /**
   * @param starter the level whose handle started this one
   * @param hasSavepoint false for a sibling that has joined another one. Its statements run as its parent's.
   */
  constructor(parent?: Level, starter: Level | undefined = parent, hasSavepoint = true) {
    this.path = [...parent?.path ?? [], ...hasSavepoint ? [this] : []];
    this.lineage = [...new Set([...parent?.lineage ?? [], ...starter?.lineage ?? [], this])];
  }
}
