import type { LogIndex } from "../base/ids.ts";
import type { Database, View } from "./database.ts";

/** A view as a plain `.db` file: what its first page says, and how long it is. */
export interface FileShape {
  readonly index: LogIndex;
  readonly pageCount: number;
  /** Nothing was written yet: the file has one page, which no entry holds. */
  readonly isEmpty: boolean;
}

export function fileShapeOf({ database, index }: View): FileShape {
  const pageCount = database.pageCountAt(index);
  return {
    index: changeIndexOf(database, index),
    pageCount: Math.max(1, pageCount),
    isEmpty: pageCount === 0,
  };
}

/** The last change of a database that a view at the index shows. An upload gets its name later than its pages. */
export function changeIndexOf(database: Database, index: LogIndex = database.published): LogIndex {
  return Math.max(index, database.visibleFrom ?? database.id);
}
