import type { LogIndex, PageNumber } from "../../base/ids.ts";
import type { PagesWithCode } from "../../executor/jobs/pages_with_code.ts";
import type { ViewPages } from "../../executor/pool/view_pages.ts";
import type { PageView } from "../../service/pages.ts";
import type { View } from "../../pages/database.ts";
import { emptyDatabasePage, presentAsView } from "../../pages/database_header.ts";
import { type FileShape, fileShapeOf } from "../../pages/file_shape.ts";

/** A multiple of every page size. */
const BACKUP_CHUNK_BYTES = 512 * 1024;

/** Presents an open view as the pages of a plain `.db` file. A database that was never written has one page. */
export class FileView implements PageView {
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #shape: FileShape;
  readonly #view: View;
  readonly #source: Pick<ViewPages, "readPages">;
  readonly #changed: ReadonlyMap<PageNumber, Uint8Array>;

  /**
   * @param view closed when this object is closed
   * @param changes pages that override the view's pages
   */
  constructor(view: View, source: Pick<ViewPages, "readPages">, changes?: PagesWithCode) {
    this.#view = view;
    this.#source = source;
    this.#shape = fileShapeOf(view);
    this.index = this.#shape.index;
    this.pageSize = view.database.pageSize;
    this.pageCount = changes?.pageCount ?? this.#shape.pageCount;
    this.#changed = new Map(changes?.pageNumbers.map((page, i) => [page, changes.pages[i] as Uint8Array]));
  }

  async read(first: PageNumber, count: number): Promise<Uint8Array> {
    const pages = this.#shape.isEmpty
      ? emptyDatabasePage(this.pageSize)
      : await this.#source.readPages(this.#view, first, count);
    for (let i = 0; this.#changed.size > 0 && i < count; i++) {
      const changed = this.#changed.get(first + i);
      if (changed !== undefined) pages.set(changed, i * this.pageSize);
    }
    if (first === 1) presentAsView(pages.subarray(0, this.pageSize), this.index, this.pageCount);
    return pages;
  }

  /** See `View.beforeExpiry`. */
  beforeExpiry(listener: () => boolean): void {
    this.#view.beforeExpiry = listener;
  }

  close(): void {
    this.#view.close();
  }
}

/** Streams the file's bytes and closes the view at the end. */
export function fileChunks(view: PageView): AsyncIterableIterator<Uint8Array> {
  return closing(chunksOf(view), view);
}

async function* chunksOf(view: PageView): AsyncGenerator<Uint8Array> {
  for (let number = 0; number < chunkCountOf(view); number++) yield await readChunk(view, number);
}

export function chunkCountOf({ pageSize, pageCount }: PageView): number {
  return Math.ceil(pageSize * pageCount / BACKUP_CHUNK_BYTES);
}

/** @param number counted from 0 */
export function readChunk(view: PageView, number: number): Promise<Uint8Array> {
  const pagesPerChunk = BACKUP_CHUNK_BYTES / view.pageSize;
  const skipped = number * pagesPerChunk;
  return view.read(skipped + 1, Math.min(pagesPerChunk, view.pageCount - skipped));
}

/**
 * Closes the view no matter how the iteration ends. A `finally` block is not enough, because it never runs if
 * the generator is abandoned before its first step. A leaked view would block checkpoints of its database.
 */
export function closing<T>(chunks: AsyncGenerator<T>, view: Pick<View, "close">): AsyncIterableIterator<T> {
  let isOpen = true;
  const end = (): void => {
    if (isOpen) view.close();
    isOpen = false;
  };
  return {
    async next() {
      try {
        const result = await chunks.next();
        if (result.done) end();
        return result;
      } catch (error) {
        end();
        throw error;
      }
    },
    async return() {
      const result = await chunks.return(undefined);
      end();
      return result;
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
