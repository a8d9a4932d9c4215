import { NodeError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { SqlPool } from "../../executor/pool.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { IsForeign } from "../history/foreign_files.ts";
import { pagesPerChunk } from "../ltx/packed_pages.ts";
import type { ObjectStore } from "../object_store.ts";
import { restoreDatabase, type RestoreDatabaseOptions, type RestoredDatabase } from "../restore_database.ts";
import type { ArchivedView, DatabaseArchive } from "../write/database_archive.ts";

export interface VerifyDeps {
  readonly store: ObjectStore;
  readonly pages: Pick<PageStore, "find" | "groupId">;
  readonly pool: Pick<SqlPool, "comparePages" | "unpack">;
  readonly disk: Disk;
  readonly foreignFiles: () => Promise<IsForeign>;
  /** For a file that is gone after the next start, if it is not before. */
  readonly newPath: () => string;
}

/** The restored file, the file of the archive that is being unpacked, and as much again for the node. */
const FREE_SPACE_FACTOR = 3;

/**
 * Restores a database from the archive into a file that nobody sees, and compares every page with this node's. Most of that is done
 * without a view, so that the log of a busy database is held only while its pages are read.
 *
 * @returns what is wrong with the archive; undefined when nothing is, or the database is gone or replaced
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
    // The name may have had no database for a moment. The next check takes the one that has it now.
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
    if (restored.last !== last) return `its files end at number ${restored.last}, and not at ${last}`;
    return await findDifference(deps, state, options.into);
  } finally {
    state?.view.close();
    if (disk.exists(options.into)) disk.remove(options.into);
  }
}

/** @returns what is wrong with the files, where the store is not to blame */
async function restore(
  { store, disk, pool, pages }: VerifyDeps,
  options: RestoreDatabaseOptions,
): Promise<RestoredDatabase | string> {
  try {
    const restored = await restoreDatabase({
      store,
      disk,
      unpack: (files) => pool.unpack(pages.groupId, files),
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
  // One page more: the file must end where the database does.
  for (let first = 1; first <= header.pageCount + 1; first += count) {
    const pageNumber = await pool.comparePages(view, file, first, count);
    if (pageNumber !== undefined) return `page ${pageNumber} has other bytes than at index ${header.index}`;
  }
  return undefined;
}

function requireFreeSpace(disk: Disk, bytes: number): void {
  const [needed, free] = [FREE_SPACE_FACTOR * bytes, disk.freeBytes()];
  if (free >= needed) return;
  throw new NodeError(
    "disk_full",
    `Cannot restore it on trial: that needs ${needed} free bytes, and the leader has ${free}`,
  );
}
