import type { LogIndex } from "../base/ids.ts";
import type { Database, View } from "./database.ts";

/** A view as a plain `.db` file: what its first page says, and how long it is. */
export interface FileShape {
  readonly index: LogIndex;
  readonly pageCount: number;
  /** Nothing was written yet: the file has one page, which no entry holds. */
  readonly isEmpty: boolean;
}

export function fileShapeOf({ database, index, namedAt }: View): FileShape {
  const pageCount = database.pageCountAt(index);
  return {
    // An upload gets its name later than its pages.
    index: Math.max(index, namedAt),
    pageCount: Math.max(1, pageCount),
    isEmpty: pageCount === 0,
  };
}

/** The last change of a database that is published, of its pages or of its name. */
export function changeIndexOf(database: Database): LogIndex {
  return Math.max(database.published, database.namedAt());
}
