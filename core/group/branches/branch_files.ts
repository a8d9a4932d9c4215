import { mustHave } from "../../base/assert.ts";
import type { Disk } from "../../base/ports.ts";
import { databaseFile, writeCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import { type BranchOrder, orderCheckpoint } from "../../pages/checkpoint_plan.ts";
import type { Database } from "../../pages/database.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { sumFile } from "../../pages/page_sums.ts";
import { fileNameFor, removeFiles } from "../storage/checkpoints.ts";

/** No database has such a name, and a node that starts removes files without a record. */
function draftName({ id }: Database): string {
  return `~${id}`;
}

/** Asks for the files that the source would have after a checkpoint at the entry of the branch. */
export function orderBranch(branch: Database, source: Database): BranchOrder {
  return { ...orderCheckpoint(source, branch.id), into: draftName(branch) };
}

/** Makes a finished copy the first checkpoint of the branch. No other checkpoint may run. */
export async function placeBranch(disk: Disk, store: PageStore, branch: Database): Promise<void> {
  const { id, pageSize } = branch;
  const { pageCount } = mustHave(branch.origin, "the origin of a branch");
  const name = branch.fileName = fileNameFor(branch, store);
  for (const pathOf of [databaseFile, sumFile]) disk.rename(pathOf(draftName(branch)), pathOf(name));
  await disk.syncDirectory("db");
  const state = { index: id, pageCount, hasSums: true };
  await writeCheckpointMeta(disk, name, { ...state, databaseId: id, pageSize });
  store.checkpointed(branch, state);
}

/** Gives back the room of a copy that was not placed. */
export function removeDraft(disk: Disk, branch: Database): void {
  removeFiles(disk, draftName(branch));
}
