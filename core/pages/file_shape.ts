import type { LogIndex } from "../base/ids.ts";
import type { Database, View } from "./database.ts";

/** The index and size of a view when it is exported as a plain `.db` file. */
export interface FileShape {
  readonly index: LogIndex;
  readonly pageCount: number;
  /** Whether the database was never written. The file then consists of one generated page. */
  readonly isEmpty: boolean;
}

export function fileShapeOf({ database, index, namedAt }: View): FileShape {
  const pageCount = database.pageCountAt(index);
  return {
    // Use the later of the last page change and the last name change. An uploaded database receives its name
    // after its pages are written.
    index: Math.max(index, namedAt),
    pageCount: Math.max(1, pageCount),
    isEmpty: pageCount === 0,
  };
}

/** Returns the index of the last published change to a database's pages or name. */
export function changeIndexOf(database: Database): LogIndex {
  return Math.max(database.published, database.namedAt());
}

/** See `Databases.schemaIndex`. */
export function schemaIndexOf(database: Database): LogIndex | null {
  const { index } = database.schemaChanges;
  return index > database.published && database.hasUnpublished ? null : Math.max(index, database.namedAt());
}
