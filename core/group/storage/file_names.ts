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
import { removeFiles } from "./checkpoints.ts";
import { isForeignName } from "./own_files.ts";

/** The old and new names of one database's files, without their endings. */
interface Rename {
  readonly from: string;
  readonly to: string;
}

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
  // Skip a database whose rename is not published yet. If its files got the new name now, the node could
  // restart and find that name without knowing that the rename was committed.
  const misnamed = store.misnamed.filter(({ isBeingRenamed }) => !isBeingRenamed);
  // A rename that changes only the case needs two steps, because on a case-insensitive file system both
  // names refer to the same files.
  const respelled = misnamed.filter(({ name, id, fileName }) =>
    `${name}~${id}`.toLowerCase() === fileName.toLowerCase()
  );
  await moveAll(disk, respelled, ({ name, id }) => `${name}-~${id}`);
  // Move files to temporary names first, because a rollback can swap the names of two databases.
  await moveAll(disk, misnamed, ({ name, id }) => `${name}~${id}`);
  const settling = [...store.visible()].filter((database) =>
    database.fileName !== database.name && database.checkpoint.index > 0 && !database.isBeingRenamed &&
    store.mayHavePlainFile(database)
  );
  if (settling.length === 0) return;
  const isListed = listedNames(disk);
  const movable = settling.filter(({ name }) => !isListed(name) || !isForeignName(disk, name));
  await moveAll(disk, firstOfEach(movable, ({ name }) => name), ({ name }) => name);
}

/** Returns a test for whether a name may have data files. Asking the disk about missing files costs more than renames. */
function listedNames(disk: Disk): (name: string) => boolean {
  const entries = new Set(disk.list("db").map((entry) => entry.toLowerCase()));
  return (name) => [".db", ".sum", ".sum.tmp"].some((ending) => entries.has(name.toLowerCase() + ending));
}

/** No database's new file name may be in use by another, even by one that moves too. */
async function moveAll(
  disk: Disk,
  databases: readonly Database[],
  nameOf: (database: Database) => string,
): Promise<void> {
  if (databases.length === 0) return;
  await removeFiles(disk, databases.map(nameOf).filter(listedNames(disk)));
  await disk.syncDirectory("db");
  await renameFiles(disk, databases.map((database) => ({ from: database.fileName, to: nameOf(database) })));
  for (const database of databases) database.fileName = nameOf(database);
}

/** Keeps only the first item that wants each file name, ignoring case. */
function firstOfEach<T>(items: readonly T[], nameOf: (item: T) => string): T[] {
  return [...Map.groupBy(items, (item) => nameOf(item).toLowerCase()).values()].map(([first]) => first!);
}

/** Completes renames that a crash interrupted. Call before reading the `.meta` files. */
export async function finishRenames(disk: Disk): Promise<void> {
  await finishRenamesToId(disk);
  const renames: Rename[] = [];
  const entries = new Set(disk.list("db"));
  for (const entry of entries) {
    const [, from, name] = /^((.*)~\d+)\.meta$/.exec(entry) ?? [];
    if (from === undefined || name === undefined) continue;
    if ((entries.has(`${from}.db`) && entries.has(`${from}.sum`)) || disk.exists(metaFile(name))) continue;
    const isHalfDone = !disk.exists(databaseFile(from)) ||
      (!disk.exists(sumFile(from)) && disk.exists(sumFile(name)));
    if (isHalfDone) renames.push({ from, to: name });
  }
  await renameFiles(disk, firstOfEach(renames, ({ to }) => to));
}

/**
 * Completes interrupted renames to `NAME~ID`. The `.meta` file is renamed last, so it may still have the old
 * name. It is found by the database id that it contains.
 */
async function finishRenamesToId(disk: Disk): Promise<void> {
  const entries = new Set(disk.list("db"));
  const recordless = new Map(withoutRecord(disk, entries).map(({ id, name }) => [id, name]));
  if (recordless.size === 0) return;
  const renames: Rename[] = [];
  for (const entry of entries) {
    const [, from] = /^(.*)\.meta$/.exec(entry) ?? [];
    if (from === undefined || (entries.has(`${from}.db`) && entries.has(`${from}.sum`))) continue;
    const to = recordless.get(readCheckpointMeta(disk, from).databaseId);
    if (to === undefined) continue;
    const hasMoved = (ending: string): boolean => !entries.has(from + ending) && entries.has(to + ending);
    if (hasMoved(".db") || hasMoved(".sum")) renames.push({ from, to });
  }
  await renameFiles(disk, renames);
}

/** Returns the `NAME~ID` files in the directory that have no `.meta` file. */
function withoutRecord(disk: Disk, entries: ReadonlySet<string>): { id: DatabaseId; name: string }[] {
  return [...entries].flatMap((entry) => {
    const [, name, id] = /^(.+~(\d+))\.(?:db|sum)$/.exec(entry) ?? [];
    // A case-insensitive file system may list the `.meta` file with different capitalization.
    if (name === undefined || entries.has(`${name}.meta`) || disk.exists(metaFile(name))) return [];
    return [{ id: Number(id), name }];
  });
}

/**
 * Renames the `.meta` files last, after the other renames are durable. All databases share the directory syncs, so a
 * crash can leave any number of them half done.
 */
async function renameFiles(disk: Disk, renames: readonly Rename[]): Promise<void> {
  if (renames.length === 0) return;
  for (const { from, to } of renames) {
    for (const pathOf of [databaseFile, sumFile]) {
      if (disk.exists(pathOf(from))) disk.rename(pathOf(from), pathOf(to));
    }
  }
  await disk.syncDirectory("db");
  for (const { from, to } of renames) disk.rename(metaFile(from), metaFile(to));
  await disk.syncDirectory("db");
}
