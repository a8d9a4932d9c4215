import type { Database } from "../../core/pages/database.ts";
import { PageIndex } from "../../core/pages/page_index.ts";

/** Builds a database's page index from its checkpoint and all later page versions. */
export function pageIndexOf(database: Database): PageIndex {
  const { checkpoint, feed } = database;
  const pages = new PageIndex(checkpoint.index, checkpoint.pageCount);
  for (const versions of feed.through(Infinity)) pages.add(versions, 0);
  return pages;
}

/** Returns the latest logged version of each page that exists at `at`, in page order. */
export function newestAt(pages: PageIndex, at: number) {
  const pageNumbers = Array.from({ length: pages.pageCountAt(at) }, (_, i) => i + 1)
    .filter((pageNumber) => pages.findLogged(pageNumber, at) !== undefined);
  const versions = pageNumbers.map((pageNumber) => pages.findLogged(pageNumber, at)!);
  return {
    pageNumbers,
    positions: versions.map(({ position }) => position),
    checksums: versions.map(({ checksum }) => checksum),
  };
}
