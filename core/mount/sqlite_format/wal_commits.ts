import { Buffer } from "node:buffer";
import { ByteRanges } from "./byte_ranges.ts";
import { bytesAt, isZeros, type ReadableFile, uint32At } from "./file_bytes.ts";
import {
  checksumBefore,
  FRAME_HEADER_BYTES,
  FrameHeader,
  hasCurrentSalt,
  isValidFrame,
  saltOf,
  WAL_HEADER_BYTES,
  type WalLayout,
} from "./wal_format.ts";

/**
 * Finds the writes that commit, in one generation of a WAL. A commit needs every byte of its frames from one open file,
 * in any order and any pieces, and counts at the write that makes its checksum valid.
 *
 * Some commits have no valid checksum. SQLite writes checksums last if a transaction has overwritten one of its frames,
 * versions before 3.50.2 can omit them after a `ROLLBACK TO`, and a VFS can change a page after its checksum was
 * computed. Such a commit counts at the write that finishes its last frame.
 */
export class WalCommits {
  #count: number;
  /** How many frames have valid checksums. It can be less or more than the count. */
  #validCount: number;
  /** Whether an earlier generation ended with a commit whose checksums never became valid. */
  readonly #hadInvalidCommit: boolean;
  #hasValidFrame = false;
  #writer: number | undefined;
  /** No system call shows a rollback, so this includes the frames that the writer has abandoned. */
  readonly #written = new ByteRanges();
  /** The bytes of the frame that is being written, since the writer last started on it. */
  readonly #fresh = new ByteRanges();
  #freshFrame = -1;
  /** The part that was written first after the last commit. Since 3.55, SQLite usually starts with the page. */
  #firstPart: "header" | "page" | undefined;
  /** A complete frame that has a commit mark, but has not counted. */
  #doubtful: number | undefined;

  /** @param count the number of frames that were committed earlier */
  constructor(readonly layout: WalLayout, count: number, previous?: WalCommits) {
    this.#count = this.#validCount = count;
    this.#hadInvalidCommit = previous !== undefined && previous.hasInvalidCommit;
  }

  /** The number of committed frames. */
  get count(): number {
    return this.#count;
  }

  /** Whether a commit of this or an earlier generation lacks valid checksums. */
  get hasInvalidCommit(): boolean {
    return this.#hadInvalidCommit || this.#validCount < this.#count;
  }

  /** The open file that wrote last. */
  get writer(): number | undefined {
    return this.#writer;
  }

  /** Whether the writer may have finished a commit that did not count. */
  get isInDoubt(): boolean {
    return this.#doubtful !== undefined;
  }

  /**
   * Call after each write, which must lie within one frame. Returns the last frame of the commit that it finishes, if
   * any. The caller then calls `accept` or `reject`.
   */
  noteWrite(wal: ReadableFile, at: number, end: number, writer: number | undefined): number | undefined {
    if (writer !== this.#writer) {
      this.reject(this.#count);
      this.#hasValidFrame = false;
    }
    this.#writer = writer;
    const frame = this.layout.frameAt(at);
    this.#written.add(at, end);
    if (frame >= this.#count) this.#noteFresh(frame, at, end);
    if (frame < this.#validCount) this.#recheck(wal, frame);
    const valid = frame <= this.#validCount ? this.nextValid(wal) : undefined;
    return valid ?? (frame >= this.#count && this.#finishesCommit(wal, frame, at, end) ? frame : undefined);
  }

  /** Returns the last frame of the next commit that is valid. A write can make several valid at once. */
  nextValid(wal: ReadableFile): number | undefined {
    while (this.#validCount < this.#count || this.#isWritten(this.#validCount, this.#validCount)) {
      const bytes = this.#validFrame(wal, this.#validCount);
      if (bytes === undefined) return undefined;
      const frame = this.#validCount++;
      this.#hasValidFrame = true;
      if (frame >= this.#count && uint32At(bytes, FrameHeader.pageCount) > 0) return frame;
    }
  }

  /**
   * Returns the first committed frame that SQLite left without a checksum for good, if any. A transaction that adds its
   * checksums later has first invalidated one that it had written.
   */
  firstOmission(wal: ReadableFile): number | undefined {
    const frame = this.#validCount;
    return frame < this.#count &&
        isZeros(saltOf(bytesAt(wal, this.layout.startOf(frame), FRAME_HEADER_BYTES)))
      ? frame
      : undefined;
  }

  accept(last: number): void {
    this.#count = last + 1;
    this.#startTransaction();
  }

  /** Forgets this frame and the later ones. */
  reject(frame: number): void {
    this.noteTruncation(this.layout.startOf(frame));
    this.#startTransaction();
  }

  /** Call if SQLite replaces commits, because it failed after their commit point. */
  rewind(count: number): void {
    this.#count = count;
    this.#validCount = Math.min(this.#validCount, count);
    this.#startTransaction();
  }

  noteTruncation(size: number): void {
    this.#written.truncate(size);
    this.#validCount = Math.min(this.#validCount, Math.max(0, this.layout.frameAt(size)));
  }

  /** Returns what a write would change in the committed frames, or undefined if it starts after them. */
  changeOf(
    wal: ReadableFile,
    at: number,
    bytes: Uint8Array,
  ): "nothing" | "checksums" | "content" | undefined {
    const { layout } = this;
    const stored = bytesAt(wal, at, Math.max(0, Math.min(bytes.length, layout.startOf(this.#count) - at)));
    if (stored.length === 0) return undefined;
    if (Buffer.compare(stored, bytes.subarray(0, stored.length)) === 0) return "nothing";
    const isContent = (offset: number): boolean => {
      const inFrame = offset - layout.startOf(layout.frameAt(offset));
      return inFrame < FrameHeader.salt || inFrame >= FRAME_HEADER_BYTES;
    };
    return stored.some((byte, index) => byte !== bytes[index] && isContent(at + index))
      ? "content"
      : "checksums";
  }

  #startTransaction(): void {
    this.#firstPart = this.#doubtful = undefined;
    this.#freshFrame = -1;
  }

  #noteFresh(frame: number, at: number, end: number): void {
    const start = this.layout.startOf(frame);
    this.#firstPart ??= at < start + FRAME_HEADER_BYTES ? "header" : "page";
    const startsAgain = this.#fresh.overlaps(at, end) || this.#firstPart === "header" && at === start;
    if (frame !== this.#freshFrame || startsAgain) this.#fresh.clear();
    this.#freshFrame = frame;
    this.#fresh.add(at, end);
  }

  /**
   * A rewrite that changes nothing must not make every later frame be checked again. Only the next frame's checksum
   * shows that, because a valid commit frame can replace a valid frame that was abandoned.
   */
  #recheck(wal: ReadableFile, frame: number): void {
    const isIntact = frame + 1 < this.#validCount &&
      [frame, frame + 1].every((each) => this.#validFrame(wal, each));
    if (!isIntact) this.#validCount = frame;
  }

  /** Decides for a frame without a valid checksum. */
  #finishesCommit(wal: ReadableFile, frame: number, at: number, end: number): boolean {
    if (!this.#isWritten(frame, frame)) return false;
    const start = this.layout.startOf(frame);
    const header = bytesAt(wal, start, FRAME_HEADER_BYTES);
    if (uint32At(header, FrameHeader.pageCount) === 0) return false;
    const isFresh = this.#fresh.covers(start, start + this.layout.frameBytes);
    // SQLite syncs in the middle of a padding frame, which may lie on top of an abandoned one.
    if (frame > this.#count || isFresh) this.#doubtful = frame;
    if (!this.#isWritten(this.#count, frame)) return false;
    const followsOwnHeader = this.#firstPart === "header" && isFresh && end > start + FRAME_HEADER_BYTES;
    if (isZeros(saltOf(header))) return followsOwnHeader;
    // If this writer's checksums work, a wrong one shows that a frame is still to be replaced.
    if (this.#hasValidFrame && !this.hasInvalidCommit) return false;
    const followsOwnPage = this.#firstPart === "page" && at < start + FRAME_HEADER_BYTES &&
      this.#fresh.covers(start, start + FRAME_HEADER_BYTES);
    return (followsOwnHeader || followsOwnPage) && hasCurrentSalt(header, bytesAt(wal, 0, WAL_HEADER_BYTES));
  }

  #isWritten(first: number, last: number): boolean {
    return this.#written.covers(this.layout.startOf(first), this.layout.startOf(last + 1));
  }

  #validFrame(wal: ReadableFile, frame: number): Uint8Array | undefined {
    const { layout } = this;
    const bytes = bytesAt(wal, layout.startOf(frame), layout.frameBytes);
    const isValid = isValidFrame(
      bytes,
      bytesAt(wal, 0, WAL_HEADER_BYTES),
      checksumBefore(wal, layout, frame),
    );
    return isValid ? bytes : undefined;
  }
}
