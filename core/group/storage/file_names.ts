/** Files of databases get the names of their databases, when a node starts and when it stops. core/pages/README.md, "File names". */
import type { DatabaseId } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import { databaseFile, metaFile, readCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { sumFile } from "../../pages/page_sums.ts";
import { removeFiles } from "./checkpoints.ts";

/**
 * Gives files their plain names where those are free by now. Nothing may read them meanwhile: at the start and at the end of
 * a node. What a crash interrupts, `finishRenames` completes.
 */
export async function settleFileNames(disk: Disk, store: PageStore): Promise<void> {
  // What a failed first checkpoint has left must not pass for a file that was moved.
  for (const { name } of withoutRecord(disk, new Set(disk.list("db")))) removeFiles(disk, name);
  const move = async (database: Database, to: string): Promise<void> => {
    // A node that starts may not know yet that the last entries are committed: the files may have the new name already.
    if (database.isBeingRenamed) return;
    removeFiles(disk, to);
    await disk.syncDirectory("db");
    await renameFiles(disk, database.fileName, to);
    database.fileName = to;
  };
  // Out of the way first: after a rollback, two databases may have the names of each other.
  for (const database of store.misnamed) {
    const { name, id, fileName } = database;
    const to = `${name}~${id}`;
    // A change of case needs two steps: on a case-insensitive file system, both names are the same files.
    if (to.toLowerCase() === fileName.toLowerCase()) await move(database, `${name}-~${id}`);
    await move(database, to);
  }
  for (const database of store.visible()) {
    const { name, fileName, checkpoint } = database;
    if (fileName !== name && checkpoint.index > 0 && store.mayHavePlainFile(database)) {
      await move(database, name);
    }
  }
}

/** Completes renamings that a crash has interrupted; before the records are read. */
export async function finishRenames(disk: Disk): Promise<void> {
  await finishRenamesToId(disk);
  for (const entry of disk.list("db")) {
    const [, from, name] = /^((.*)~\d+)\.meta$/.exec(entry) ?? [];
    if (from === undefined || name === undefined || disk.exists(metaFile(name))) continue;
    const isHalfDone = !disk.exists(databaseFile(from)) ||
      (!disk.exists(sumFile(from)) && disk.exists(sumFile(name)));
    if (isHalfDone) await renameFiles(disk, from, name);
  }
}

/** A file `NAME~ID` without a record belongs to the record of that id which lacks such a file. */
async function finishRenamesToId(disk: Disk): Promise<void> {
  const entries = new Set(disk.list("db"));
  const recordless = new Map(withoutRecord(disk, entries).map(({ id, name }) => [id, name]));
  if (recordless.size === 0) return;
  for (const entry of entries) {
    const [, from] = /^(.*)\.meta$/.exec(entry) ?? [];
    if (from === undefined || (entries.has(`${from}.db`) && entries.has(`${from}.sum`))) continue;
    const to = recordless.get(readCheckpointMeta(disk, from).databaseId);
    if (to === undefined) continue;
    const hasMoved = (ending: string): boolean => !entries.has(from + ending) && entries.has(to + ending);
    if (hasMoved(".db") || hasMoved(".sum")) await renameFiles(disk, from, to);
  }
}

/** The `NAME~ID` of files in the folder that have no record. */
function withoutRecord(disk: Disk, entries: ReadonlySet<string>): { id: DatabaseId; name: string }[] {
  return [...entries].flatMap((entry) => {
    const [, name, id] = /^(.+~(\d+))\.(?:db|sum)$/.exec(entry) ?? [];
    // On a case-insensitive file system, the record may be listed with another spelling.
    return name === undefined || disk.exists(metaFile(name)) ? [] : [{ id: Number(id), name }];
  });
}

/** The record follows when the files are there for good. */
async function renameFiles(disk: Disk, from: string, to: string): Promise<void> {
  for (const pathOf of [databaseFile, sumFile]) {
    if (disk.exists(pathOf(from))) disk.rename(pathOf(from), pathOf(to));
  }
  await disk.syncDirectory("db");
  disk.rename(metaFile(from), metaFile(to));
  await disk.syncDirectory("db");
}
