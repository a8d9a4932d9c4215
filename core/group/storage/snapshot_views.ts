import { mustHave } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import type { Catalog } from "../../pages/catalog.ts";
import type { Database, View } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { SnapshotDatabase } from "../call_types.ts";

interface Opened extends Pick<SnapshotDatabase, "pageCount" | "index"> {
  readonly view?: View;
}

/**
 * Views of all databases, at the index that was published when this object was created. The views are opened
 * in batches, because opening 100,000 in one event loop turn could stall a leader long enough to lose
 * leadership. If a database is about to change, its view is opened immediately.
 */
export class SnapshotViews {
  readonly #store: PageStore;
  readonly #catalog: Catalog;
  readonly #opened = new Map<DatabaseId, Opened>();
  readonly #beforePublish = (database: Database): void => {
    const { index } = this.#catalog;
    if (database.id <= index && (database.droppedAt ?? Infinity) > index) this.#open(database);
  };

  constructor(store: PageStore) {
    this.#store = store;
    this.#catalog = store.catalog();
  }

  /**
   * Call once, in the same turn as the constructor. Always call `close` afterward, even on failure.
   * @param isOlder whether the receiver runs a version without rollbacks. If so, a renamed database is
   * reported as changed, because that version would otherwise keep the database's files and overwrite them
   * @throws NodeError if the snapshot should be retried
   */
  async open(clock: Clock, isOlder: boolean): Promise<SnapshotDatabase[]> {
    const { beforePublish, uncopied } = this.#store;
    // Open uncopied branches now, because they change without a log entry when their copy finishes.
    for (const branch of uncopied.keys()) this.#beforePublish(branch);
    beforePublish.add(this.#beforePublish);
    const databases: SnapshotDatabase[] = [];
    for (const known of this.#catalog.databases) {
      const { pageCount, index } = this.#opened.get(known.id) ??
        this.#open(mustHave(this.#store.get(known.id), "a database in the catalog"));
      const namedAt = isOlder ? known.visibleFrom ?? 0 : 0;
      if (
        databases.push({ ...known, pageCount, index: Math.max(index, namedAt) }) %
            LIMITS.databasesListedPerTurn > 0
      ) continue;
      await new Promise<void>((resolve) => void clock.after(0, resolve));
      if (!beforePublish.has(this.#beforePublish)) {
        throw new NodeError(
          "view_expired",
          "The snapshot expired while it was being opened; start a new one",
        );
      }
    }
    beforePublish.delete(this.#beforePublish);
    return databases;
  }

  get(id: DatabaseId): View | undefined {
    return this.#opened.get(id)?.view;
  }

  close(): void {
    this.#store.beforePublish.delete(this.#beforePublish);
    for (const { view } of this.#opened.values()) view?.close();
    this.#opened.clear();
  }

  #open(database: Database): Opened {
    const opened = this.#opened.get(database.id) ?? openPresent(database);
    this.#opened.set(database.id, opened);
    return opened;
  }
}

/** An uncopied branch with no writes is read from its source. A branch with writes must be copied first. */
function openPresent(database: Database): Opened {
  const { id, origin, published } = database;
  // The entry that drops the branch is committed, but this node has restarted and does not know that yet.
  if (origin !== undefined && origin.source === undefined) return { pageCount: 0, index: 0 };
  const source = published === 0 ? origin?.source : undefined;
  const view = source === undefined ? database.openView() : source.openView(id);
  return {
    view,
    pageCount: view.database.pageCountAt(view.index),
    index: origin === undefined ? published : id,
  };
}
