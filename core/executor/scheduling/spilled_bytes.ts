import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import { databaseOf, type QueryJob, type WriterJob } from "../pool/job.ts";
import type { ExecutorSlot } from "../pool/slots.ts";
import type { Spilled } from "../messages.ts";
import type { PoolOptions } from "../pool/pool_options.ts";

/** VACUUM needs twice the size of the database, and a sort can need more. */
const QUOTA_FACTOR = 4;
/** A statement of this size could run in memory, so no quota stops it. */
const EXEMPT_BYTES = LIMITS.temporaryBytesMax + LIMITS.transactionBytesMax;

/** A job was stopped because of its temporary files. In a batch, the responsible write is unknown. */
export class SpillQuotaError extends NodeError {}

interface SpillDeps {
  readonly slots: readonly ExecutorSlot[];
  readonly sizeQuota: PoolOptions["sizeQuota"];
  readonly closeWriter: (database: Database) => void;
}

/** Records the size of a job's temporary files, and stops the job if its database's quota does not allow them. */
export function onSpilled(slot: ExecutorSlot, { jobId, bytes }: Spilled, deps: SpillDeps): void {
  const job = slot.job(jobId);
  if (job === undefined || job.kind === "file" || slot.isCancelled(jobId)) return;
  job.spilledBytes = bytes;
  if (bytes <= EXEMPT_BYTES) return;
  const database = databaseOf(job)!;
  const total = jobsOf(database, deps.slots).reduce((sum, { spilledBytes = 0 }) => sum + spilledBytes, 0);
  const error = spillQuotaError(database, total, deps.sizeQuota);
  if (error === undefined) return;
  const fail = (): void => job.settle(error);
  if (job.kind === "query") {
    // The view must stay open until the executor has stopped reading it.
    slot.replaceJob(jobId, { ...job, settle: fail });
    slot.cancelJob(jobId);
  } else {
    slot.replaceJob(jobId, { ...job, isRecalled: true });
    deps.closeWriter(database);
    fail();
  }
}

/** Returns an error if the database's size quota does not allow this many bytes of temporary files. */
export function spillQuotaError(
  database: Database,
  bytes: number,
  sizeQuota: PoolOptions["sizeQuota"],
): NodeError | undefined {
  const size = database.pageCount * database.pageSize;
  const limit = Math.max(EXEMPT_BYTES, QUOTA_FACTOR * Math.max(sizeQuota?.(database) ?? Infinity, size));
  return bytes <= limit ? undefined : overQuota(database, bytes, limit);
}

/** Returns the database's jobs that are in an executor. */
function jobsOf(database: Database, slots: readonly ExecutorSlot[]): (QueryJob | WriterJob)[] {
  const jobs = slots.flatMap(({ jobs }) => jobs).filter((job) => job.kind !== "file");
  return jobs.filter((job) => databaseOf(job) === database);
}

function overQuota(database: Database, bytes: number, value: number): NodeError {
  const message = `Cannot run the statement: ${database.name} needs at least ${bytes} bytes of ` +
    `temporary files, and its size quota allows ${value}; process fewer rows at a time, or raise the quota`;
  return new SpillQuotaError("sql_error", message, { limit: { name: "temporary_bytes", value } });
}
