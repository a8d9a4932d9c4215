import { NodeError } from "../../base/errors.ts";
import type { EndOfTurn } from "../../base/ports.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { WatchedDatabases, WatchListener } from "../../service/databases.ts";

interface Watch {
  readonly databases: WatchedDatabases;
  readonly listener: WatchListener;
  readonly onEnd: ((error: NodeError) => void) | undefined;
}

/** The key under which all watches with a predicate are stored. No database has an empty name. */
const BY_PREDICATE = "";

/**
 * Implements `Databases.watch`. Listeners run at the end of the event loop turn, so they never run inside the
 * Raft driver, and several changes to one database cause one call.
 */
export class DatabaseWatches {
  readonly #store: PageStore;
  readonly #endOfTurn: EndOfTurn;
  readonly #watches = new Map<string, Set<Watch>>();
  /** The names that changed since the listeners last ran. */
  #changed = new Set<string>();
  #isScheduled = false;

  constructor(store: PageStore, endOfTurn: EndOfTurn) {
    this.#store = store;
    this.#endOfTurn = endOfTurn;
    store.onChanged = (name) => {
      if (this.#watches.has(name) || this.#watches.has(BY_PREDICATE)) this.#changed.add(name);
    };
  }

  get isEmpty(): boolean {
    return this.#watches.size === 0;
  }

  add(databases: WatchedDatabases, listener: WatchListener, onEnd?: Watch["onEnd"]): () => void {
    const key = typeof databases === "string" ? databases : BY_PREDICATE;
    const watch = { databases, listener, onEnd };
    const watches = this.#watches.get(key) ?? new Set();
    this.#watches.set(key, watches.add(watch));
    return () => {
      if (watches.delete(watch) && watches.size === 0) this.#watches.delete(key);
    };
  }

  /** Call when the changes that the store reported are readable. */
  onPublished(): void {
    if (this.#changed.size === 0 || this.#isScheduled) return;
    this.#isScheduled = true;
    this.#endOfTurn(() => this.#notify());
  }

  /** Ends every watch, because this node will publish no further changes. */
  endAll(error: NodeError): void {
    for (const [key, watches] of [...this.#watches]) {
      const ended = [...watches];
      this.#watches.delete(key);
      watches.clear();
      for (const { onEnd } of ended) onEnd?.(error);
    }
  }

  #notify(): void {
    const changed = this.#changed;
    this.#changed = new Set();
    this.#isScheduled = false;
    for (const name of changed) {
      this.#notifyEach(this.#watches.get(name), name);
      this.#notifyEach(this.#watches.get(BY_PREDICATE), name);
    }
  }

  #notifyEach(watches: ReadonlySet<Watch> | undefined, name: string): void {
    if (watches === undefined) return;
    // Iterate over a copy, because a listener may start or stop watches.
    for (const watch of [...watches]) {
      const { databases, listener } = watch;
      if (!watches.has(watch) || !(typeof databases === "string" ? databases === name : databases(name))) {
        continue;
      }
      listener(name, this.#store.publishedIndex);
    }
  }
}

export function watchStopped(): NodeError {
  return new NodeError("stopping", "Cannot watch a database: the node is stopping; use another node");
}
