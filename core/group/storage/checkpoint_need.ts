import type { Disk } from "../../base/ports.ts";
import { databaseFile } from "../../pages/checkpoint_meta.ts";
import type { Database } from "../../pages/database.ts";
import { SUM_BYTES } from "../../pages/page_sums.ts";
import type { PageStore } from "../../pages/page_store.ts";

/** A running checkpoint may already have grown a file. Its size is looked up only if it must grow by this much. */
const LOOKUP_BYTES_MIN = 1024 * 1024;

/**
 * Returns the disk space that checkpointing the whole log needs: the growth of all `.db` files, and a second copy of
 * the largest checksum file.
 */
export function checkpointNeed(disk: Disk, store: PageStore): number {
  let [growth, pageCountMax] = [0, 0];
  for (const database of store.uncheckpointed) {
    if (database.droppedAt !== undefined || database.origin !== undefined) continue;
    growth += growthOf(disk, database);
    pageCountMax = Math.max(pageCountMax, database.tipPageCount);
  }
  return growth + pageCountMax * SUM_BYTES;
}

function growthOf(disk: Disk, { tipPageCount, checkpoint, pageSize, hasFiles, fileName }: Database): number {
  const growth = Math.max(0, tipPageCount - checkpoint.pageCount) * pageSize;
  if (growth < LOOKUP_BYTES_MIN || !hasFiles || !disk.exists(databaseFile(fileName))) return growth;
  const file = disk.openFile(databaseFile(fileName), "read");
  try {
    return Math.max(0, tipPageCount * pageSize - file.size());
  } finally {
    file.close();
  }
}
