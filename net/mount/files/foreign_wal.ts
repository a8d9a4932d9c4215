import { basename, dirname } from "node:path";
import { bytesAt, uint32At } from "../../../core/mount/sqlite_format/file_bytes.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  hasCurrentSalt,
  WAL_HEADER_BYTES,
  WalLayout,
} from "../../../core/mount/sqlite_format/wal_format.ts";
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
  const header = bytesAt(wal, 0, WAL_HEADER_BYTES);
  const layout = WalLayout.of(header);
  if (layout === undefined) return false;
  const count = layout.frameAt(wal.status().size);
  for (let at = 0; at < count; at++) {
    if (at === FRAMES_MAX) at = Math.max(at, count - FRAMES_MAX);
    const frame = bytesAt(wal, layout.startOf(at), FRAME_HEADER_BYTES);
    if (hasCurrentSalt(frame, header) && uint32At(frame, FrameHeader.pageCount) > 0) return true;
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
