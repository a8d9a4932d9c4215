import { type ErrorCode, NodeError, toErrorRecord } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { SegmentReader } from "../../log/segment_reader.ts";
import { copyBranch, copyPages } from "../../pages/checkpoint_file.ts";
import { planCheckpoint } from "../../pages/checkpoint_plan.ts";
import { PageCorruptionError } from "../../pages/page_corruption.ts";
import type { BranchMessage, CheckpointMessage, MessageFromExecutor } from "../messages.ts";

/** A file copy that fails with one of these error codes has corrupted nothing and can be retried. */
const RETRYABLE_COPY_ERRORS: ReadonlySet<ErrorCode> = new Set(["data_damaged", "disk_full"]);

/** Copies the pages of a checkpoint or a new branch, and posts the outcome. */
export async function runCopyJob(
  { disk, segments }: { readonly disk: Disk; readonly segments: SegmentReader },
  message: CheckpointMessage | BranchMessage,
  post: (message: MessageFromExecutor) => void,
): Promise<void> {
  try {
    const copy = planCheckpoint(message);
    if (message.kind === "branch") await copyBranch(disk, segments, copy, message.into);
    else await copyPages(disk, segments, copy);
    const { jobId } = message;
    const { pageSize, pageCount } = copy;
    post({ kind: "job_done", jobId, outcome: { ok: true, value: { pageSize, pageCount } } });
  } catch (error) {
    const { jobId, databaseId } = message;
    if (error instanceof PageCorruptionError) {
      post({ kind: "page_damaged", databaseId, corruption: error.corruption });
    }
    // A failed branch copy is not fatal, because the next attempt writes new files. The copy can also fail
    // simply because the source database was dropped.
    if (
      message.kind === "branch" || (error instanceof NodeError && RETRYABLE_COPY_ERRORS.has(error.code))
    ) {
      const outcome = { ok: false, error: toErrorRecord(error) } as const;
      post({ kind: "job_done", jobId, outcome });
      return;
    }
    // After a failed write or fsync, the contents of the .db file are unknown (promise 1).
    post({
      kind: "fatal",
      message: `Checkpoint of ${message.file} failed: ${toErrorRecord(error).message}`,
    });
  }
}
