import type { ObjectStore } from "../../archive/object_store.ts";
import { NodeError } from "../../base/errors.ts";
import { restoringText } from "../../base/failures/move_errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { clusterNamed, type FleetCluster, type FleetMembership } from "../../pages/placements.ts";
import type { ArchiveService } from "../archive_service.ts";
import type { FirstUse } from "../branches/first_use.ts";
import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import type { ConsumerRetirement } from "../holds/consumer_retirement.ts";
import type { KnownMembers } from "../members/known_members.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { Checkpoints } from "../storage/checkpoints.ts";
import type { SnapshotInstall } from "../storage/snapshot_install.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import type { WritePath } from "../writes/write_path.ts";
import type { FleetStore, OwnerRecord, Ownership, StoreIncomplete } from "./fleet_store.ts";

export interface FleetOptions {
  readonly store: ObjectStore;
  /** Whether to serve databases before the check at startup has passed. */
  readonly skipsCheck?: boolean;
  /** Replaces `LIMITS.fleetRollCallMs`. */
  readonly rollCallMs?: Milliseconds;
  /** Replaces `LIMITS.fleetAuditMs`. */
  readonly auditMs?: Milliseconds;
}

/** An absent object proves nothing unless the store is complete. `StoreAudit` implements this. */
export interface Completeness {
  /** Whether the last check found a loss or an open alarm. */
  readonly isInDoubt: boolean;
  /**
   * Call after a read or write of the store, and before relying on it.
   * @throws StoreIncomplete
   */
  require(): Promise<void>;
  /** Like `FleetStore.decide`, followed by `require`. */
  decide(name: string, epoch: number, record: OwnerRecord): Promise<Ownership & { isNew?: true }>;
  /** Raises an alarm in the background, and returns the error to throw. */
  report(reason: string): StoreIncomplete;
}

/** What the components in this directory need from their group. */
export interface FleetDeps extends
  Pick<
    GroupContext,
    "calls" | "clock" | "clusterId" | "events" | "log" | "nodeId" | "pool" | "random" | "reserve" | "store"
  > {
  readonly shared: FleetStore;
  readonly completeness: Completeness;
  readonly driver: Driver;
  readonly known: Pick<KnownMembers, "current" | "httpAddressOf" | "isSpare">;
  readonly reads: ReadPath;
  readonly writes: Pick<WritePath, "catalog" | "changeSettings" | "confirmTip">;
  readonly storage: { readonly checkpoints: Checkpoints; readonly install: SnapshotInstall };
  readonly systemTables: Pick<SystemTableList, "addFrom">;
  readonly retirement: Pick<ConsumerRetirement, "afterDrop">;
  readonly archive: Pick<ArchiveService, "archiver" | "otherOwner" | "status">;
  readonly firstUse: Pick<FirstUse, "isUsed">;
}

export function refusal(action: string, reason: string): NodeError {
  return new NodeError("fleet_refused", `Cannot ${action}: ${reason}`);
}

/** @throws NodeError if the cluster belongs to no fleet */
export function requireMembership({ store }: Pick<FleetDeps, "store">, action: string): FleetMembership {
  const membership = store.placements.membership();
  if (membership !== undefined) return membership;
  throw refusal(action, "this cluster belongs to no fleet; run walraft fleet init or walraft fleet join");
}

/** Returns this cluster's entry in the roster, which may name the cluster that replaced it. */
export function ownEntry(membership: FleetMembership): FleetCluster {
  return clusterNamed(membership, membership.cluster)!;
}

/** @throws NodeError if the cluster may own databases that it does not have yet */
export function requireRestored({ cluster, isRestoring }: FleetMembership, action: string): void {
  if (isRestoring) throw refusal(action, `cluster ${cluster} ${restoringText(cluster)}`);
}

/** The mover starts another attempt after this error. */
export function startOver(name: string, reason: string): NodeError {
  return new NodeError(
    "transaction_conflict",
    `Cannot continue moving ${name}: ${reason}; start the move again`,
  );
}
