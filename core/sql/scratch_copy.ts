import type { PageNumber } from "../base/ids.ts";
import { changeCounterOf, keepSqliteVersion, presentAsView } from "../pages/database_header.ts";
import type { EngineFile, EngineFileKind, EngineFileSystem } from "./engine.ts";
import type { PageSource } from "./page_source.ts";
import { TemporaryFile, type TemporarySpace } from "./temporary_file.ts";
import type { PageImage } from "./writer/wal_memory.ts";

/**
 * A file system with a writable copy of a database. The changed pages and the rollback journal are temporary files,
 * so a change can have any size, and the source is only read.
 */
export class ScratchCopy implements EngineFileSystem {
  readonly temporarySpace: TemporarySpace;
  readonly #source: PageSource;
  readonly #changes: TemporaryFile;
  /** The offset of each changed page in `#changes`. */
  readonly #offsets = new Map<PageNumber, number>();
  readonly #firstPage: Uint8Array;
  readonly #page: Uint8Array;
  #pageCount: number;

  constructor(source: PageSource, temporarySpace: TemporarySpace) {
    this.temporarySpace = temporarySpace;
    this.#source = source;
    this.#changes = new TemporaryFile(temporarySpace);
    this.#pageCount = source.pageCount();
    this.#page = new Uint8Array(source.pageSize);
    this.#firstPage = new Uint8Array(source.pageSize);
    source.readPage(1, this.#firstPage);
    presentAsView(this.#firstPage, changeCounterOf(this.#firstPage), this.#pageCount);
  }

  get pageCount(): number {
    return this.#pageCount;
  }

  open(kind: EngineFileKind): EngineFile {
    if (kind !== "database") return new TemporaryFile(this.temporarySpace);
    const { pageSize } = this.#source;
    return {
      read: (into, offset) => {
        const pageNumber = Math.floor(offset / pageSize) + 1;
        if (pageNumber > this.#pageCount) return 0;
        into.set(this.#read(pageNumber).subarray(offset % pageSize, offset % pageSize + into.length));
        return into.length;
      },
      write: (bytes, offset) => this.#write(offset / pageSize + 1, bytes),
      truncate: (size) => this.#pageCount = size / pageSize,
      size: () => this.#pageCount * pageSize,
      committed: () => {},
      close: () => {},
    };
  }

  exists(kind: EngineFileKind): boolean {
    return kind === "database";
  }

  /** Page 1 keeps the source's SQLite version, which shows that the source's other indexes may be outdated. */
  *changedPages(): Generator<PageImage> {
    for (const pageNumber of this.#offsets.keys()) {
      if (pageNumber > this.#pageCount) continue;
      const bytes = this.#read(pageNumber).slice();
      if (pageNumber === 1) keepSqliteVersion(bytes, this.#firstPage);
      yield { pageNumber, bytes };
    }
  }

  close(): void {
    this.#changes.close();
    this.temporarySpace.spill?.closeAll();
  }

  /** The result is valid until the next call. */
  #read(pageNumber: PageNumber): Uint8Array {
    const offset = this.#offsets.get(pageNumber);
    if (offset !== undefined) this.#changes.read(this.#page, offset);
    else if (pageNumber === 1) return this.#firstPage;
    else if (!this.#source.readPage(pageNumber, this.#page)) this.#page.fill(0);
    return this.#page;
  }

  #write(pageNumber: PageNumber, bytes: Uint8Array): boolean {
    const offset = this.#offsets.get(pageNumber) ?? this.#changes.size();
    if (!this.#changes.write(bytes, offset)) return false;
    this.#offsets.set(pageNumber, offset);
    this.#pageCount = Math.max(this.#pageCount, pageNumber);
    return true;
  }
}
