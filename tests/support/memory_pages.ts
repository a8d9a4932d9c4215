import type { LogIndex, PageNumber } from "../../core/base/ids.ts";
import type { ViewSource } from "../../core/sql/page_source.ts";
import type { PageImage } from "../../core/sql/writer/wal_memory.ts";

interface PageVersion {
  readonly index: LogIndex;
  readonly bytes: Uint8Array;
}

/** A minimal page store with views. It keeps every version of every page of one database, by log index. */
export class MemoryPages {
  readonly pageSize: number;
  readonly #pages = new Map<PageNumber, PageVersion[]>();
  readonly #sizes: { index: LogIndex; pageCount: number }[] = [{ index: 0, pageCount: 0 }];
  /** The number of page reads so far. */
  reads = 0;

  constructor(pageSize = 4096) {
    this.pageSize = pageSize;
  }

  /** Creates a store whose state at `index` is the given `.db` file. */
  static fromFile(file: Uint8Array, index: LogIndex): MemoryPages {
    const declared = new DataView(file.buffer, file.byteOffset).getUint16(16);
    const store = new MemoryPages(declared === 1 ? 65_536 : declared);
    const pageCount = file.length / store.pageSize;
    const pages = Array.from({ length: pageCount }, (_, position) => ({
      pageNumber: position + 1,
      bytes: file.subarray(position * store.pageSize, (position + 1) * store.pageSize),
    }));
    store.append(index, pages, pageCount);
    return store;
  }

  get tip(): LogIndex {
    return this.#sizes.at(-1)!.index;
  }

  append(index: LogIndex, pages: readonly PageImage[], pageCount: number): void {
    if (index <= this.tip) throw new Error(`Cannot append index ${index}: the tip is ${this.tip}`);
    for (const { pageNumber, bytes } of pages) {
      if (bytes.length !== this.pageSize) throw new Error(`Page ${pageNumber} has ${bytes.length} bytes`);
      if (pageNumber > pageCount) {
        throw new Error(`Page ${pageNumber} is beyond the database's ${pageCount} pages`);
      }
      const versions = this.#pages.get(pageNumber);
      const version = { index, bytes: bytes.slice() };
      if (versions === undefined) this.#pages.set(pageNumber, [version]);
      else versions.push(version);
    }
    this.#sizes.push({ index, pageCount });
  }

  pageCountAt(index: LogIndex): number {
    return this.#sizes.findLast((size) => size.index <= index)?.pageCount ?? 0;
  }

  pageAt(pageNumber: PageNumber, index: LogIndex): Uint8Array | undefined {
    return this.#pages.get(pageNumber)?.findLast((version) => version.index <= index)?.bytes;
  }

  /** Returns a page source that has its own position in the log. The position starts at the latest index. */
  source(): ViewSource {
    const source: ViewSource = {
      pageSize: this.pageSize,
      at: Infinity,
      pageCount: () => this.pageCountAt(source.at),
      writtenBetween: (one, other) =>
        [...this.#pages.keys()].filter((page) => this.pageAt(page, one) !== this.pageAt(page, other)),
      readPage: (pageNumber, into) => {
        this.reads += 1;
        const bytes = pageNumber > source.pageCount() ? undefined : this.pageAt(pageNumber, source.at);
        if (bytes === undefined) return false;
        into.set(bytes);
        return true;
      },
    };
    return source;
  }

  /** Returns the database as a `.db` file, with zeros for missing pages. */
  toFile(index: LogIndex): Uint8Array {
    const pageCount = this.pageCountAt(index);
    const file = new Uint8Array(pageCount * this.pageSize);
    for (let pageNumber = 1; pageNumber <= pageCount; pageNumber += 1) {
      const bytes = this.pageAt(pageNumber, index);
      if (bytes !== undefined) file.set(bytes, (pageNumber - 1) * this.pageSize);
    }
    return file;
  }
}
