import { Buffer } from "node:buffer";
import type { PageNumber } from "../../../base/ids.ts";
import {
  addToChangeCounter,
  HEADER_BYTES,
  isWalHeader,
  pageSizeOf,
  revisionOf,
  unwrittenDatabasePage,
} from "../../../pages/database_header.ts";
import { bytesAt } from "../../sqlite_format/file_bytes.ts";
import { journalHeaderOf, savedPages } from "../../sqlite_format/journal_format.ts";
import type { Path } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import { isInWalMode, journalStateOf, partsOf, startOf } from "../unnamed/sqlite_files.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** The pages that a hot journal would restore, with their offsets in it. */
interface Rollback {
  readonly pageSize: number;
  readonly offsets: ReadonlyMap<PageNumber, number>;
  /** Whether the database was empty, so that the journal has no page 1. */
  readonly wasEmpty: boolean;
}

/**
 * What a standby's readers see of one database. The files may be from the middle of a transaction, and a read-only
 * connection cannot roll that back, so reads return the journal's pages, and the journal looks empty.
 */
export class CommittedView {
  readonly #copy: WorkingCopy;
  readonly #turns: Turns;
  #stamps: string | undefined;
  #rollback: Rollback | undefined;
  /** A connection keeps its cached pages unless these bytes of the header change. */
  #revision: Uint8Array | undefined;
  /** An owner with exclusive locking commits without changing them, so this is added to its change counter. */
  #counterOffset = 0;
  #walPageSize: number | undefined;

  constructor(readonly path: Path, copy: WorkingCopy, turns: Turns) {
    this.#copy = copy;
    this.#turns = turns;
  }

  get hidesJournal(): boolean {
    return this.#rollback !== undefined && this.#isCurrent;
  }

  /** The page size, if the database was in WAL mode at the last update. */
  get walPageSize(): number | undefined {
    return this.#walPageSize;
  }

  /** Call while the database is held. Returns whether its files have changed since the last call. */
  async update(): Promise<boolean> {
    if (this.#isCurrent) return false;
    const { disk } = this.#copy;
    const stamps = this.#currentStamps();
    this.#rollback = await this.#readJournal();
    this.#stamps = stamps;
    const header = startOf(disk, this.path, HEADER_BYTES);
    this.#restore(0, header);
    const revision = revisionOf(header);
    const hasSameRevision = this.#revision !== undefined && Buffer.compare(revision, this.#revision) === 0;
    if (hasSameRevision && !isInWalMode(disk, this.path)) this.#counterOffset++;
    this.#revision = revision;
    this.#walPageSize = isWalHeader(header) ? pageSizeOf(header) : undefined;
    return true;
  }

  /** Changes the result of a read from the database file. */
  amend(at: number, bytes: Uint8Array): void {
    this.#restore(at, bytes);
    if (at === 0 && pageSizeOf(bytes) !== undefined) addToChangeCounter(bytes, this.#counterOffset);
  }

  get #isCurrent(): boolean {
    return this.#stamps === this.#currentStamps();
  }

  #currentStamps(): string {
    return partsOf(this.path).map((path) => this.#copy.byPath.get(path))
      .map((entry) => `${entry?.version} ${entry?.stamp}`).join();
  }

  async #readJournal(): Promise<Rollback | undefined> {
    const { disk } = this.#copy;
    if (journalStateOf(disk, `${this.path}-journal`) !== "hot") return undefined;
    using journal = disk.open(`${this.path}-journal`, "read");
    const header = journalHeaderOf(journal);
    if (header === undefined) return undefined;
    const offsets = new Map<PageNumber, number>();
    for (const [page, , at] of savedPages(journal, header)) {
      await this.#turns.step();
      offsets.set(page, at);
    }
    return { pageSize: header.pageSize, offsets, wasEmpty: header.pageCount === 0 };
  }

  /** The file keeps its new size, because SQLite takes the page count from the restored header. */
  #restore(at: number, bytes: Uint8Array): void {
    if (!this.hidesJournal) return;
    const { pageSize, offsets, wasEmpty } = this.#rollback!;
    if (wasEmpty) return bytes.set(unwrittenDatabasePage(pageSize).subarray(at, at + bytes.length));
    using journal = this.#copy.disk.open(`${this.path}-journal`, "read");
    for (let start = at - at % pageSize; start < at + bytes.length; start += pageSize) {
      const saved = offsets.get(start / pageSize + 1);
      if (saved === undefined) continue;
      const [first, end] = [Math.max(at, start), Math.min(at + bytes.length, start + pageSize)];
      bytes.set(bytesAt(journal, saved + first - start, end - first), first - at);
    }
  }
}
