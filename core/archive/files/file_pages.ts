import type { PageNumber } from "../../base/ids.ts";
import { emptyDatabasePage, presentAsView } from "../../pages/database_header.ts";
import type { FileShape } from "../../pages/file_shape.ts";
import type { LogPageSource } from "../../pages/log_page_source.ts";

/** Presents a view's pages as they would appear in a plain `.db` file. */
export class FilePages {
  readonly #source: Pick<LogPageSource, "pageSize" | "readPage">;
  readonly #shape: FileShape;
  /** The buffer that each `read` overwrites. */
  readonly #page: Uint8Array;

  /** @param source reads pages at the view's index */
  constructor(source: Pick<LogPageSource, "pageSize" | "readPage">, shape: FileShape) {
    this.#source = source;
    this.#shape = shape;
    this.#page = new Uint8Array(source.pageSize);
  }

  get pageSize(): number {
    return this.#source.pageSize;
  }

  /** Returns a page, or undefined if it is past the end of the file. The bytes are valid until the next call. */
  read(pageNumber: PageNumber): Uint8Array | undefined {
    const { index, pageCount, isEmpty } = this.#shape;
    if (pageNumber > pageCount) return undefined;
    if (isEmpty) this.#page.set(emptyDatabasePage(this.pageSize));
    else this.#source.readPage(pageNumber, this.#page);
    if (pageNumber === 1) presentAsView(this.#page, index, pageCount);
    return this.#page;
  }
}
