import type { Milliseconds } from "../../base/ids.ts";
import { clusterNamed, type Placement } from "../../pages/placements.ts";
import type { FleetSteps } from "../../service/fleet.ts";
import { type FleetDeps, refusal, requireMembership, requireRestored, startOver } from "./fleet_deps.ts";
import { assertMayBegin } from "./invariants.ts";
import type { Owners } from "./owners.ts";

/**
 * Gives a name without a database to the cluster that wants to create one. This is a move without pages, in which
 * the source writes the target's name for the epoch. It does nothing unless this cluster owns such a name.
 */
export async function handOver(
  deps: FleetDeps,
  owners: Owners,
  { name, to, ifUnused }: FleetSteps["hand_over"]["request"],
  deadlineMs: Milliseconds,
): Promise<void> {
  const { completeness, driver, firstUse, shared, store, writes } = deps;
  const action = `give the name ${name} to cluster ${to}`;
  await owners.catchUp(name, deadlineMs);
  await owners.inTurn(name, async () => {
    const { term } = driver;
    await writes.confirmTip(deadlineMs);
    const membership = requireMembership(deps, action);
    requireRestored(membership, action);
    if (to === membership.cluster || clusterNamed(membership, to)?.state !== "member") {
      throw refusal(action, "the fleet has no other member with that name");
    }
    const before = store.placements.at(name);
    if (before?.state === "away" || store.findAtTip(name) !== undefined) return;
    const isUnused = await firstUse.isUsed(name, deadlineMs) ? undefined : true;
    if (ifUnused && !isUnused) return;
    const epoch = (before?.epoch ?? 0) + 1;
    const records = await shared.recordsFrom(name, epoch - 1);
    if (records.length !== 1 || records[0]!.cluster !== membership.cluster) return;
    await completeness.require();
    await shared.announce(name, epoch);
    store.placements.requireServed(name);
    if (driver.term !== term || store.findAtTip(name) !== undefined) {
      throw startOver(name, "the leader changed, or the database was created");
    }
    const sealed: Placement = {
      name,
      state: "sealed",
      epoch,
      cluster: to,
      arrival: before?.arrival,
      isUnused,
    };
    assertMayBegin(store.placements.at(name), sealed);
    await writes.catalog.fence.place({ placements: [sealed] }, deadlineMs);
    await completeness.decide(name, epoch, { cluster: to, isUnused });
  });
  await owners.settle(name, false, deadlineMs);
}
