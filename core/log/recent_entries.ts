import type { LogIndex } from "../base/ids.ts";
import type { Entry } from "../raft/message.ts";

/** The approximate memory overhead of an Entry, excluding its data. */
const ENTRY_OVERHEAD_BYTES = 128;
/** Entries that leave the cache this soon are freed by a minor garbage collection. Later, it takes a full one. */
const SHRUNK_BYTES_MAX = 512 * 1024;

/** A size-bounded cache of the most recent entries, which serves up-to-date followers without disk reads. */
export class RecentEntries {
  readonly #bytesMax: number;
  /** Consecutive entries. The slots before `#head` have been evicted. */
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Adds entries, which must directly follow the cached ones. */
  push(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#entries.push(entry);
      this.#bytes += cost(entry);
    }
    while (this.#bytes > this.#bytesMax) this.#dropFirst();
    if (this.#head > 1024 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Evicts all but the newest entries, and none after `index`. */
  shrink(index: LogIndex): void {
    while (this.#bytes > SHRUNK_BYTES_MAX && this.firstIndex <= index) this.#dropFirst();
  }

  /** The first cached index, or Infinity if the cache is empty. */
  get firstIndex(): LogIndex {
    return this.#entries[this.#head]?.index ?? Infinity;
  }

  get(index: LogIndex): Entry | undefined {
    const first = this.#entries[this.#head];
    return first === undefined || index < first.index
      ? undefined
      : this.#entries[this.#head + index - first.index];
  }

  truncateFrom(index: LogIndex): void {
    for (
      let last = this.#entries.at(-1);
      last !== undefined && last.index >= index;
      last = this.#entries.at(-1)
    ) {
      this.#bytes -= cost(last);
      this.#entries.pop();
    }
    if (this.#head >= this.#entries.length) this.clear();
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.#bytes = 0;
  }

  #dropFirst(): void {
    this.#bytes -= cost(this.#entries[this.#head] as Entry);
    this.#entries[this.#head++] = undefined;
  }
}

function cost(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}
