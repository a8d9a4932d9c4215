/**
 * Renames database files to match their database names when a node starts and stops. See "File names" in
 * core/pages/README.md.
 */
import type { DatabaseId } from "../../base/ids.ts";
import type { Disk } from "../../base/ports.ts";
import { databaseFile, metaFile, readCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { sumFile } from "../../pages/page_sums.ts";
import { fileNameFor, removeFiles } from "./checkpoints.ts";
import { isForeignName } from "./own_files.ts";

/**
 * Renames each database's files to the plain database name if that name has become free. Call only at startup
 * and shutdown, because nothing may read the files during a rename. `finishRenames` completes any rename that
 * a crash interrupts.
 */
export async function settleFileNames(disk: Disk, store: PageStore): Promise<void> {
  // Leftovers of a failed first checkpoint must not be mistaken for renamed files.
  for (const { id, name } of withoutRecord(disk, new Set(disk.list("db")))) {
    if (store.get(id) !== undefined || !isForeignName(disk, name)) await removeFiles(disk, [name]);
  }
  const move = async (database: Database, to: string): Promise<void> => {
    // Skip a database whose rename is not published yet. If its files got the new name now, the node could
    // restart and find that name without knowing that the rename was committed.
    if (database.isBeingRenamed) return;
    await removeFiles(disk, [to]);
    await disk.syncDirectory("db");
    await renameFiles(disk, database.fileName, to);
    database.fileName = to;
  };
  // Move files to temporary names first, because a rollback can swap the names of two databases.
  for (const database of store.misnamed) {
    const { name, id, fileName } = database;
    const to = `${name}~${id}`;
    // A rename that changes only the case needs two steps, because on a case-insensitive file system both
    // names refer to the same files.
    if (to.toLowerCase() === fileName.toLowerCase()) await move(database, `${name}-~${id}`);
    await move(database, to);
  }
  for (const database of store.visible()) {
    const { name, fileName, checkpoint } = database;
    if (fileName !== name && checkpoint.index > 0 && fileNameFor(disk, database, store) === name) {
      await move(database, name);
    }
  }
}

/** Completes renames that a crash interrupted. Call before reading the `.meta` files. */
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

/**
 * Completes interrupted renames to `NAME~ID`. The `.meta` file is renamed last, so it may still have the old
 * name. It is found by the database id that it contains.
 */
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

/** Returns the `NAME~ID` files in the directory that have no `.meta` file. */
function withoutRecord(disk: Disk, entries: ReadonlySet<string>): { id: DatabaseId; name: string }[] {
  return [...entries].flatMap((entry) => {
    const [, name, id] = /^(.+~(\d+))\.(?:db|sum)$/.exec(entry) ?? [];
    // A case-insensitive file system may list the `.meta` file with different capitalization.
    return name === undefined || disk.exists(metaFile(name)) ? [] : [{ id: Number(id), name }];
  });
}

/** Renames the `.meta` file last, after the other renames are durable. */
async function renameFiles(disk: Disk, from: string, to: string): Promise<void> {
  for (const pathOf of [databaseFile, sumFile]) {
    if (disk.exists(pathOf(from))) disk.rename(pathOf(from), pathOf(to));
  }
  await disk.syncDirectory("db");
  disk.rename(metaFile(from), metaFile(to));
  await disk.syncDirectory("db");
}
