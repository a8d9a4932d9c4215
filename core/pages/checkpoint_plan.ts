import type { DatabaseId, GroupId, LogIndex } from "../base/ids.ts";
import type { CheckpointCopy } from "./checkpoint_file.ts";
import { type CheckpointMeta, databaseFile } from "./checkpoint_meta.ts";
import type { Database } from "./database.ts";
import { PageIndex } from "./page_index.ts";

/** Asks for the `.db` file of a database to be brought to the state at `index`. */
export interface CheckpointOrder {
  readonly groupId: GroupId;
  readonly databaseId: DatabaseId;
  readonly index: LogIndex;
  readonly file: string;
  readonly pageSize: number;
  /** What it says beside the file; undefined when nothing was checkpointed. */
  readonly record: CheckpointMeta | undefined;
  /** All since then, up to `index`, as the feed of the database has them. */
  readonly versions: readonly Float64Array[];
}

/** Asks for the same in new files, which leave those of the database as they are. */
export interface BranchOrder extends CheckpointOrder {
  /** Name of the new files. */
  readonly into: string;
}

/** @param index not above the published index, nor above what any view may still be opened at */
export function orderCheckpoint(database: Database, index: LogIndex): CheckpointOrder {
  const { groupId, id: databaseId, fileName, pageSize, checkpoint, feed } = database;
  return {
    groupId,
    databaseId,
    index,
    file: databaseFile(fileName),
    pageSize,
    record: checkpoint.index === 0 ? undefined : { databaseId, pageSize, ...checkpoint },
    versions: feed.through(index),
  };
}

/** Finds the newest version of each page. Its time grows with their number: not for the main thread. */
export function planCheckpoint({ versions, ...order }: CheckpointOrder): CheckpointCopy {
  const { index, record } = order;
  const pages = new PageIndex(record?.index, record?.pageCount);
  for (const chunk of versions) pages.add(chunk, index);
  const pageCount = pages.pageCountAt(index);
  return {
    ...order,
    pageCount,
    // A file without a record is what a dropped database or an unfinished first copy left: nothing of it counts.
    keepPageCount: record === undefined ? 0 : Math.min(pages.smallestPageCount(index), pageCount),
    ...pages.newestAt(index),
  };
}
