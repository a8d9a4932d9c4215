import type { LogIndex } from "../../base/ids.ts";
import { BranchCopies } from "../branches/branch_copies.ts";
import type { Driver } from "../driver.ts";
import type { GroupOptions } from "../group_options.ts";
import { Repair } from "../health/repair.ts";
import { Scrubber } from "../health/scrubber.ts";
import type { KnownMembers } from "../members/known_members.ts";
import type { FeatureGate } from "../members/feature_gate.ts";
import { Checkpoints } from "./checkpoints.ts";
import { Retention } from "./retention.ts";
import { SnapshotInstall } from "./snapshot_install.ts";
import { SnapshotSource } from "./snapshot_source.ts";

export interface StorageDeps extends GroupOptions {
  readonly driver: Driver;
  readonly known: KnownMembers;
  readonly featureGate: FeatureGate;
  /** A snapshot has taken the place of what was published, or a branch has got its files. */
  readonly onPublished: (index: LogIndex) => void;
}

/** Keeps the log short and the `.db` files whole: checkpoints, retention, snapshots in both directions, repair. */
export class Storage {
  readonly checkpoints: Checkpoints;
  readonly retention: Retention;
  readonly branches: BranchCopies;
  readonly snapshots: SnapshotSource;
  readonly install: SnapshotInstall;
  readonly repair: Repair;
  readonly scrubber: Scrubber;

  constructor(deps: StorageDeps) {
    const checkpoints = this.checkpoints = new Checkpoints(deps);
    this.branches = new BranchCopies({ ...deps, checkpoints });
    const snapshots = this.snapshots = new SnapshotSource(deps);
    const snapshotIndexFor = snapshots.indexFor.bind(snapshots);
    const retention = this.retention = new Retention({ ...deps, checkpoints, snapshotIndexFor });
    this.install = new SnapshotInstall({ ...deps, checkpoints, retention });
    const repair = this.repair = new Repair({ ...deps, checkpoints });
    this.scrubber = new Scrubber({ ...deps, repair, checkpoints });
  }

  /** Called with every tick. */
  sweep(): void {
    if (this.install.isSettling) return;
    this.retention.sweep();
    this.checkpoints.sweep();
    this.branches.sweep();
    this.snapshots.sweep();
    this.scrubber.sweep();
  }

  /** Ends what could come in the way of the last checkpoint. */
  async stop(): Promise<void> {
    this.install.stop();
    this.snapshots.stop();
    await this.branches.stop();
    await this.retention.stop();
  }
}
