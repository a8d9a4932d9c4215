/**
 * Distinguishes the node's database files from other files in the same directory, which it must never delete or
 * overwrite. A `.db` file is a plain SQLite file, so only the files next to it show that the node created it. The
 * node therefore creates the checksum file first, and removes it last.
 */
import type { Disk } from "../../base/ports.ts";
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

/** Removes those of the paths that are database files which the node created. */
export async function removeOwnFiles(disk: Disk, paths: readonly string[]): Promise<void> {
  const own = ENDINGS.flatMap((ending) =>
    paths.filter((path) => path.endsWith(ending) && isOwn(disk, path.slice(0, -ending.length)))
  );
  for (const path of own) {
    if (disk.exists(path)) await disk.removeLarge(path);
  }
}
