import { Buffer } from "node:buffer";
import type { MaybePromise } from "../base/async/maybe_promise.ts";
import type { PageNumber } from "../base/ids.ts";
import type { DiskFile, TemporaryDisk } from "../base/ports.ts";
import { HEADER_BYTES, pageCountOf, pageSizeOf } from "../pages/database_header.ts";
import { PageSet } from "./page_set.ts";
import type { RemoteDatabase } from "./remote_database.ts";

/**
 * The bytes of the database file as SQLite last wrote them. They are the cluster's pages, except for those in a
 * sparse local file. A local page is newer than the cluster's during a rollback-journal transaction, and older
 * while the WAL holds a change to it.
 */
export class DatabaseFile {
  readonly #remote: RemoteDatabase;
  readonly #disk: Pick<TemporaryDisk, "open">;
  #size: number;
  #local: DiskFile | undefined;
  /** The cluster's page count when the file last equaled the cluster's. All later pages are local. */
  #baseCount: number;
  /** The other local pages. */
  readonly #localPages = new PageSet();

  constructor(remote: RemoteDatabase, disk: Pick<TemporaryDisk, "open">) {
    this.#remote = remote;
    this.#disk = disk;
    this.#baseCount = remote.pageCount;
    this.#size = remote.pageCount * remote.pageSize;
  }

  get size(): number {
    return this.#size;
  }

  get pageSize(): number {
    return this.#remote.pageSize;
  }

  pageAt(offset: number): PageNumber {
    return Math.floor(offset / this.pageSize) + 1;
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.#fill(new Uint8Array(Math.max(0, Math.min(length, this.#size - at))), at, 0);
  }

  write(at: number, bytes: Uint8Array): MaybePromise<void> {
    const { pageSize } = this.#remote;
    const end = at + bytes.length;
    for (const edge of [at, end]) {
      const fetched = edge % pageSize === 0 ? undefined : this.keep(this.pageAt(edge));
      if (fetched === undefined) continue;
      const copy = bytes.slice();
      return fetched.then(() => this.write(at, copy));
    }
    this.#writeLocally(at, bytes);
    this.#size = Math.max(this.#size, end);
  }

  truncate(size: number): void {
    if (this.#local !== undefined && size < this.#local.size()) this.#local.truncate(size);
    this.#size = size;
  }

  /** Makes a page local, so that it keeps its content when the cluster's changes. */
  keep(page: PageNumber): Promise<void> | undefined {
    if (this.isLocal(page)) return undefined;
    const bytes = this.#remote.cached(page);
    if (bytes === undefined) return this.#remote.fetch(page).then(() => this.keep(page));
    this.#writeLocally((page - 1) * bytes.length, bytes);
    return undefined;
  }

  /** Between a shrinking commit and `settle`, the cluster has fewer pages than the base. */
  isLocal(page: PageNumber): boolean {
    return page > Math.min(this.#baseCount, this.#remote.pageCount) || this.#localPages.has(page);
  }

  hasLocalPage(page: PageNumber, bytes: Uint8Array): boolean {
    const stored = new Uint8Array(bytes.length);
    this.#readPage(page, stored);
    return Buffer.compare(stored, bytes) === 0;
  }

  /** Discards the local pages. The cluster must have the same content, except in free pages. */
  settle(): void {
    this.#local?.close();
    this.#local = undefined;
    this.#localPages.clear();
    this.#baseCount = this.#remote.pageCount;
  }

  /**
   * Makes the cluster's database equal to this file, which must be consistent. Returns whether it changed.
   * @param isUndone whether SQLite has rolled back a rejected commit. Sending the changed free pages could be
   * rejected too, and SQLite cannot read until the rollback succeeds.
   */
  async commit(isUndone: boolean): Promise<boolean> {
    // The first transaction of a new database was rolled back.
    if (this.#size === 0) {
      this.settle();
      return false;
    }
    const header = await this.read(0, HEADER_BYTES);
    const pageSize = this.#requirePageSize(header);
    const pageCount = pageCountOf(header, Math.floor(this.#size / pageSize));
    const pageNumbers = await this.#changedPages(pageCount);
    const read = (index: number, into: Uint8Array): void => this.#readPage(pageNumbers[index]!, into);
    const hasChanged = isUndone ? pageNumbers[0] === 1 : pageNumbers.length > 0;
    if (hasChanged) await this.#remote.commit({ pageSize, pageCount, pageNumbers, read });
    this.settle();
    return hasChanged;
  }

  #requirePageSize(header: Uint8Array): number {
    const pageSize = pageSizeOf(header);
    if (pageSize === undefined) {
      throw new Error(
        "the file has no SQLite header; turn off the application's encryption, and encrypt the disks",
      );
    }
    if (this.#baseCount > 0 && pageSize !== this.#remote.pageSize) {
      throw new Error(
        `the page size cannot change from ${this.#remote.pageSize} to ${pageSize}; ` +
          "use VACUUM INTO, and import the copy as a new database",
      );
    }
    return pageSize;
  }

  /** A rollback also ends in a commit point. It has restored all but its free pages, which are harmless to send. */
  async #changedPages(pageCount: number): Promise<PageNumber[]> {
    const changed: PageNumber[] = [];
    const bytes = new Uint8Array(this.#remote.pageSize);
    for (const page of this.#localPages.ascending()) {
      if (page > pageCount) break;
      // A rollback never changes page 1, so other pages need not be fetched for comparison if it has changed.
      if (changed[0] !== 1) {
        this.#readPage(page, bytes);
        if (await this.#remote.hasPage(page, bytes)) continue;
      }
      changed.push(page);
    }
    for (let page = this.#baseCount + 1; page <= pageCount; page++) changed.push(page);
    return changed;
  }

  #fill(result: Uint8Array, at: number, filled: number): MaybePromise<Uint8Array> {
    const { pageSize } = this.#remote;
    while (filled < result.length) {
      const page = this.pageAt(at + filled);
      const offset = (at + filled) % pageSize;
      const part = result.subarray(filled, filled + pageSize - offset);
      if (this.isLocal(page)) {
        this.#local?.readAt(part, at + filled);
      } else {
        const bytes = this.#remote.cached(page);
        if (bytes === undefined) {
          const wanted = this.pageAt(at + result.length - 1) - page + 1;
          return this.#remote.fetch(page, wanted).then(() => this.#fill(result, at, filled));
        }
        part.set(bytes.subarray(offset, offset + part.length));
      }
      filled += part.length;
    }
    return result;
  }

  #readPage(page: PageNumber, into: Uint8Array): void {
    into.fill(0, this.#local?.readAt(into, (page - 1) * into.length));
  }

  #writeLocally(at: number, bytes: Uint8Array): void {
    this.#local ??= this.#disk.open();
    this.#local.writeAt(bytes, at);
    const last = Math.min(this.#baseCount, this.pageAt(at + bytes.length - 1));
    for (let page = this.pageAt(at); page <= last; page++) this.#localPages.add(page);
  }
}
