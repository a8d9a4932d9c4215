import type { PageNumber } from "../../base/ids.ts";
import type { DiskFile } from "../../base/ports.ts";
import type { CrcState } from "../ltx/crc64.ts";
import { lockPage } from "../ltx/header.ts";
import { type PackedPages, PagePacker } from "../ltx/packed_pages.ts";
import type { FilePages } from "./file_pages.ts";

/** Compresses pages for an archive file, skipping the lock page and any pages past the end. */
export function packPages(pages: FilePages, pageNumbers: Uint32Array, crc: CrcState): PackedPages {
  const { pageSize } = pages;
  const packer = new PagePacker(pageSize, pageNumbers.length, crc);
  for (const pageNumber of pageNumbers) {
    const page = pageNumber === lockPage(pageSize) ? undefined : pages.read(pageNumber);
    if (page !== undefined) packer.add(pageNumber, page);
  }
  return packer.finish();
}

/**
 * Returns the first page in the range that differs between `pages` and `file`, or that exists in only one of
 * them. The lock page is ignored.
 */
export function findDifference(
  pages: FilePages,
  file: Pick<DiskFile, "readAt">,
  first: PageNumber,
  count: number,
): PageNumber | undefined {
  const { pageSize } = pages;
  const other = new Uint8Array(pageSize);
  for (let pageNumber = first; pageNumber < first + count; pageNumber++) {
    const page = pages.read(pageNumber);
    const length = file.readAt(other, (pageNumber - 1) * pageSize);
    if (length !== (page?.length ?? 0)) return pageNumber;
    if (page === undefined) return undefined;
    if (pageNumber !== lockPage(pageSize) && !hasSameBytes(page, other)) return pageNumber;
  }
  return undefined;
}

/** Compares two pages. Their length must be a multiple of four. */
function hasSameBytes(one: Uint8Array, other: Uint8Array): boolean {
  const [a, b] = [one, other].map(({ buffer, length }) => new Uint32Array(buffer, 0, length / 4));
  return (a as Uint32Array).every((word, i) => word === (b as Uint32Array)[i]);
}
