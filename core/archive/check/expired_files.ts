/** Which files of a database an archive can do without, and when it needs a snapshot for that. */
import type { Milliseconds } from "../../base/ids.ts";
import { type ArchiveFile, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectInfo } from "../object_store.ts";

/** The time at which a file was written is never before that of its state: what was written before a moment is older. */
export type ListedFile = ArchiveFile & ObjectInfo;

export interface Keeping {
  /** By the clock of the store. */
  readonly nowMs: Milliseconds;
  readonly keepMs: Milliseconds;
  readonly mergedKeepMs: Milliseconds;
}

/** A restore is to read no more than this part of a snapshot on top of it. */
const CHANGED_SHARE = 1 / 2;
/** The past stays longer than `keepMs` by up to this part of it. */
const OVERHANG_SHARE = 1 / 4;

/** Whether the newest state is to be written as a snapshot. */
export function needsSnapshot(files: readonly ListedFile[], { nowMs, keepMs }: Keeping): boolean {
  const snapshot = newestOf(files.filter(({ level }) => level === SNAPSHOT_LEVEL));
  const since = files.filter(({ last }) => last > (snapshot?.last ?? 0));
  if (snapshot === undefined || since.length === 0) return since.length > 0;
  const bytes = since.reduce((sum, file) => sum + file.bytes, 0);
  return bytes >= snapshot.bytes * CHANGED_SHARE || nowMs - snapshot.writtenMs >= keepMs * OVERHANG_SHARE;
}

/**
 * The number from which on states are kept: that of the newest snapshot from before the window.
 *
 * @returns 0 when there is none
 */
export function oldestKept(files: readonly ListedFile[], { nowMs, keepMs }: Keeping): number {
  // A snapshot is no older than the files before it, even if a clock was far behind when it was written.
  const firstYoung = files.reduce(
    (least, { last, writtenMs }) => writtenMs > nowMs - keepMs ? Math.min(least, last) : least,
    Infinity,
  );
  return newestOf(files.filter(({ level, last }) => level === SNAPSHOT_LEVEL && last < firstYoung))?.last ??
    0;
}

/**
 * The files that no moment of the window needs, and those of level 0 that were merged long ago. Every state that is left can be restored
 * whichever of them are gone.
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
    // Its name says where the archive ends.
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
