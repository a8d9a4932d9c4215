import { isDiskFull } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { DiskFile, TemporaryDisk } from "../base/ports.ts";
import type { SessionLimits } from "./session_limits.ts";

export interface SpillOptions {
  /** Without a disk, temporary files and the WAL stay in memory. */
  readonly temporaryDisk?: TemporaryDisk | undefined;
  /** Receives the size of the session's files on that disk as they grow. */
  readonly onSpilled?: ((bytes: number) => void) | undefined;
}

/**
 * A session leaves this much space free for each byte that it spills. No number of concurrent statements can
 * therefore fill the disk, and the largest one is the first to be refused.
 */
const FREE_PER_SPILLED_BYTE = 1 / 4;

/** The disk space that one session uses for data that does not fit in memory. */
export class SpillSpace {
  readonly #disk: TemporaryDisk;
  readonly #onSpilled: SpillOptions["onSpilled"];
  /** The free space is checked, and the size is reported, each time the files grow by this much. */
  readonly #stepBytes: number;
  /** Spilling must not take the disk reserve, or the log space for a transaction that would fit in memory. */
  readonly #freeBytesMin: number;
  readonly #sizes = new Map<DiskFile, number>();
  #bytes = 0;
  #grantedBytes = 0;

  constructor(disk: TemporaryDisk, limits: SessionLimits, onSpilled?: SpillOptions["onSpilled"]) {
    this.#disk = disk;
    this.#onSpilled = onSpilled;
    this.#stepBytes = limits.spillAfterBytes;
    this.#freeBytesMin = LIMITS.diskReserveBytes + limits.transactionBytesMax;
  }

  /** Explains a refused write to the client. */
  describeShortage(): string {
    const freeBytes = this.#disk.freeBytes();
    const needed = Math.ceil(this.#bytes + this.#neededFreeBytes);
    return `its temporary files need more than ${needed} bytes of free disk space, and the node had ` +
      `${this.#bytes + freeBytes}; free some space in its data directory, or process fewer rows at a time`;
  }

  /** Returns undefined if the disk is full. */
  open(): DiskFile | undefined {
    const file = unlessFull(() => this.#disk.open());
    if (file !== undefined) this.#sizes.set(file, 0);
    return file;
  }

  /** @returns false if the disk lacks space, in which case the range's contents are undefined */
  write(file: DiskFile, bytes: Uint8Array, offset: number): boolean {
    const growth = offset + bytes.length - this.#sizes.get(file)!;
    if (growth > 0) {
      if (this.#bytes + growth > this.#grantedBytes && !this.#grant(this.#bytes + growth)) return false;
      this.#bytes += growth;
      this.#sizes.set(file, offset + bytes.length);
    }
    return unlessFull(() => (file.writeAt(bytes, offset), true)) ?? false;
  }

  get #neededFreeBytes(): number {
    return this.#freeBytesMin + this.#stepBytes + this.#bytes * FREE_PER_SPILLED_BYTE;
  }

  #grant(bytes: number): boolean {
    if (this.#disk.freeBytes() < this.#neededFreeBytes) return false;
    this.#grantedBytes = bytes + this.#stepBytes;
    this.#onSpilled?.(bytes);
    return true;
  }

  close(file: DiskFile): void {
    const size = this.#sizes.get(file);
    if (size === undefined) return;
    this.#sizes.delete(file);
    this.#grantedBytes = this.#bytes -= size;
    file.close();
  }

  /** Releases the files of a crashed SQLite instance, which cannot close them itself. */
  closeAll(): void {
    for (const file of this.#sizes.keys()) this.close(file);
  }
}

function unlessFull<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (isDiskFull(error)) return undefined;
    throw error;
  }
}
