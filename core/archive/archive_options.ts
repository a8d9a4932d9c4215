import type { Milliseconds } from "../base/ids.ts";
import type { Sites } from "./history/site.ts";
import type { ObjectStore } from "./object_store.ts";

/** The archive as a node is started with it; all members have the same. */
export interface ArchiveOptions {
  readonly store: ObjectStore;
  /** A database that changes is written so often, if the requests of all databases together allow it. */
  readonly everyMs: Milliseconds;
  /** Any moment that is not older can be brought back. */
  readonly keepMs: Milliseconds;
  /** For all databases together. */
  readonly requestsPerSecond: number;
  /** Specific to each node. Without it, a running copy is detected only after one of the two has archived a change. */
  readonly sites?: Sites | undefined;
  /** Left out: `PERIODS`. Tests have shorter ones. */
  readonly periods?: ArchivePeriods;
}

export interface ArchivePeriods {
  /** Levels 1 to 3: what changed within so long, in one file. A restore reads some dozens of files instead of thousands. */
  readonly windowsMs: readonly Milliseconds[];
  /** The interval at which the leader renews its claim. It stops writing after ten intervals without a renewal. */
  readonly leaseRenewalMs: Milliseconds;
  /** A file of level 0 stays so long after it was merged. Its name fences off a leader whose claim has not run out: far over ten `leaseRenewalMs`. */
  readonly mergedKeepMs: Milliseconds;
  /** From the beginning of one check to that of the next. */
  readonly checkMs: Milliseconds;
}

export const PERIODS: ArchivePeriods = {
  windowsMs: [30_000, 300_000, 3_600_000],
  leaseRenewalMs: 20_000,
  mergedKeepMs: 3_600_000,
  checkMs: 86_400_000,
};
