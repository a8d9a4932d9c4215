/**
 * Decides which of a database's archive files can be deleted. Also decides when to write a new snapshot,
 * which makes older files deletable.
 */
import type { Milliseconds } from "../../base/ids.ts";
import { type ArchiveFile, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectInfo } from "../object_store.ts";

/**
 * An archive file with its metadata from the store's listing. The database state in the file is never newer
 * than `writtenMs`.
 */
export type ListedFile = ArchiveFile & ObjectInfo;

export interface Keeping {
  /** The current time on the store's clock. */
  readonly nowMs: Milliseconds;
  readonly keepMs: Milliseconds;
  readonly mergedKeepMs: Milliseconds;
}

/** Maximum size of the changes that a restore applies to a snapshot, as a fraction of the snapshot's size. */
const CHANGED_SHARE = 1 / 2;
/** History may be kept longer than `keepMs` by up to this fraction. */
const OVERHANG_SHARE = 1 / 4;

/** Whether the newest state should be written as a snapshot. */
export function needsSnapshot(files: readonly ListedFile[], { nowMs, keepMs }: Keeping): boolean {
  const snapshot = newestOf(files.filter(({ level }) => level === SNAPSHOT_LEVEL));
  const since = files.filter(({ last }) => last > (snapshot?.last ?? 0));
  if (snapshot === undefined || since.length === 0) return since.length > 0;
  const bytes = since.reduce((sum, file) => sum + file.bytes, 0);
  return bytes >= snapshot.bytes * CHANGED_SHARE || nowMs - snapshot.writtenMs >= keepMs * OVERHANG_SHARE;
}

/**
 * Returns the file number of the oldest state to keep. That state is the last snapshot written before the
 * retention window began. Returns 0 if there is no such snapshot.
 */
export function oldestKept(files: readonly ListedFile[], { nowMs, keepMs }: Keeping): number {
  // If the clock was far behind when a snapshot was written, the snapshot looks older than it is. A snapshot
  // therefore counts as old only if all earlier files are also old.
  const firstYoung = files.reduce(
    (least, { last, writtenMs }) => writtenMs > nowMs - keepMs ? Math.min(least, last) : least,
    Infinity,
  );
  return newestOf(files.filter(({ level, last }) => level === SNAPSHOT_LEVEL && last < firstYoung))?.last ??
    0;
}

/**
 * Returns the files that are not needed for the retention window, plus level-0 files that were merged long
 * ago. Deleting any subset of these files leaves every retained state restorable.
 */
export function expiredFiles(files: readonly ListedFile[], keeping: Keeping): ListedFile[] {
  const oldest = oldestKept(files, keeping);
  const mergedBeforeMs = keeping.nowMs - keeping.mergedKeepMs;
  const merged = new Set<number>();
  for (const { level, first, last, writtenMs } of files) {
    if (level !== 1 || writtenMs > mergedBeforeMs) continue;
    for (let number = first; number <= Math.min(last, first + files.length); number++) merged.add(number);
  }
  const newest = newestOf(files)?.last;
  return files.filter(({ level, last, writtenMs }) => {
    if (level === SNAPSHOT_LEVEL) return last < oldest;
    // Keep the newest level-0 file, whose name marks the end of the archive.
    if (level === 0 && (last === newest || writtenMs > mergedBeforeMs)) return false;
    return last <= oldest || (level === 0 && merged.has(last));
  });
}

export function newestOf<File extends ArchiveFile>(files: readonly File[]): File | undefined {
  return files.reduce<File | undefined>(
    (newest, file) => file.last > (newest?.last ?? 0) ? file : newest,
    undefined,
  );
}
