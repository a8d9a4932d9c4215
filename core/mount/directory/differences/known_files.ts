/** Checks the files that the manifest knows against its hashes. It needs no cluster. */
import { ChunkHashes } from "../chunk_hashes.ts";
import { type Entry, visibleStampOf, withOriginOf } from "../entry.ts";
import type { LocalDirectory, LocalStatus } from "../ports.ts";
import type { Path } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import type { LocalChanges, WorkingCopy } from "../working_copy.ts";

export interface KnownFiles {
  /** The changes that may be no more than a new change time or owner, but that have no hashes to prove it. */
  readonly unproven: ReadonlySet<Path>;
  /** The paths that have another owner than before. They are in `unproven` or no longer in the changes. */
  readonly reowned: readonly Path[];
}

/**
 * Removes the files that still have their recorded content from a scan's changes, and adds those that do not. A new
 * change time also comes from `chown -R` or a new hard link, and equal times do not rule out an edit.
 * @param entries those that the scan has covered; any without hashes get them now, unless they are suspect
 * @param doubtsStamps whether to read every file, because a power loss can leave old times with other content
 */
export async function checkKnownFiles(
  copy: WorkingCopy,
  entries: Iterable<Entry>,
  changes: LocalChanges,
  turns: Turns,
  doubtsStamps: boolean,
): Promise<KnownFiles> {
  const unproven = new Set<Path>();
  const reowned: Path[] = [];
  const unsettled: [Entry, isSuspect: boolean][] = [];
  await turns.each(entries, (entry) => {
    const isSuspect = doubtsStamps || entry.paths.some((path) => changes.has(path));
    if (isSuspect || entry.hashes === undefined) unsettled.push([entry, isSuspect]);
  });
  for (const [entry, isSuspect] of unsettled) {
    await turns.step();
    const alike = pathsThatLookAlike(copy.disk, entry, changes);
    const [first] = alike;
    if (first === undefined) continue;
    const [path, scanned] = first;
    const { uid, gid } = withOriginOf(entry.stamp, scanned);
    const isReowned = uid !== scanned.uid || gid !== scanned.gid;
    if (isSuspect && entry.hashes === undefined && entry.type !== "directory") {
      for (const [name, status] of alike) {
        changes.set(name, status);
        unproven.add(name);
      }
    } else {
      const [status, hashes] = await read(copy.disk, entry, path, scanned, turns);
      if (visibleStampOf(status) !== visibleStampOf(scanned) || entry.hashes?.equals(hashes) === false) {
        for (const name of alike.keys()) changes.set(name, status);
        continue;
      }
      hashes.newestVersion = copy.position.version;
      entry.accept(status, entry.hashes ?? hashes);
      for (const name of alike.keys()) changes.delete(name);
    }
    if (isReowned) { for (const name of alike.keys()) reowned.push(name); }
  }
  return { unproven, reowned };
}

/** Returns an entry's paths that have its mode, size and modification time. A copy has another inode number. */
function pathsThatLookAlike(
  disk: LocalDirectory,
  entry: Entry,
  changes: LocalChanges,
): Map<Path, LocalStatus> {
  const alike = new Map<Path, LocalStatus>();
  for (const path of entry.paths) {
    // A scan also reports a path as missing if new options exclude it.
    const status = changes.has(path) ? changes.get(path) : disk.status(path);
    if (status === undefined) continue;
    const { uid, gid, inode } = withOriginOf(entry.stamp, status);
    const hasNoLinks = entry.paths.length === 1 && status.links === 1;
    if (entry.resembles({ ...status, uid, gid, ...hasNoLinks && { inode } })) {
      alike.set(path, status);
    }
  }
  return alike;
}

/** Opening a file without read permission changes its stamp, so its status is taken again. */
async function read(
  disk: LocalDirectory,
  { type }: Entry,
  path: Path,
  scanned: LocalStatus,
  turns: Turns,
): Promise<[LocalStatus, ChunkHashes]> {
  if (type === "directory") return [scanned, new ChunkHashes()];
  if (type === "symlink") return [scanned, ChunkHashes.ofLink(disk, path)];
  using file = disk.open(path, "read");
  return [file.status(), await ChunkHashes.ofFile(file, turns)];
}
