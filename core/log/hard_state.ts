/**
 * The `raft/state` file holds the term, the vote and the latest snapshot's metadata. README.md has the byte
 * layout.
 */
import { assert } from "../base/assert.ts";
import { isDiskFull } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { ByteReader, ByteReadError } from "../codec/byte_reader.ts";
import { ByteWriter } from "../codec/byte_writer.ts";
import { crc32 } from "../codec/crc32.ts";
import type { SnapshotMetadata } from "../raft/message.ts";
import type { HardState } from "../raft/output.ts";
import { fileCorrupt, UnknownFormatError } from "./corruption.ts";
import { GroupSync } from "./group_sync.ts";
import { readWholeFile, replaceFile } from "./replace_file.ts";

export const HARD_STATE_PATH = "raft/state";
/** "wRst", read as a little-endian number. */
const MAGIC = 0x7473_5277;
const VERSION = 1;
const CHECKSUM_OFFSET = 8;
/** Enough for thousands of members. A larger length indicates corruption. */
const MEMBERSHIP_BYTES_MAX = 4 * 1024 * 1024;

interface DurableState {
  readonly hardState: HardState;
  /** The latest snapshot taken or installed, or undefined if the log starts at entry 1. */
  readonly base: SnapshotMetadata | undefined;
}

/**
 * Reads and writes `raft/state`. After a save fails, all later saves fail too, because the file's contents
 * are unknown. The exception is a full disk, which leaves the old file intact and allows a retry.
 */
export class HardStateFile {
  readonly #disk: Disk;
  readonly #group = new GroupSync(
    () => replaceFile(this.#disk, HARD_STATE_PATH, encodeState(this.#state)),
    isDiskFull,
  );
  #state: DurableState;
  #durableBase: SnapshotMetadata | undefined;

  /** Use `open` instead of calling this constructor. */
  constructor(disk: Disk, state: DurableState) {
    this.#disk = disk;
    this.#state = state;
    this.#durableBase = state.base;
  }

  /**
   * Reads the file, or starts at term 0 if it is missing. The caller must check whether a missing file is
   * expected.
   * @throws DamageError if the file is corrupt
   */
  static async open(disk: Disk): Promise<HardStateFile> {
    disk.makeDirectory("raft");
    await disk.syncDirectory("");
    if (disk.exists(`${HARD_STATE_PATH}.tmp`)) disk.remove(`${HARD_STATE_PATH}.tmp`);
    const bytes = readWholeFile(disk, HARD_STATE_PATH);
    const begin: DurableState = { hardState: { term: 0, vote: 0 }, base: undefined };
    const file = new HardStateFile(disk, bytes === undefined ? begin : decodeState(bytes));
    // The file was put in place by a rename, which may not be durable yet. Rewrite the file now, so that a
    // crash cannot lose the vote after this node acts on it.
    if (bytes !== undefined) {
      await file.#group.run().catch((error) => {
        if (!isDiskFull(error)) throw error;
        // The disk is too full for a rewrite, so sync the directory instead, which needs no free space. This
        // is enough, because the file's contents were synced before the rename.
        return disk.syncDirectory("raft");
      });
    }
    return file;
  }

  /** The term and vote of the latest save. They are durable once that save has resolved. */
  get value(): HardState {
    return this.#state.hardState;
  }

  /** The latest durable snapshot. A `saveBase` that failed on a full disk does not count. */
  get base(): SnapshotMetadata | undefined {
    return this.#durableBase;
  }

  /** Saves the term and vote, and resolves when they are durable. Concurrent saves share a write. */
  save(hardState: HardState): Promise<void> {
    const { term, vote } = this.#state.hardState;
    assert(
      hardState.term > term || (hardState.term === term && (vote === 0 || vote === hardState.vote)),
      () => `Cannot save term ${hardState.term}, vote ${hardState.vote} over term ${term}, vote ${vote}`,
    );
    this.#state = { ...this.#state, hardState };
    return this.#group.run();
  }

  /**
   * Saves the snapshot metadata. The save must complete before the log is restarted at `base` or compacted up
   * to `base`.
   */
  async saveBase(base: SnapshotMetadata): Promise<void> {
    this.#state = { ...this.#state, base };
    await this.#group.run();
    if (this.#state.base === base) this.#durableBase = base;
  }

  /** Waits for any write in progress. */
  close(): Promise<void> {
    return this.#group.idle();
  }
}

export function encodeState({ hardState, base }: DurableState): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(MAGIC).u16(VERSION).u16(0).u32(0);
  writer.u64(hardState.term).u64(hardState.vote);
  writer.u64(base?.index ?? 0).u64(base?.term ?? 0).u32(base?.hash ?? 0);
  writer.bytesWithLength(base?.membership ?? new Uint8Array(0));
  const bytes = writer.finish();
  writer.patchU32(CHECKSUM_OFFSET, checksumOf(bytes));
  return bytes;
}

/** @throws DamageError, UnknownFormatError */
export function decodeState(bytes: Uint8Array): DurableState {
  try {
    const reader = new ByteReader(bytes);
    if (reader.u32("magic") !== MAGIC) throw fileCorrupt(HARD_STATE_PATH, "its magic number is wrong");
    const version = reader.u16("version");
    reader.u16("flags");
    if (reader.u32("checksum") !== checksumOf(bytes)) {
      throw fileCorrupt(HARD_STATE_PATH, "its checksum is wrong");
    }
    if (version !== VERSION) {
      throw new UnknownFormatError(
        `Cannot read ${HARD_STATE_PATH}: it has version ${version}; start this node with the newer walraft that wrote it`,
      );
    }
    const hardState = { term: reader.u64("term"), vote: reader.u64("vote") };
    const place = {
      index: reader.u64("base index"),
      term: reader.u64("base term"),
      hash: reader.u32("base hash"),
    };
    const membership = reader.bytesWithLength(MEMBERSHIP_BYTES_MAX, "membership").slice();
    // Trailing bytes are ignored, so that later versions can add fields.
    return { hardState, base: place.index === 0 ? undefined : { ...place, membership } };
  } catch (error) {
    if (error instanceof ByteReadError) throw fileCorrupt(HARD_STATE_PATH, error.message);
    throw error;
  }
}

/** Computes the checksum of all bytes except the checksum field. */
function checksumOf(bytes: Uint8Array): number {
  return crc32(bytes.subarray(CHECKSUM_OFFSET + 4), crc32(bytes.subarray(0, CHECKSUM_OFFSET)));
}
