import type { Milliseconds } from "../base/ids.ts";
import type { Sites } from "./history/site.ts";
import type { ObjectStore } from "./object_store.ts";

/** A node's archive configuration. All nodes of a cluster must use the same archive. */
export interface ArchiveOptions {
  readonly store: ObjectStore;
  /**
   * The interval between uploads of a frequently modified database. If the shared request budget is
   * exhausted, the actual interval is longer.
   */
  readonly everyMs: Milliseconds;
  /** The retention period. Any point in time within it can be restored. */
  readonly keepMs: Milliseconds;
  /** The request budget, shared by all databases. */
  readonly requestsPerSecond: number;
  /**
   * Identifies where this node's data directory is stored, so that the node can detect a running copy of the
   * cluster. If omitted, a copy goes undetected until one of the two clusters archives a change.
   */
  readonly sites?: Sites | undefined;
  /** Maximum number of concurrent uploads. Defaults to `LIMITS.archiveUploadsMax`. */
  readonly uploadsMax?: number;
  /** Defaults to `PERIODS`. Tests use shorter periods. */
  readonly periods?: ArchivePeriods;
}

export interface ArchivePeriods {
  /**
   * The time span that one merged file covers at levels 1 to 3. Merging lets a restore read dozens of files
   * instead of thousands.
   */
  readonly windowsMs: readonly Milliseconds[];
  /** The interval at which the leader renews its lease. It stops writing after ten intervals without a renewal. */
  readonly leaseRenewalMs: Milliseconds;
  /**
   * How long a level-0 file is kept after it is merged. Keeping the file prevents a deposed leader from
   * writing a new file with the same name. A deposed leader can write until its lease expires, so this period
   * must be much longer than a lease (ten times `leaseRenewalMs`).
   */
  readonly mergedKeepMs: Milliseconds;
  /** The interval from the start of one daily check to the start of the next. */
  readonly checkMs: Milliseconds;
}

export const PERIODS: ArchivePeriods = {
  windowsMs: [30_000, 300_000, 3_600_000],
  leaseRenewalMs: 20_000,
  mergedKeepMs: 3_600_000,
  checkMs: 86_400_000,
};
