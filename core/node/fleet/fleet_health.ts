/** Reports a node's part in its fleet to `walraft status` and to Prometheus. */
import { restoringText } from "../../base/failures/move_errors.ts";
import type { Group } from "../../group/group.ts";
import type { Metric, Problem } from "../../service/cluster.ts";
import type { UnfinishedMove } from "../../service/fleet.ts";

export function fleetProblems(group: Group): Problem[] {
  const { driver, fleet, options: { store: { placements } } } = group;
  const suspension = suspensionOf(group);
  const lost = driver.role === "leader" ? placements.lostNames() : [];
  const membership = driver.role === "leader" ? placements.membership() : undefined;
  const messages = [
    membership?.isRestoring && `leads a cluster that ${restoringText(membership.cluster)}`,
    suspension && `serves no databases: ${suspension}`,
    fleet?.storeProblem && `can neither create nor move databases: ${fleet.storeProblem}`,
    lost[0] && `lacks databases that were moved to its cluster, such as ${lost[0]}; see walraft fleet`,
  ];
  return messages.flatMap((message) => message === undefined ? [] : [{ kind: "fleet", message }]);
}

/** A spare has no databases, and so no check to pass. */
function suspensionOf({ fleet, known, options: { store } }: Group): string | undefined {
  if (known.isSpare) return undefined;
  if (fleet !== undefined) return fleet.problem;
  const belongs = store.placements.membership() !== undefined;
  return belongs
    ? "its cluster belongs to a fleet; start the node with the fleet's --fleet option"
    : undefined;
}

export function fleetMetrics(group: Group): Metric[] {
  const { fleet } = group;
  if (fleet === undefined) return [];
  const { sent, received, aborted } = fleet.owners.moveCounts;
  const unfinished = fleet.unfinished();
  const count = (...states: UnfinishedMove["state"][]): number =>
    unfinished.filter(({ state }) => states.includes(state)).length;
  const metrics: [name: string, help: string, value: number | boolean][] = [
    ["suspended", "1 while the fleet's state keeps this node from serving databases", !!suspensionOf(group)],
    [
      "store_failing",
      "1 while the leader cannot read the fleet's store, or the store needs a repair",
      fleet.storeProblem !== undefined,
    ],
    ["copying_databases", "Databases that the leader is sending or receiving", count("sending", "receiving")],
    [
      "paused_databases",
      "Databases whose requests wait for a move to be decided",
      count("sealed", "arriving"),
    ],
    ["old_copies", "Databases that have moved, but whose old copy is still here", count("unreleased")],
    ["lost_databases", "Databases that were moved to this cluster, but that it lacks", count("lost")],
    ["moves_sent_total", "Databases that left the cluster while this node was the leader", sent],
    ["moves_received_total", "Databases that arrived while this node was the leader", received],
    ["moves_aborted_total", "Moves aborted during their pause while this node was the leader", aborted],
  ];
  return metrics.map(([name, help, value]) => (
    { name: `fleet_${name}`, kind: name.endsWith("_total") ? "counter" : "gauge", help, value: Number(value) }
  ));
}
