import type { Database } from "../../core/pages/database.ts";
import { PageIndex } from "../../core/pages/page_index.ts";

/** Builds a database's page index from its checkpoint and all later page versions. */
export function pageIndexOf(database: Database): PageIndex {
  const { checkpoint, feed } = database;
  const pages = new PageIndex(checkpoint.index, checkpoint.pageCount);
  for (const versions of feed.through(Infinity)) pages.add(versions, 0);
  return pages;
}
