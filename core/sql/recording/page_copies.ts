import type { LogIndex, PageNumber } from "../../base/ids.ts";
import type { ViewSource } from "../page_source.ts";

const COPIES_BYTES = 4 * 1024 * 1024;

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

  /** Equivalent to `source.readPage`. */
  readPage(source: ViewSource, pageNumber: PageNumber, into: Uint8Array): boolean {
    if (source !== this.#source || source.at !== this.#index) this.#moveTo(source);
    const copy = this.#pages.get(pageNumber);
    if (copy !== undefined) {
      into.set(copy);
      return true;
    }
    if (!source.readPage(pageNumber, into)) return false;
    if (this.#usedBytes + into.length > COPIES_BYTES) this.#clear();
    const memory = this.#memory ??= new Uint8Array(COPIES_BYTES);
    memory.set(into, this.#usedBytes);
    this.#pages.set(pageNumber, memory.subarray(this.#usedBytes, this.#usedBytes += into.length));
    return true;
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
