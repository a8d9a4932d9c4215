import { basename, dirname } from "node:path";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  uint32At,
  WAL_HEADER_BYTES,
  WalHeader,
} from "../../../core/mount/wal_format.ts";
import { Descriptor, Mode } from "../system/descriptor.ts";
import { Open, type RawText, SystemError, toRaw } from "../system/libc.ts";

/** A search reads this many frames at each end. A first commit is at the start, or ends the file. */
const FRAMES_MAX = 1_000;

/** A WAL in another process's file system. It may not exist yet. */
export class ForeignWal {
  readonly #directory: Descriptor;
  readonly #name: RawText;
  /** The file's state before the process could write to it. */
  readonly #initial: string | undefined;

  /** Returns undefined if this user cannot enter the thread's file system. */
  static open(thread: number, path: string): ForeignWal | undefined {
    const directory = unlessFailed(() =>
      Descriptor.open(`/proc/${thread}/root${toRaw(dirname(path))}`, Open.PATH | Open.DIRECTORY)
    );
    return directory && new ForeignWal(path, directory);
  }

  /** @param path as the process sees it */
  constructor(readonly path: string, directory: Descriptor) {
    this.#directory = directory;
    this.#name = toRaw(basename(path));
    this.#initial = this.#state();
  }

  /** Whether the file has changed, and has a commit. */
  hasNewCommit(): boolean {
    const state = this.#state();
    if (state === undefined || state === this.#initial) return false;
    return unlessFailed(() => {
      using file = this.#directory.child(this.#name, Open.RDONLY | Open.NOFOLLOW | Open.NONBLOCK);
      return hasCommit(file);
    }) ?? false;
  }

  close(): void {
    this.#directory.close();
  }

  #state(): string | undefined {
    const status = unlessFailed(() => this.#directory.status(this.#name));
    if (status === undefined || (status.mode & Mode.TYPE) !== Mode.FILE) return undefined;
    return [status.inode, status.size, status.modified.seconds, status.modified.nanoseconds].join();
  }
}

/** A transaction that was rolled back may have left frames, but none of them has the database's size. */
function hasCommit(wal: Descriptor): boolean {
  const [header, frame] = [new Uint8Array(WAL_HEADER_BYTES), new Uint8Array(FRAME_HEADER_BYTES)];
  wal.readAt(header, 0);
  const frameBytes = FRAME_HEADER_BYTES + uint32At(header, WalHeader.pageSize);
  const count = Math.floor((wal.status().size - WAL_HEADER_BYTES) / frameBytes);
  for (let at = 0; at < count; at++) {
    if (at === FRAMES_MAX) at = Math.max(at, count - FRAMES_MAX);
    wal.readAt(frame, WAL_HEADER_BYTES + at * frameBytes);
    const isCurrent = uint32At(frame, FrameHeader.salt) === uint32At(header, WalHeader.salt);
    if (isCurrent && uint32At(frame, FrameHeader.pageCount) > 0) return true;
  }
  return false;
}

function unlessFailed<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
  }
}
