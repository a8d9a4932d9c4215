import { assert } from "../../base/assert.ts";
import { LIMITS } from "../../base/limits.ts";
import { encodePart, framesPerEntry, type PagesBodyOptions } from "../../pages/entry_body.ts";
import type { SpilledPages } from "../../sql/writer/wal_memory.ts";

/** Describes a commit whose pages stay in the executor until the main thread requests them. */
export interface PartsSummary {
  readonly count: number;
  /** The total size of the changed pages. */
  readonly bytes: number;
  /** The size of the database after the commit, in pages. */
  readonly pageCount: number;
  /** Whether the transaction would also have succeeded without spilling. */
  readonly fitsInMemory: boolean;
}

/** Encodes the log entries of a spilled transaction one at a time. */
export class TransactionParts {
  readonly summary: PartsSummary;
  readonly #pages: SpilledPages;
  readonly #options: PagesBodyOptions;
  readonly #pagesPerPart: number;
  readonly #buffer: Uint8Array;

  constructor(
    pages: SpilledPages,
    options: PagesBodyOptions,
    memoryBytesMax: number = LIMITS.transactionBytesMax,
  ) {
    const { pageSize, pageCount, entryBytesMax } = options;
    this.#pages = pages;
    this.#options = options;
    this.#pagesPerPart = framesPerEntry(pageSize, Math.min(entryBytesMax, LIMITS.transactionPartBytesMax));
    this.#buffer = new Uint8Array(this.#pagesPerPart * pageSize);
    const count = Math.ceil(pages.count / this.#pagesPerPart);
    const bytes = pages.count * pageSize;
    this.summary = { count, bytes, pageCount, fitsInMemory: bytes <= memoryBytesMax };
  }

  /** @param wallMs the current time, because the transaction takes effect with its last part */
  encode(part: number, wallMs: number): Uint8Array {
    const { count } = this.summary;
    assert(part < count, () => `Part ${part} of ${count} was requested`);
    const { pageSize } = this.#options;
    const first = part * this.#pagesPerPart;
    const frames = Array.from({ length: Math.min(this.#pagesPerPart, this.#pages.count - first) }, (_, i) => {
      const bytes = this.#buffer.subarray(i * pageSize, (i + 1) * pageSize);
      return { pageNumber: this.#pages.read(first + i, bytes), bytes };
    });
    // Do this while the executor counts as busy, so that no other work waits for it.
    if (part === count - 1) this.#pages.release();
    return encodePart(frames, { ...this.#options, wallMs }, part === 0, part === count - 1);
  }
}
