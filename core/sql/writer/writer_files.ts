import { assert } from "../../base/assert.ts";
import { emptyDatabasePage, presentAsWal } from "../../pages/database_header.ts";
import { type EngineFile, type EngineFileKind, type EngineFileSystem } from "../engine.ts";
import { type BatchNumber, PageOverlay } from "./page_overlay.ts";
import type { PageSource } from "../page_source.ts";
import { TemporaryFile, type TemporarySpace } from "../temporary_file.ts";
import { type PageImage, WalMemory } from "./wal_memory.ts";

interface WriterFilesOptions {
  readonly source: PageSource;
  /** The page size for a new database. An existing database uses the source's page size. */
  readonly pageSize: number;
  readonly transactionBytesMax: number;
  readonly walBytesMax: number;
  readonly temporarySpace: TemporarySpace;
}

/**
 * The writer's file system, which writes only temporary files to disk. The database file reads from
 * the page source, at the last appended log index. Call `takePages` to collect the committed pages.
 */
export class WriterFiles implements EngineFileSystem {
  readonly temporarySpace: TemporarySpace;
  readonly wal: WalMemory;
  readonly #database: WriterDatabaseFile;

  constructor(options: WriterFilesOptions) {
    const { source } = options;
    const isNew = source.pageCount() === 0;
    const pageSize = isNew ? options.pageSize : source.pageSize;
    this.temporarySpace = options.temporarySpace;
    this.wal = new WalMemory(
      pageSize,
      Math.max(1, source.pageCount()),
      options.transactionBytesMax,
      options.walBytesMax,
    );
    this.#database = new WriterDatabaseFile(source, pageSize, this.wal);
  }

  open(kind: EngineFileKind): EngineFile {
    if (kind === "database") return this.#database;
    if (kind === "wal") return this.wal;
    assert(kind === "temporary", "The writer opened a rollback journal: it is not in WAL mode");
    return new TemporaryFile(this.temporarySpace);
  }

  exists(kind: EngineFileKind): boolean {
    return kind === "database";
  }

  /** Returns the pages committed since the last call, for replication. */
  takePages(batch: BatchNumber): PageImage[] {
    return this.#database.withFirstPage(this.wal.takePages(), batch);
  }

  /** Called after each commit. */
  set onCommit(onCommit: () => void) {
    this.#database.onCommit = onCommit;
  }

  located(batch: BatchNumber): void {
    this.#database.overlay.located(batch);
  }
}

/**
 * The writer's database file. A checkpoint writes only pages from `#lastBatch` or earlier batches to this
 * file.
 */
class WriterDatabaseFile implements EngineFile {
  readonly overlay = new PageOverlay();
  readonly #source: PageSource;
  readonly #pageSize: number;
  readonly #wal: WalMemory;
  readonly #scratch: Uint8Array;
  #pageCount: number;
  /** The generated page 1 of a new database. It is kept until `takePages` has returned it. */
  #firstPage: Uint8Array | undefined;
  #lastBatch: BatchNumber = 0;
  onCommit: () => void = () => {};

  constructor(source: PageSource, pageSize: number, wal: WalMemory) {
    this.#source = source;
    this.#pageSize = pageSize;
    this.#wal = wal;
    this.#scratch = new Uint8Array(pageSize);
    this.#pageCount = source.pageCount();
    if (this.#pageCount > 0) return;
    this.#pageCount = 1;
    this.#firstPage = emptyDatabasePage(pageSize);
    this.overlay.put(1, this.#firstPage, Infinity);
  }

  withFirstPage(pages: PageImage[], batch: BatchNumber): PageImage[] {
    this.#lastBatch = batch;
    const firstPage = this.#firstPage;
    if (pages.length === 0 || firstPage === undefined) return pages;
    this.#firstPage = undefined;
    this.overlay.put(1, firstPage, batch);
    return pages[0]!.pageNumber === 1 ? pages : [{ pageNumber: 1, bytes: firstPage }, ...pages];
  }

  read(into: Uint8Array, offset: number): number {
    const pageNumber = Math.floor(offset / this.#pageSize) + 1;
    if (pageNumber > this.#pageCount) return 0;
    const start = offset % this.#pageSize;
    if (start === 0 && into.length === this.#pageSize) {
      this.#readPage(pageNumber, into);
      return into.length;
    }
    const length = Math.min(into.length, this.#pageSize - start);
    assert(
      length === into.length,
      () => `SQLite read ${into.length} bytes at offset ${offset}, across a page boundary`,
    );
    this.#readPage(pageNumber, this.#scratch);
    into.set(this.#scratch.subarray(start, start + length));
    return length;
  }

  #readPage(pageNumber: number, into: Uint8Array): void {
    const overlaid = this.overlay.get(pageNumber);
    if (overlaid !== undefined) into.set(overlaid);
    else if (!this.#source.readPage(pageNumber, into)) into.fill(0);
    if (pageNumber === 1) presentAsWal(into);
  }

  /** Only checkpoints write to the database file, and they always write whole pages. */
  write(bytes: Uint8Array, offset: number): boolean {
    // A checkpoint would load a spilled transaction into memory.
    if (this.#wal.hasSpilledCommit) return false;
    assert(
      offset % this.#pageSize === 0 && bytes.length === this.#pageSize,
      () => `SQLite wrote ${bytes.length} bytes at offset ${offset} of the database, expected a whole page`,
    );
    const pageNumber = offset / this.#pageSize + 1;
    this.overlay.put(pageNumber, bytes, this.#lastBatch);
    this.#pageCount = Math.max(this.#pageCount, pageNumber);
    return true;
  }

  truncate(size: number): void {
    this.#pageCount = size / this.#pageSize;
    this.overlay.cut(this.#pageCount);
  }

  size(): number {
    return this.#pageCount * this.#pageSize;
  }

  committed(): void {
    this.#wal.commit();
    this.onCommit();
  }

  close(): void {}
}
