import { RecentMap } from "../base/collections/recent_map.ts";
import type { SumBlock } from "./page_sums.ts";

/** The memory for the checksums of small databases. It covers about 1,000 databases of 512 KiB. */
const SMALL_SUMS_BYTES = 1024 * 1024;

/** Holds file descriptors that it can close at any time and reopen on its next read. */
export interface FileHolder {
  closeFiles(): void;
}

/**
 * Limits how many databases have open files on one thread. Each has at most two: `.db` and `.sum`. It also holds
 * the caches that the thread's page sources share.
 */
export class OpenFiles {
  /** See `PageSumReader`. */
  readonly smallSums = new RecentMap<string, SumBlock>(SMALL_SUMS_BYTES);
  /** The page 1 that was last read from a `.db` file. Opening a session reads it up to five times. */
  firstPage: { readonly holder: FileHolder; readonly bytes: Uint8Array } | undefined;
  readonly #countMax: number;
  /** Least recently used first. */
  readonly #holders = new Set<FileHolder>();
  #last: FileHolder | undefined;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Must be called before the holder opens or reads a file. */
  use(holder: FileHolder): void {
    if (holder === this.#last) return;
    this.#last = holder;
    this.#holders.delete(holder);
    this.#holders.add(holder);
    for (const oldest of this.#holders) {
      if (this.#holders.size <= this.#countMax) return;
      this.close(oldest);
    }
  }

  close(holder: FileHolder): void {
    if (holder === this.#last) this.#last = undefined;
    if (holder === this.firstPage?.holder) this.firstPage = undefined;
    this.#holders.delete(holder);
    holder.closeFiles();
  }
}
