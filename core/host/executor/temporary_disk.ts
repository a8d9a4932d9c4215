import type { Disk, DiskFile, TemporaryDisk } from "../../base/ports.ts";
import { DiskFullError } from "../deno_disk.ts";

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
export function temporaryDisk(disk: Disk, path: string): TemporaryDisk {
  return {
    freeBytes: () => disk.freeBytes(),
    open(): DiskFile {
      // The node could not create the directory because the disk was full.
      if (!disk.exists("tmp")) throw new DiskFullError(path);
      const file = disk.openFile(path, "write");
      disk.remove(path);
      return file;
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
