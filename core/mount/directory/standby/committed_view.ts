import { Buffer } from "node:buffer";
import { digestOf } from "../../../codec/page_digest.ts";
import {
  addToChangeCounter,
  changeCounterOf,
  HEADER_BYTES,
  isWalHeader,
  pageSizeOf,
  unwrittenDatabasePage,
} from "../../../pages/database_header.ts";
import { bytesAt } from "../../sqlite_format/file_bytes.ts";
import type { Path } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import { partsOf, startOf } from "../unnamed/sqlite_files.ts";
import type { WorkingCopy } from "../working_copy.ts";
import { journalPagesOf, type SidePages, WalPages } from "./side_pages.ts";

/** An altered change counter must not equal one that a later commit has. */
const COUNTER_STEP = 2 ** 16 + 1;

/** What `update` has found in one version of the files. */
interface Content {
  readonly stamps: string;
  readonly overlay?: SidePages | undefined;
  readonly unreadable?: "journal" | "wal" | undefined;
  readonly emptyWal?: { readonly pageSize: number; readonly salt: bigint } | undefined;
  readonly mayUseWal: boolean;
}

/**
 * The committed pages of one database on a standby. Its files may be from the middle of a transaction, which a read-only
 * connection cannot roll back, and such a connection can miss changes to a WAL. Reads of the database therefore return
 * the pages of its hot journal or of its WAL's commits, and SQLite finds nothing in those files.
 */
export class CommittedView {
  readonly #copy: WorkingCopy;
  readonly #turns: Turns;
  readonly #wal: WalPages;
  #content: Content = { stamps: "", mayUseWal: true };
  /** The highest stored change counter so far. A connection keeps its cached pages if it reads the same one again. */
  #highestCounter = -1;
  /** Added to a counter that has not risen, as after a commit with exclusive locking, or after a replacement. */
  #counterOffset = 0;
  #lastCounterOffset = 0;

  constructor(readonly path: Path, copy: WorkingCopy, turns: Turns) {
    this.#copy = copy;
    this.#turns = turns;
    this.#wal = new WalPages(path, copy, turns);
  }

  /** The pages that replace the file's own, unless the files have changed since the last update. */
  get overlay(): SidePages | undefined {
    return this.#content.overlay !== undefined && this.#isCurrent ? this.#content.overlay : undefined;
  }

  /** The size of the committed database, if the file may have another. */
  get size(): number | undefined {
    const { overlay } = this;
    return overlay && Math.max(overlay.pageCount, 1) * overlay.pageSize;
  }

  /** The side file whose pages are missing from the view. This and the following are as of the last update. */
  get unreadable(): Content["unreadable"] {
    return this.#content.unreadable;
  }

  /** The WAL to show instead of the real one. A new salt makes SQLite drop its cached pages, and restart a backup. */
  get emptyWal(): Content["emptyWal"] {
    return this.#content.emptyWal;
  }

  /** Whether the database is in WAL mode, or its header is encrypted. */
  get mayUseWal(): boolean {
    return this.#content.mayUseWal;
  }

  get altersCounter(): boolean {
    return this.#counterOffset > 0;
  }

  /** Call while the database is held. Returns whether its files have changed since the last call. */
  async update(): Promise<boolean> {
    if (this.#isCurrent) return false;
    const stamps = this.#currentStamps();
    if (this.#copy.byPath.get(this.path)?.type !== "file") return this.#noteRemoval(stamps);
    const journal = await journalPagesOf(this.#copy, this.path, this.#turns);
    const wal = await this.#wal.read();
    const commits = typeof wal === "object" && wal.pageCount > 0 ? wal : undefined;
    const overlay = typeof journal === "object" ? journal : commits;
    const header = startOf(this.#copy.disk, this.path, HEADER_BYTES);
    if (overlay !== undefined) this.#overlay(overlay, 0, header);

    const walPageSize = typeof wal === "object"
      ? wal.pageSize
      : isWalHeader(header)
      ? pageSizeOf(header)
      : undefined;
    // Frames that no commit follows must not restart a backup, so the WAL's own stamp does not count.
    const salt = saltOf(overlay?.lastCommit ?? this.#currentStamps(-1));
    const isEncrypted = pageSizeOf(header) === undefined && this.#copy.disk.status(this.path)?.size !== 0;
    this.#content = {
      stamps,
      overlay,
      unreadable: wal === "unreadable" ? "wal" : journal === "unreadable" ? "journal" : undefined,
      emptyWal: walPageSize === undefined ? undefined : { pageSize: walPageSize, salt },
      mayUseWal: walPageSize !== undefined || isEncrypted,
    };
    const counter = changeCounterOf(header);
    if (counter > this.#highestCounter || this.mayUseWal) this.#counterOffset = 0;
    else this.#alterCounter();
    this.#highestCounter = Math.max(this.#highestCounter, counter);
    return true;
  }

  /** Gives the result of a read from the database file its committed content. */
  amend(at: number, bytes: Uint8Array): void {
    const { overlay } = this;
    if (overlay !== undefined) this.#overlay(overlay, at, bytes);
  }

  /** Makes a connection notice every change. Call it after `amend`, and only for SQLite. */
  amendCounter(at: number, bytes: Uint8Array): void {
    if (at === 0 && pageSizeOf(bytes) !== undefined) addToChangeCounter(bytes, this.#counterOffset);
  }

  /** Call once no connection is left that could have cached a page. */
  resetCounter(): void {
    this.#counterOffset = 0;
  }

  /** A connection keeps the deleted file, which may have changed since its last transaction. */
  #noteRemoval(stamps: string): true {
    const { emptyWal, mayUseWal } = this.#content;
    this.#content = { stamps, mayUseWal, emptyWal: emptyWal && { ...emptyWal, salt: saltOf(stamps) } };
    if (!mayUseWal) this.#alterCounter();
    return true;
  }

  #alterCounter(): void {
    this.#lastCounterOffset += COUNTER_STEP;
    this.#counterOffset = this.#lastCounterOffset;
  }

  get #isCurrent(): boolean {
    return this.#content.stamps === this.#currentStamps();
  }

  /** @param end -1 omits the WAL */
  #currentStamps(end?: number): string {
    return partsOf(this.path).slice(0, end).map((path) => this.#copy.byPath.get(path))
      .map((entry) => `${entry?.version} ${entry?.stamp}`).join();
  }

  #overlay({ side, pageSize, offsets, pageCount }: SidePages, at: number, bytes: Uint8Array): void {
    if (pageCount === 0) return bytes.set(unwrittenDatabasePage(pageSize).subarray(at, at + bytes.length));
    using file = this.#copy.disk.open(side, "read");
    for (let start = at - at % pageSize; start < at + bytes.length; start += pageSize) {
      const saved = offsets.get(start / pageSize + 1);
      if (saved === undefined) continue;
      const [first, end] = [Math.max(at, start), Math.min(at + bytes.length, start + pageSize)];
      bytes.set(bytesAt(file, saved + first - start, end - first), first - at);
    }
  }
}

function saltOf(version: string): bigint {
  return Buffer.from(digestOf(Buffer.from(version))).readBigUInt64BE();
}
