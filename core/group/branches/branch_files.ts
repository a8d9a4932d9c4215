import { assertDefined } from "../../base/assert.ts";
import type { Disk } from "../../base/ports.ts";
import { databaseFile, writeCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import { type BranchOrder, orderCheckpoint } from "../../pages/checkpoint_plan.ts";
import type { Database } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { sumFile } from "../../pages/page_sums.ts";
import { fileNameFor, removeFiles } from "../storage/checkpoints.ts";

/**
 * Returns the temporary file name for a branch's copy. The name cannot collide with a database name. A
 * leftover file with this name is removed at startup, because it has no metadata.
 */
function draftName({ id }: Database): string {
  return `~${id}`;
}

/**
 * Builds the executor request that creates a branch's files. The files will contain the source database as of
 * the entry that created the branch.
 */
export function orderBranch(branch: Database, source: Database): BranchOrder {
  return { ...orderCheckpoint(source, branch.id), into: draftName(branch) };
}

/** Installs a finished copy as the branch's first checkpoint. No other checkpoint may be running. */
export async function placeBranch(disk: Disk, store: PageStore, branch: Database): Promise<void> {
  const { id, pageSize } = branch;
  const { pageCount } = assertDefined(branch.origin, "the origin of a branch");
  const name = branch.fileName = fileNameFor(disk, branch, store);
  for (const pathOf of [sumFile, databaseFile]) disk.rename(pathOf(draftName(branch)), pathOf(name));
  await disk.syncDirectory("db");
  const state = { index: id, pageCount, hasSums: true };
  await writeCheckpointMeta(disk, name, { ...state, databaseId: id, pageSize });
  store.checkpointed(branch, state);
}

/** Frees the disk space of a copy that was not installed. */
export async function removeDraft(disk: Disk, branch: Database): Promise<void> {
  await removeFiles(disk, [draftName(branch)]);
}
