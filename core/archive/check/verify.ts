import { NodeError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ArchiveExecutors } from "../archive_executors.ts";
import type { IsForeign } from "../history/foreign_files.ts";
import { pagesPerChunk } from "../ltx/packed_pages.ts";
import type { ObjectStore } from "../object_store.ts";
import { restoreDatabase, type RestoreDatabaseOptions, type RestoredDatabase } from "../restore_database.ts";
import type { ArchivedView, DatabaseArchive } from "../write/database_archive.ts";

export interface VerifyDeps {
  readonly store: ObjectStore;
  readonly pages: Pick<PageStore, "find">;
  readonly pool: Pick<ArchiveExecutors, "pages" | "unpack">;
  readonly disk: Disk;
  readonly foreignFiles: () => Promise<IsForeign>;
  /** Returns a path for a temporary file. If the file is left behind, it is removed at the next startup. */
  readonly newPath: () => string;
}

/**
 * Free space needed, in multiples of the database size: one for the restored file, one for the archive file
 * being unpacked, and one as headroom.
 */
const FREE_SPACE_FACTOR = 3;

/**
 * Restores a database from the archive into a temporary file and compares every page with this node's copy.
 * An open view blocks compaction of the Raft log, so the view is opened only after most of the restore is
 * done.
 * @returns a description of the problem. Undefined if verification succeeded, or if the database was dropped
 * or replaced.
 */
export async function findVerificationFailure(
  deps: VerifyDeps,
  archive: DatabaseArchive,
  name: string,
): Promise<string | undefined> {
  const { pages, disk, newPath } = deps;
  const find = () => pages.find(name);
  const { pageCount = 0, pageSize = 0, visibleFrom } = find() ?? {};
  requireFreeSpace(disk, pageCount * pageSize);
  await archive.update(find);
  const options = { database: name, into: newPath() };
  let state: ArchivedView | undefined;
  try {
    const begun = await restore(deps, options);
    state = await archive.updateAndOpen(find);
    // The database was dropped or replaced in the meantime. The next check covers any replacement.
    if (state === undefined || state.view.database.visibleFrom !== visibleFrom) return undefined;
    if (typeof begun === "string") return begun;
    const { last, index, clusterHash } = state.header;
    const restored = begun.last === last ? begun : await restore(deps, {
      ...options,
      asOf: { index },
      clusterHash,
      isForeign: await deps.foreignFiles(),
      continues: begun.last,
    });
    if (typeof restored === "string") return restored;
    if (restored.last !== last) return `its files end at number ${restored.last} instead of ${last}`;
    return await findDifference(deps, state, options.into);
  } finally {
    state?.view.close();
    if (disk.exists(options.into)) await disk.removeLarge(options.into);
  }
}

/**
 * @returns the restored database, or a description of the problem with its archive files
 * @throws if the object store fails
 */
async function restore(
  { store, disk, pool }: VerifyDeps,
  options: RestoreDatabaseOptions,
): Promise<RestoredDatabase | string> {
  try {
    const restored = await restoreDatabase({
      store,
      disk,
      unpack: (files) => pool.unpack(files),
    }, options);
    for (const [file, reason] of restored.damaged) return `${file} cannot be used: ${reason}`;
    return restored;
  } catch (error) {
    if (error instanceof NodeError && ["database_not_found", "view_expired"].includes(error.code)) {
      return error.message;
    }
    throw error;
  }
}

async function findDifference(
  { pool }: VerifyDeps,
  { view, header }: ArchivedView,
  file: string,
): Promise<string | undefined> {
  const count = pagesPerChunk(header.pageSize);
  // Compare one extra page to check that the file ends where the database does.
  for (let first = 1; first <= header.pageCount + 1; first += count) {
    const pageNumber = await pool.pages.comparePages(view, file, first, count);
    if (pageNumber !== undefined) {
      return `page ${pageNumber} differs from the database at index ${header.index}`;
    }
  }
  return undefined;
}

function requireFreeSpace(disk: Disk, bytes: number): void {
  const [needed, free] = [FREE_SPACE_FACTOR * bytes, disk.freeBytes()];
  if (free >= needed) return;
  throw new NodeError(
    "disk_full",
    `Cannot run a test restore: it needs ${needed} free bytes, but the leader has ${free}`,
  );
}
