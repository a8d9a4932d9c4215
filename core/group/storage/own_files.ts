/**
 * Distinguishes the node's database files from other files in the same directory, which it must never delete or
 * overwrite. A `.db` file is a plain SQLite file, so only the files next to it show that the node created it. The
 * node therefore creates the checksum file first, and removes it last.
 */
import type { DatabaseId } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import { metaFile } from "../../pages/checkpoint_meta.ts";
import type { StoredCheckpoint } from "../../pages/page_store.ts";
import { isSumFile } from "../../pages/page_sums.ts";

/** The endings of a database's files, in the order in which they must be removed. */
const ENDINGS = [".meta", ".db", ".sum", ".sum.tmp", ".meta.tmp"];
/** The path of a branch's unfinished copy, which may have no checksum file yet. */
const DRAFT = /^db\/~\d+$/;

/** @param stem the path of a database's files, without their endings */
function isOwn(disk: Disk, stem: string): boolean {
  return DRAFT.test(stem) ||
    [".meta", ".sum.tmp", ".meta.tmp"].some((ending) => disk.exists(stem + ending)) ||
    isSumFile(disk, `${stem}.sum`);
}

/** Whether giving this file name to a database would overwrite a file that the node did not create. */
export function isForeignName(disk: Disk, name: string): boolean {
  const stem = `db/${name}`;
  return (disk.exists(`${stem}.db`) || disk.exists(`${stem}.sum`)) && !isOwn(disk, stem);
}

/** Removes each path that is a database file created by this node. */
export function removeOwnFiles(disk: Disk, paths: readonly string[]): Promise<void> {
  const own = ENDINGS.flatMap((ending) =>
    paths.filter((path) => path.endsWith(ending) && isOwn(disk, path.slice(0, -ending.length)))
  );
  return removeInOrder(disk, own);
}

/** Removes files of one directory. A checksum file is removed only once the removal of its `.db` file is durable. */
export async function removeInOrder(disk: Disk, paths: readonly string[]): Promise<void> {
  const isFirst = (path: string): boolean => path.endsWith(".meta") || path.endsWith(".db");
  let directory: string | undefined;
  for (const path of paths.filter(isFirst)) {
    if (!disk.exists(path)) continue;
    await disk.removeLarge(path);
    directory = path.slice(0, path.lastIndexOf("/"));
  }
  if (directory !== undefined) await disk.syncDirectory(directory);
  for (const path of paths) if (!isFirst(path) && disk.exists(path)) await disk.removeLarge(path);
}

/**
 * Throws if a user has copied a database's files within the directory. The node would otherwise delete one of the two
 * sets. An interrupted snapshot installation can also leave two sets, so it must be finished first.
 */
export function rejectCopiedFiles(checkpoints: readonly StoredCheckpoint[]): void {
  const names = new Map<DatabaseId, string>();
  for (const { databaseId, name } of checkpoints) {
    const other = names.get(databaseId);
    if (other !== undefined) {
      throw new Error(
        `Cannot open the data directory: ${metaFile(other)} and ${
          metaFile(name)
        } describe the same database; ` +
          "move the copy's .db, .sum and .meta files out of the directory",
      );
    }
    names.set(databaseId, name);
  }
}
