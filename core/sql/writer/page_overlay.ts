import type { PageNumber } from "../../base/ids.ts";

/** A batch's sequence number within one writer session, starting at 1. */
export type BatchNumber = number;

interface OverlayPage {
  readonly bytes: Uint8Array;
  /** The batch that the page source must receive before it can serve this page. */
  readonly batch: BatchNumber;
}

/**
 * Holds pages that have left the writer's WAL but that the page source cannot serve yet. A checkpoint moves
 * pages here. They stay until their batch has been written to the Raft log and indexed.
 *
 * SQLite reads from the WAL first, then from the overlay, then from the page source. This order always finds
 * the newest version of a page:
 * - A version in the WAL was committed after the last checkpoint, so it is newer than the overlay's version.
 * - A version in the overlay was the newest at that checkpoint, so it is at least as new as the source's.
 * - The overlay drops a version only after the source has received its batch. Any later version is in the
 * WAL, or in the overlay under a later batch.
 */
export class PageOverlay {
  readonly #pages = new Map<PageNumber, OverlayPage>();
  #locatedBatch: BatchNumber = 0;

  get size(): number {
    return this.#pages.size;
  }

  get(pageNumber: PageNumber): Uint8Array | undefined {
    return this.#pages.get(pageNumber)?.bytes;
  }

  /** Stores a copy of the page, unless the source already has it. */
  put(pageNumber: PageNumber, bytes: Uint8Array, batch: BatchNumber): void {
    if (batch <= this.#locatedBatch) {
      this.#pages.delete(pageNumber);
      return;
    }
    this.#pages.set(pageNumber, { bytes: bytes.slice(), batch });
  }

  /** Drops all pages beyond the database's new size. */
  cut(pageCount: number): void {
    for (const pageNumber of this.#pages.keys()) if (pageNumber > pageCount) this.#pages.delete(pageNumber);
  }

  /** Records that the page source can now serve all batches up to and including this one. */
  located(batch: BatchNumber): void {
    if (batch <= this.#locatedBatch) return;
    this.#locatedBatch = batch;
    for (const [pageNumber, page] of this.#pages) if (page.batch <= batch) this.#pages.delete(pageNumber);
  }
}
