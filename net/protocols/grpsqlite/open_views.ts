import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { Pages, PageView } from "../../../core/service/pages.ts";
import { GrpcError, GrpcStatus } from "./grpc_status.ts";

/** Size of the database header, which SQLite reads on open, before any transaction. */
export const HEADER_BYTES = 100;
/** SQLite's largest read, equal to its maximum page size. */
export const READ_BYTES_MAX = 65_536;

/** Presents a database at a fixed log index as a file. */
export class FileAtPointInTime {
  readonly #view: PageView;
  /** Cached because every transaction starts by reading page 1. */
  #firstPage: Promise<Uint8Array> | undefined;
  #readingCount = 0;
  #isClosed = false;
  usedMs: Milliseconds;

  constructor(view: PageView, nowMs: Milliseconds) {
    this.#view = view;
    this.usedMs = nowMs;
  }

  get index(): LogIndex {
    return this.#view.index;
  }

  get pageSize(): number {
    return this.#view.pageSize;
  }

  get size(): number {
    return this.#view.pageSize * this.#view.pageCount;
  }

  /** Returns exactly `length` bytes, padded with zeros past the end of the file. */
  async read(offset: number, length: number): Promise<Uint8Array> {
    const { pageSize, pageCount } = this.#view;
    const into = new Uint8Array(length);
    const first = Math.floor(offset / pageSize) + 1;
    const last = Math.min(Math.ceil((offset + length) / pageSize), pageCount);
    if (this.#isClosed) {
      throw new GrpcError(GrpcStatus.unavailable, "Too many concurrent transactions; try again");
    }
    if (last < first) return into;
    this.#readingCount++;
    try {
      const start = offset - (first - 1) * pageSize;
      const pages = await (last === 1 ? this.#readFirst() : this.#view.read(first, last - first + 1));
      into.set(pages.subarray(start, start + length));
      return into;
    } finally {
      this.#readingCount--;
      if (this.#isClosed) this.#closeView();
    }
  }

  #readFirst(): Promise<Uint8Array> {
    return this.#firstPage ??= this.#view.read(1, 1).catch((error) => {
      this.#firstPage = undefined;
      throw error;
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#closeView();
  }

  /** Closes the view unless a read is in progress. A read on a closed view could return newer pages. */
  #closeView(): void {
    if (this.#readingCount === 0) this.#view.close();
  }
}

/**
 * The read views of one client. The protocol does not signal the end of a read transaction, so views are
 * closed after an idle period. A closed view can be reopened as long as the node retains the history for its
 * index.
 */
export class OpenViews {
  readonly #node: Pages;
  readonly #clock: Pick<Clock, "nowMs">;
  /** Keyed by database and index, least recently used first. */
  readonly #views = new Map<string, FileAtPointInTime>();

  constructor(node: Pages, clock: Pick<Clock, "nowMs">) {
    this.#node = node;
    this.#clock = clock;
  }

  /** @param at the log index to read at; defaults to the latest */
  async open(database: string, at?: LogIndex): Promise<FileAtPointInTime> {
    const known = at === undefined ? undefined : this.#use(database, at);
    if (known !== undefined) return known;
    const view = await this.#node.openPages(database, at, LIMITS.requestMsDefault);
    const same = this.#use(database, view.index);
    if (same !== undefined) {
      view.close();
      return same;
    }
    const opened = new FileAtPointInTime(view, this.#clock.nowMs());
    this.#views.set(keyOf(database, view.index), opened);
    if (this.#views.size > LIMITS.pagesViewsOfClientMax) this.#closeWhere(() => true, 1);
    return opened;
  }

  #use(database: string, index: LogIndex): FileAtPointInTime | undefined {
    const key = keyOf(database, index);
    const view = this.#views.get(key);
    if (view === undefined) return undefined;
    view.usedMs = this.#clock.nowMs();
    this.#views.delete(key);
    this.#views.set(key, view);
    return view;
  }

  closeIdle(nowMs: Milliseconds): void {
    this.#closeWhere(({ usedMs }) => nowMs - usedMs >= LIMITS.pagesViewIdleMsMax, Infinity);
  }

  close(): void {
    this.#closeWhere(() => true, Infinity);
  }

  #closeWhere(mayGo: (view: FileAtPointInTime) => boolean, countMax: number): void {
    let count = 0;
    for (const [key, view] of this.#views) {
      if (count === countMax) return;
      if (!mayGo(view)) continue;
      this.#views.delete(key);
      view.close();
      count++;
    }
  }
}

function keyOf(database: string, index: LogIndex): string {
  return `${index} ${database}`;
}

/** @throws GrpcError */
export function checkRange(offset: number, length: number, lengthMax = READ_BYTES_MAX): void {
  if (offset >= 0 && length >= 0 && length <= lengthMax && Number.isSafeInteger(offset + length)) return;
  throw new GrpcError(GrpcStatus.invalidArgument, `Invalid range: ${length} bytes at offset ${offset}`);
}
