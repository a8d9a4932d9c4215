import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";
import type { Database } from "./database.ts";
import type { PagesBody } from "./entry_body.ts";
import type { FeedChunk } from "./feed.ts";

/** Receives database changes in log order, for the archive. */
export interface PageChanges {
  /** Called at startup for changes in the Raft log that the `.db` file already contains. */
  read(id: DatabaseId, index: LogIndex, body: PagesBody): void;
  /**
   * Called with newly published page versions.
   * @param before the index that these changes follow. Earlier changes were either already reported or not
   * read at startup.
   * @param timeMs the time of the last change
   */
  published(id: DatabaseId, before: LogIndex, timeMs: Milliseconds, versions: FeedChunk): void;
  /** Called when a database is dropped or replaced. */
  dropped(database: Database): void;
  /** Called when a drop or rollback leaves a name without a database. */
  freed(drop: { readonly name: string; readonly index: LogIndex; readonly timeMs: Milliseconds }): void;
  /**
   * Called when the databases are loaded from a catalog or snapshot at `index`. It invalidates all earlier
   * reports.
   */
  beginAt(index: LogIndex): void;
}
