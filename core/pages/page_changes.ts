import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";
import type { Database } from "./database.ts";
import type { PagesBody } from "./entry_body.ts";

/** Hears what changes, in the order of the log: for an archive. */
export interface PageChanges {
  /** At the start of a node: changes that the `.db` file has. */
  read(id: DatabaseId, index: LogIndex, body: PagesBody): void;
  /**
   * @param before everything up to here was told before, or was not read at the start
   * @param timeMs of the last change
   */
  published(id: DatabaseId, before: LogIndex, timeMs: Milliseconds, versions: Float64Array): void;
  /** It was dropped or replaced. */
  dropped(database: Database): void;
  /** A drop or a rollback has taken a name from its database, and has given it to no other one. */
  freed(drop: { readonly name: string; readonly index: LogIndex; readonly timeMs: Milliseconds }): void;
  /** The databases are those of a catalog or a snapshot at the index: what was told before is void. */
  beginAt(index: LogIndex): void;
}
