import type { Milliseconds } from "../base/ids.ts";
import type { Sites } from "./history/site.ts";
import type { ObjectStore } from "./object_store.ts";

/** A node's archive configuration. All nodes of a cluster must use the same archive. */
export interface ArchiveOptions {
  readonly store: ObjectStore;
  /**
   * The interval between uploads of a database that keeps changing. The actual interval is longer if the
   * shared request budget is exhausted.
   */
  readonly everyMs: Milliseconds;
  /** The retention period. Any point in time within it can be restored. */
  readonly keepMs: Milliseconds;
  /** The request budget, shared by all databases. */
  readonly requestsPerSecond: number;
  /**
   * Identifies where this node's data directory is stored. If omitted, a running copy of the cluster is
   * detected only after the copy or the original has archived a change.
   */
  readonly sites?: Sites | undefined;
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
   * How long a level-0 file is kept after it is merged. While the file exists, a deposed leader with an
   * unexpired lease cannot reuse its name. This period must therefore far exceed the lease duration, which is
   * ten times `leaseRenewalMs`.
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
