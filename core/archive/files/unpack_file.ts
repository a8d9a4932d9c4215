import type { PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { countPages, damaged, type LtxHeader } from "../ltx/header.ts";
import { LtxReader } from "../ltx/reader.ts";

/** Maximum size of one write of consecutive pages. */
const RUN_BYTES = 256 * 1024;
/** The number of pages unpacked per step. One step takes a few milliseconds. */
const STEP_PAGES = 128;

/**
 * Applies an archive file to a `.db` file, leaving the `.db` file ready for the next archive file. Nothing is
 * synced to disk.
 * @param into the `.db` file, which is created if it is missing; its contents are invalid after an error
 * @returns the archive file's header
 * @throws NodeError `archive_failed` if the archive file is corrupt or does not follow the state in `into`
 */
export function unpackFile(disk: Pick<Disk, "openFile">, ltx: string, into: string): LtxHeader {
  const steps = unpackSteps(disk, ltx, into);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Like `unpackFile`, but yields every few pages so that the thread can do other work. */
export function* unpackSteps(
  disk: Pick<Disk, "openFile">,
  ltx: string,
  into: string,
): Generator<void, LtxHeader> {
  const source = disk.openFile(ltx, "read");
  try {
    const reader = new LtxReader(source);
    const file = disk.openFile(into, "write");
    try {
      yield* writePages(reader, file);
    } finally {
      file.close();
    }
    return reader.header;
  } finally {
    source.close();
  }
}

function* writePages(reader: LtxReader, file: DiskFile): Generator<void, void> {
  const { first, pageSize, pageCount, stamp } = reader.header;
  if (pageCount * pageSize > LIMITS.databaseUploadBytesMax) {
    throw damaged(`its database has ${pageCount} pages of ${pageSize} bytes, which exceeds the size limit`);
  }
  // This file contains every page, so discard the previous contents.
  if (first === 1 || stamp?.base === 0) file.truncate(0);
  const pageCountBefore = file.size() / pageSize;
  if (!Number.isInteger(pageCountBefore)) throw damaged("its page size differs from the previous file's");
  const newPages = countPages(pageSize, pageCountBefore + 1, pageCount);
  const run = new PageRun(file, pageSize);
  let newPagesFound = 0;
  for (let count = 1, pageNumber; (pageNumber = reader.next(run.nextPage())) !== undefined; count++) {
    run.add(pageNumber);
    if (pageNumber > pageCountBefore) newPagesFound++;
    if (count % STEP_PAGES === 0) yield;
  }
  run.write();
  if (newPagesFound !== newPages) {
    throw damaged(
      `it has ${newPagesFound} of ${newPages} new pages, so it does not continue the previous file`,
    );
  }
  file.truncate(pageCount * pageSize);
}

/** Buffers consecutive pages so that they are written together. */
class PageRun {
  readonly #file: DiskFile;
  readonly #pageSize: number;
  readonly #buffer: Uint8Array;
  #first: PageNumber = 1;
  #count = 0;

  constructor(file: DiskFile, pageSize: number) {
    this.#file = file;
    this.#pageSize = pageSize;
    this.#buffer = new Uint8Array(RUN_BYTES + pageSize);
  }

  /** Returns the buffer to fill with the next page before calling `add`. */
  nextPage(): Uint8Array {
    const start = this.#count * this.#pageSize;
    return this.#buffer.subarray(start, start + this.#pageSize);
  }

  add(pageNumber: PageNumber): void {
    if (this.#count === 0) this.#first = pageNumber;
    if (pageNumber !== this.#first + this.#count) {
      const page = this.nextPage();
      this.write();
      this.#buffer.set(page);
      this.#first = pageNumber;
    }
    this.#count++;
    if (this.#count * this.#pageSize >= RUN_BYTES) this.write();
  }

  write(): void {
    if (this.#count === 0) return;
    const bytes = this.#buffer.subarray(0, this.#count * this.#pageSize);
    this.#file.writeAt(bytes, (this.#first - 1) * this.#pageSize);
    this.#count = 0;
  }
}
