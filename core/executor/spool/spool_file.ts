import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { DEFAULT_SESSION_LIMITS } from "../../sql/session_limits.ts";
import { SpillSpace } from "../../sql/spill_space.ts";

const DIRECTORY = "tmp";
const LENGTH_BYTES = 4;

/**
 * A temporary file of parts, each of which is written and then read once, in order. Each part follows its length, so
 * the memory use is constant. The file never outlives the process that wrote it, so its layout needs no version.
 */
export class SpoolFile {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #space: SpillSpace;
  readonly #file: DiskFile;
  #bytes = 0;
  #partCount = 0;
  #syncedBytes = 0;
  #sync: Promise<void> | undefined;
  #syncError: unknown;
  /** The position and length of the next part to read. */
  #next = { offset: LENGTH_BYTES, length: 0 };
  #isClosed = false;

  /** @throws NodeError disk_full */
  constructor(disk: Disk, number: number) {
    this.#disk = disk;
    const path = this.#path = `${DIRECTORY}/result-${number}`;
    const open = (): DiskFile => {
      disk.makeDirectory(DIRECTORY);
      return disk.openFile(path, "write");
    };
    this.#space = new SpillSpace({ open, freeBytes: () => disk.freeBytes() }, DEFAULT_SESSION_LIMITS);
    const file = this.#space.open();
    if (file === undefined) throw this.#diskFull();
    this.#file = file;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get partCount(): number {
    return this.#partCount;
  }

  /**
   * @returns a promise if the disk is behind. The caller should add no further parts until it resolves, because the
   * operating system would eventually block this thread, and delay the syncs of the Raft log.
   * @throws NodeError disk_full
   */
  add(part: Uint8Array): Promise<void> | undefined {
    const length = new Uint8Array(LENGTH_BYTES);
    new DataView(length.buffer).setUint32(0, part.length, true);
    const isNextToRead = this.#next.offset === this.#bytes + LENGTH_BYTES;
    for (const bytes of [length, part]) {
      if (!this.#space.write(this.#file, bytes, this.#bytes)) throw this.#diskFull();
      this.#bytes += bytes.length;
    }
    this.#partCount++;
    if (isNextToRead) this.#next.length = part.length;
    if (this.#bytes - this.#syncedBytes < LIMITS.unsyncedBytesMax) return undefined;
    if (this.#sync !== undefined) return this.#sync;
    this.#syncedBytes = this.#bytes;
    this.#sync = this.#file.sync()
      .catch((error) => void (this.#syncError = error))
      .finally(() => this.#sync = undefined);
    return undefined;
  }

  /** Returns the next part, or undefined if the file was closed in the meantime. Calls must not overlap. */
  async read(): Promise<Uint8Array | undefined> {
    const { offset, length } = this.#next;
    await this.#sync;
    await this.#disk.prefetch(this.#path, offset, length + LENGTH_BYTES);
    if (this.#isClosed) return undefined;
    // After a failed sync, the file may have lost some of its contents.
    if (this.#syncError !== undefined) throw this.#syncError;
    const bytes = new Uint8Array(length + LENGTH_BYTES);
    const count = this.#file.readAt(bytes, offset);
    assert(count === Math.min(bytes.length, this.#bytes - offset), () => `${this.#path} was truncated`);
    this.#next = {
      offset: offset + bytes.length,
      length: new DataView(bytes.buffer).getUint32(length, true),
    };
    return bytes.subarray(0, length);
  }

  /** Deletes the file in the background. If that fails, the node's next start deletes it. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    Promise.resolve(this.#sync).then(() => {
      this.#space.close(this.#file);
      return this.#disk.removeLarge(this.#path);
    }).catch(() => {});
  }

  #diskFull(): NodeError {
    return new NodeError("disk_full", `Cannot return the query's result: ${this.#space.describeShortage()}`);
  }
}
