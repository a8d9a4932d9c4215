/** Checks that a mount's pages form a readable file. Like `checkOutsidePages`, it ignores their contents. */
import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { changedSetting, pageSizeOf } from "../../pages/database_header.ts";
import type { MountCommitPart } from "../../service/mounts.ts";
import { rejected, validPageCount } from "../writes/outside_pages.ts";

/** SQLite's own limit. */
const PAGE_COUNT_MAX = 0xffff_fffe;

/** @param previous the last page of the transaction's earlier parts, or 0 */
export function checkPages(
  { pageNumbers, pages, pageSize, pageCount }: MountCommitPart,
  previous: PageNumber,
): void {
  if (pages.length === 0 || pages.length > LIMITS.mountPartBytesMax) {
    throw rejected(`a part has ${pages.length} bytes, but must have 1 to ${LIMITS.mountPartBytesMax}`);
  }
  if (pages.length !== pageNumbers.length * pageSize) {
    throw rejected(`${pages.length} bytes are not ${pageNumbers.length} pages of ${pageSize} bytes`);
  }
  if (pageCount > PAGE_COUNT_MAX) throw rejected(`a database cannot have ${pageCount} pages`);
  for (const pageNumber of pageNumbers) {
    if (pageNumber <= previous) throw rejected(`page ${pageNumber} cannot follow page ${previous}`);
    if (pageNumber > pageCount) {
      throw rejected(`there is no page ${pageNumber} in a database of ${pageCount} pages`);
    }
    previous = pageNumber;
  }
}

/**
 * @param before the header before the transaction, or undefined if the database was never written
 * @param after the header after the transaction
 */
export function checkHeader(part: MountCommitPart, before: Uint8Array | undefined, after: Uint8Array): void {
  const pageSize = pageSizeOf(after);
  if (pageSize === undefined) {
    throw rejected("page 1 does not begin with a SQLite header; encrypted databases cannot be mounted");
  }
  const changed = before && changedSetting(before, after);
  if (changed !== undefined) {
    throw rejected(
      `the ${changed} of ${part.database} cannot change. Set it before the first write, or change it in a ` +
        "backup and restore that while the database is not mounted",
    );
  }
  if (pageSize !== part.pageSize) {
    throw rejected(
      `the pages have ${part.pageSize} bytes, but the page size of ${part.database} is ${pageSize}`,
    );
  }
  const pageCount = validPageCount(after) ?? 0;
  if (pageCount > part.pageCount) {
    throw rejected(`the header counts ${pageCount} pages, but the file has only ${part.pageCount}`);
  }
}
