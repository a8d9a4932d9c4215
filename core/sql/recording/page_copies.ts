import type { LogIndex, PageNumber } from "../../base/ids.ts";
import type { ViewSource } from "../page_source.ts";

export const COPIES_BYTES = 4 * 1024 * 1024;

/**
 * Holds recently read pages of one database outside SQLite. A query whose reads are recorded starts with an
 * empty SQLite cache, and these copies save it from reading and verifying the same pages again.
 */
export class PageCopies {
  #memory: Uint8Array | undefined;
  #usedBytes = 0;
  readonly #pages = new Map<PageNumber, Uint8Array>();
  #source: ViewSource | undefined;
  #index: LogIndex = 0;

  /** The result is valid until another page is requested. A page that does not exist reads as zeros. */
  page(source: ViewSource, pageNumber: PageNumber): Uint8Array {
    if (source !== this.#source || source.at !== this.#index) this.#moveTo(source);
    let copy = this.#pages.get(pageNumber);
    if (copy !== undefined) return copy;
    if (this.#usedBytes + source.pageSize > COPIES_BYTES) this.#clear();
    const memory = this.#memory ??= new Uint8Array(COPIES_BYTES);
    copy = memory.subarray(this.#usedBytes, this.#usedBytes + source.pageSize);
    if (!source.readPage(pageNumber, copy)) return copy.fill(0);
    this.#usedBytes += copy.length;
    this.#pages.set(pageNumber, copy);
    return copy;
  }

  #moveTo(source: ViewSource): void {
    const changed = source === this.#source ? source.changedBetween?.(this.#index, source.at) : undefined;
    if (changed === undefined) this.#clear();
    else for (const pageNumber of changed) this.#pages.delete(pageNumber);
    this.#source = source;
    this.#index = source.at;
  }

  #clear(): void {
    this.#pages.clear();
    this.#usedBytes = 0;
  }
}
