/**
 * Asserts the rules in README.md, before files are written, deleted or restored. They constrain only this node's
 * own decisions, so no contents of the store can violate them.
 */
import { assert } from "../base/assert.ts";
import type { LtxHeader } from "./ltx/header.ts";
import { type ArchiveFile, SNAPSHOT_LEVEL } from "./names.ts";

/**
 * A state never has a lower index than its predecessor, and has a later time unless it starts a clock run.
 * @param sharesIndexes whether both indexes refer to the same Raft log
 */
export function assertNextState(before: LtxHeader, next: LtxHeader, sharesIndexes: boolean): void {
  assert(
    !sharesIndexes || next.index >= before.index,
    () => `File ${next.last} has index ${next.index}, but its predecessor has ${before.index}`,
  );
  assert(
    next.timeMs > before.timeMs || next.clockRun !== before.clockRun,
    () => `File ${next.last} has time ${next.timeMs}, but its predecessor has ${before.timeMs}`,
  );
}

/**
 * The files of one state have the next number. Leaders compete for the first file, so it must be at level 0 unless
 * the number is 1. A file can omit pages only if it extends an intact state of this history.
 * @param newest the highest number in use
 */
export function assertNextFiles(
  newest: number,
  isExtensible: boolean,
  files: readonly (ArchiveFile & { readonly base: number })[],
): void {
  const number = newest + 1;
  assert(
    files.every(({ last }) => last === number) && files[0]?.level === (number === 1 ? SNAPSHOT_LEVEL : 0),
    () => `The files after number ${newest} do not claim number ${number}`,
  );
  assert(isExtensible || files[0].base === 0, () => `File ${number} extends an unknown state`);
}

/** Expiry never deletes the newest snapshot, or the level 0 file that marks the end of the archive. */
export function assertKeepsNewest(files: readonly ArchiveFile[], expired: readonly ArchiveFile[]): void {
  const newest = highestOf(files);
  const snapshot = highestOf(files.filter(({ level }) => level === SNAPSHOT_LEVEL));
  for (const { level, last } of expired) {
    assert(
      level === SNAPSHOT_LEVEL ? last < snapshot : last <= (level === 0 ? newest - 1 : snapshot),
      () => `File ${last} at level ${level} cannot expire: the newest snapshot is ${snapshot} of ${newest}`,
    );
  }
}

/** A restore begins with a complete file, and reaches the state without a gap. */
export function assertReaches(files: readonly ArchiveFile[], number: number): void {
  assert(
    files.every(({ first }, at) => first <= (files[at - 1]?.last ?? 0) + 1) && files.at(-1)?.last === number,
    () => `The files ${files.map(({ first, last }) => `${first}-${last}`).join(", ")} do not reach ${number}`,
  );
}

function highestOf(files: readonly ArchiveFile[]): number {
  return files.reduce((highest, { last }) => Math.max(highest, last), 0);
}
