import type { DatabaseId, LogIndex } from "../base/ids.ts";
import type { CheckpointCopy } from "./checkpoint_file.ts";
import { type CheckpointMeta, databaseFile } from "./checkpoint_meta.ts";
import type { Database } from "./database.ts";
import { PageIndex } from "./page_index.ts";
import type { FeedChunk } from "./feed.ts";

/** A request to update a database's `.db` file to its state at `index`. */
export interface CheckpointOrder {
  readonly databaseId: DatabaseId;
  readonly index: LogIndex;
  readonly file: string;
  readonly pageSize: number;
  /** The current checkpoint record, or undefined before the first checkpoint. */
  readonly record: CheckpointMeta | undefined;
  /** All page versions from the last checkpoint through `index`, in feed format. */
  readonly versions: readonly FeedChunk[];
}

/** A request to write a database's state at `index` to new files, leaving the database's own files unchanged. */
export interface BranchOrder extends CheckpointOrder {
  /** The base name of the new files. */
  readonly into: string;
}

/** @param index must not exceed the published index or the oldest index at which a view can still be opened */
export function orderCheckpoint(database: Database, index: LogIndex): CheckpointOrder {
  const { id: databaseId, fileName, pageSize, checkpoint, feed } = database;
  return {
    databaseId,
    index,
    file: databaseFile(fileName),
    pageSize,
    record: checkpoint.index === 0 ? undefined : { databaseId, pageSize, ...checkpoint },
    versions: feed.through(index),
  };
}

/**
 * Finds the latest version of each page. The cost grows with the number of versions, so do not call this
 * function on the main thread.
 */
export function planCheckpoint({ versions, ...order }: CheckpointOrder): CheckpointCopy {
  const { index, record } = order;
  const pages = new PageIndex(record?.index, record?.pageCount);
  for (const chunk of versions) pages.add(chunk, index);
  const pageCount = pages.pageCountAt(index);
  return {
    ...order,
    pageCount,
    // If there is no checkpoint record, keep no pages. Any existing file is left over from a dropped database
    // or an incomplete first copy.
    keepPageCount: record === undefined ? 0 : Math.min(pages.smallestPageCount(index), pageCount),
    versionOf: (pageNumber) => pages.findLogged(pageNumber, index),
  };
}
