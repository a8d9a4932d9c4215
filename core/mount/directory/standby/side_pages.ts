/** Finds the pages in a journal or a WAL that SQLite would apply to its database. */
import type { PageNumber } from "../../../base/ids.ts";
import { HEADER_BYTES, pageSizeOf, reservedBytesOf } from "../../../pages/database_header.ts";
import { bytesAt, isZeros, type ReadableFile, uint32At } from "../../sqlite_format/file_bytes.ts";
import { readableJournalOf, savedPages } from "../../sqlite_format/journal_format.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  hasCurrentSalt,
  saltOf,
  validFrames,
  WAL_HEADER_BYTES,
  type WalFrame,
  WalLayout,
} from "../../sqlite_format/wal_format.ts";
import { ChunkHashes } from "../chunk_hashes.ts";
import { CHUNK_BYTES, type Path } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import { journalStateOf, startOf } from "../unnamed/sqlite_files.ts";
import type { WorkingCopy } from "../working_copy.ts";

export interface SidePages {
  readonly side: Path;
  readonly pageSize: number;
  /** The database's size with these pages. It is 0 for the journal of a first transaction, and a WAL without commits. */
  readonly pageCount: number;
  /** Where each page is in the side file. */
  readonly offsets: ReadonlyMap<PageNumber, number>;
  /** The header of a WAL's last commit frame. Its checksum covers all earlier frames. */
  readonly lastCommit?: string;
}

/** Only the application's own VFS can use an `unreadable` file. */
export type SideContent = SidePages | "empty" | "unreadable";

export async function journalPagesOf(
  { disk }: WorkingCopy,
  database: Path,
  turns: Turns,
): Promise<SideContent> {
  const side = `${database}-journal`;
  if (journalStateOf(disk, side) === "inactive") return "empty";
  using journal = disk.open(side, "read");
  const header = readableJournalOf(journal);
  if (header === undefined) return "unreadable";
  const offsets = new Map<PageNumber, number>();
  for (const [page, , at] of savedPages(journal, header)) {
    await turns.step();
    offsets.set(page, at);
  }
  return { side, pageSize: header.pageSize, pageCount: header.pageCount, offsets };
}

/** Reads one database's WAL repeatedly, at a cost that follows what has changed. */
export class WalPages {
  readonly #copy: WorkingCopy;
  readonly #turns: Turns;
  readonly #frames: WalFrame[] = [];
  /** The WAL's hashes when its valid frames were read. */
  #hashes = new ChunkHashes();

  constructor(readonly database: Path, copy: WorkingCopy, turns: Turns) {
    this.#copy = copy;
    this.#turns = turns;
  }

  async read(): Promise<SideContent> {
    const [{ disk, byPath }, side] = [this.#copy, `${this.database}-wal`];
    // SQLite discards the WAL of an empty database.
    if (byPath.get(side)?.type !== "file" || !disk.status(side)?.size || !disk.status(this.database)?.size) {
      return "empty";
    }
    // A VFS that encrypts or checksums pages hides the header, or reserves space in each page.
    const start = startOf(disk, this.database, HEADER_BYTES);
    const isPlain = pageSizeOf(start) !== undefined && reservedBytesOf(start) === 0;
    using wal = disk.open(side, "read");
    const layout = WalLayout.of(bytesAt(wal, 0, WAL_HEADER_BYTES));
    if (layout === undefined) return isPlain ? "empty" : "unreadable";
    const { size } = wal.status();
    const frames = await this.#readFrames(wal, layout, size, byPath.get(side)!.hashes);
    // A write in progress can invalidate a commit frame, and a failed commit can remain after valid frames.
    const suspect = !isPlain ? frames.length : frames.length === 0 ? 1 : Infinity;
    if (await this.#hasCommitFrame(wal, layout, suspect, layout.frameAt(size))) return "unreadable";

    const committed = frames.slice(0, frames.findLastIndex(({ pageCount }) => pageCount > 0) + 1);
    const offsets = new Map<PageNumber, number>();
    for (const { page, pageAt } of committed) offsets.set(page, pageAt);
    const last = committed.at(-1);
    if (last === undefined) return { side, pageSize: layout.pageSize, pageCount: 0, offsets };
    const lastCommit = bytesAt(wal, last.pageAt - FRAME_HEADER_BYTES, FRAME_HEADER_BYTES).toHex();
    return { side, pageSize: layout.pageSize, pageCount: last.pageCount, offsets, lastCommit };
  }

  /** Starts at the first chunk that has changed, because SQLite can overwrite a commit whose writer has died. */
  async #readFrames(
    wal: ReadableFile,
    layout: WalLayout,
    size: number,
    current: ChunkHashes | undefined,
  ): Promise<readonly WalFrame[]> {
    const hashes = current?.copy() ?? new ChunkHashes();
    let same = 0;
    while (same < hashes.count && this.#hashes.has(same, hashes.get(same))) same++;
    this.#frames.splice(Math.max(0, layout.frameAt(Math.min(same * CHUNK_BYTES, size))));
    this.#hashes = hashes;
    for (const frame of validFrames(wal, this.#frames.length)) {
      this.#frames.push(frame);
      await this.#turns.step();
    }
    return this.#frames;
  }

  /** Whether a range of frames has a commit of this generation. Its VFS may have changed it after the checksum. */
  async #hasCommitFrame(wal: ReadableFile, layout: WalLayout, first: number, end: number): Promise<boolean> {
    const walHeader = bytesAt(wal, 0, WAL_HEADER_BYTES);
    for (let frame = first; frame < end; frame++) {
      await this.#turns.step();
      const header = bytesAt(wal, layout.startOf(frame), FRAME_HEADER_BYTES);
      if (isZeros(saltOf(header))) continue;
      if (!hasCurrentSalt(header, walHeader)) return false;
      if (uint32At(header, FrameHeader.pageCount) > 0) return true;
    }
    return false;
  }
}
