import type { Disk, DiskFile, TemporaryDisk } from "../../base/ports.ts";
import { LIMITS } from "../../base/limits.ts";
import { type DenoDisk, type DenoFile, DiskFullError } from "../deno_disk.ts";

/** Returns the only path in the data directory that a SQL executor may write. */
export function spillPath(record: number): string {
  return `tmp/spill-${record}`;
}

/** Creates the directory for temporary files, unless the disk is full. Executors must start even then. */
export function makeTemporaryDirectory(disk: Disk): void {
  try {
    disk.makeDirectory("tmp");
  } catch (error) {
    if (!(error instanceof DiskFullError)) throw error;
  }
}

/**
 * Creates each file at `path` and unlinks it immediately, so that its space is released however the process
 * ends.
 */
export function temporaryDisk(disk: DenoDisk, path: string): TemporaryDisk {
  return {
    freeBytes: () => disk.freeBytes(),
    open(): DiskFile {
      // The node could not create the directory because the disk was full.
      if (!disk.exists("tmp")) throw new DiskFullError(path);
      const file = disk.openFile(path, "write");
      disk.remove(path);
      return paced(file);
    },
  };
}

/** The operating system can write back this much without delaying the Raft log noticeably. */
const UNPACED_BYTES = 32 * 1024 * 1024;

/**
 * Syncs a large file as it grows, and releases its space in steps. Otherwise, the operating system would write or
 * discard gigabytes together. A file that is mostly overwritten is not synced, since that would multiply its I/O.
 */
function paced(file: DenoFile): DiskFile {
  let [syncedSize, unsyncedBytes] = [0, 0];
  return {
    readAt: (into, offset) => file.readAt(into, offset),
    sync: () => file.sync(),
    size: () => file.size(),
    writeAt(bytes: Uint8Array, offset: number): void {
      file.writeAt(bytes, offset);
      unsyncedBytes += bytes.length;
      const growth = offset - syncedSize;
      if (offset < UNPACED_BYTES || growth < LIMITS.unsyncedBytesMax || unsyncedBytes > 2 * growth) return;
      [syncedSize, unsyncedBytes] = [offset, 0];
      file.syncNow();
    },
    truncate(size: number): void {
      [syncedSize, unsyncedBytes] = [size, 0];
      file.truncate(size);
    },
    close(): void {
      file.truncate(0);
      file.close();
    },
  };
}

/** A statement uses about four files. Further files stay in memory. */
const OPENED_AHEAD = 32;

/** Opens files now and reuses them, for a compiled binary that is about to revoke its write permission. */
export function openedAhead(disk: TemporaryDisk): TemporaryDisk {
  const free: DiskFile[] = [];
  try {
    while (free.length < OPENED_AHEAD) free.push(disk.open());
  } catch (error) {
    if (!(error instanceof DiskFullError)) throw error;
  }
  return {
    freeBytes: disk.freeBytes,
    open(): DiskFile {
      const file = free.pop();
      if (file === undefined) throw new DiskFullError("another temporary file");
      file.close = (): void => {
        file.truncate(0);
        free.push(file);
      };
      return file;
    },
  };
}
