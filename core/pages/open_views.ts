import { assert } from "../base/assert.ts";
import { NodeError } from "../base/errors.ts";
import type { LogIndex, LogPosition } from "../base/ids.ts";
import type { Database, LogHold, View } from "./database.ts";

/**
 * The open views of one database, grouped by index. Until a view is closed or expires, the part of the log
 * that it needs cannot be compacted.
 */
export class OpenViews {
  readonly #byIndex = new Map<LogIndex, Set<OpenView>>();

  /** The number of distinct indexes that have open views. */
  get count(): number {
    return this.#byIndex.size;
  }

  /** The oldest index with an open view, or Infinity. */
  get oldest(): LogIndex {
    let oldest = Infinity;
    for (const index of this.#byIndex.keys()) oldest = Math.min(oldest, index);
    return oldest;
  }

  /** The oldest index of a view whose `presentAt` is at least `position`, or Infinity. */
  oldestSince(position: LogPosition): LogIndex {
    let oldest = Infinity;
    for (const [index, views] of this.#byIndex) {
      if (index < oldest && views.values().some(({ presentAt }) => presentAt >= position)) oldest = index;
    }
    return oldest;
  }

  /** Calls `beforeExpiry` of the views before `limit`. Returns the oldest index that must be kept, at most `limit`. */
  announceExpiry(limit: LogIndex): LogIndex {
    let oldest = limit;
    for (const [index, views] of this.#byIndex) {
      if (index >= limit) continue;
      for (const view of views) if (view.beforeExpiry?.()) oldest = Math.min(oldest, index);
    }
    return oldest;
  }

  /** @param presentAt the end of the log, if the view shows the present */
  open(database: Database, index: LogIndex, namedAt: LogIndex, presentAt: LogPosition = -Infinity): View {
    const view = database.holdLog(
      new OpenView(database, index, namedAt, presentAt, (closed) => this.#remove(closed)),
    );
    const views = this.#byIndex.get(index);
    if (views === undefined) this.#byIndex.set(index, new Set([view]));
    else views.add(view);
    return view;
  }

  /** Expires the matching views and returns how many there were. */
  expire(isInTheWay: (view: OpenView) => boolean): number {
    const expired = [...this.#byIndex.values()].flatMap((views) => [...views]).filter(isInTheWay);
    for (const view of expired) {
      view.isExpired = true;
      this.#remove(view);
      view.onExpired?.();
    }
    return expired.length;
  }

  #remove(view: OpenView): void {
    const views = this.#byIndex.get(view.index);
    views?.delete(view);
    if (views?.size === 0) this.#byIndex.delete(view.index);
    view.database.releaseLog(view);
  }
}

class OpenView implements View, LogHold {
  isExpired = false;
  beforeExpiry?: () => boolean;
  onExpired?: () => void;
  readonly holdsFrom: LogPosition;
  #isOpen = true;
  readonly #onClose: (view: OpenView) => void;

  constructor(
    readonly database: Database,
    readonly index: LogIndex,
    readonly namedAt: LogIndex,
    readonly presentAt: LogPosition,
    onClose: (view: OpenView) => void,
  ) {
    this.holdsFrom = database.oldestPosition ?? Infinity;
    this.#onClose = onClose;
  }

  requireRetained(): void {
    if (!this.isExpired) return;
    throw new NodeError(
      "view_expired",
      `Cannot continue reading ${this.database.name} at index ${this.index}: the Raft log reached its limit and ` +
        "this state was discarded; retry the read, or raise --log-bytes",
    );
  }

  close(): void {
    assert(this.#isOpen, () => `View of ${this.database.name} closed twice`);
    this.#isOpen = false;
    if (!this.isExpired) this.#onClose(this);
  }
}
