/** Asserts the invariants in README.md, before a leader logs a placement or changes the store. */
import { assert } from "../../base/assert.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { isPending, type Placement, type Roster } from "../../pages/placements.ts";
import type { Ownership } from "./fleet_store.ts";

/**
 * Invariants 1 and 2: a move begins in a new epoch. Only the owner seals a database, and only another cluster
 * receives it.
 */
export function assertMayBegin(before: Placement | undefined, pending: Placement): void {
  const { state = "here", epoch = 0 } = before ?? {};
  const isAllowed = pending.state === "sealed"
    ? state === "here" && pending.epoch === epoch + 1
    : before === undefined || (state === "away" && pending.epoch > epoch);
  assert(isAllowed, () => `A move cannot begin: ${transition(before, pending)}`);
}

/** Invariants 1 and 2: a placement follows an owner record, and never returns to an earlier epoch. */
export function assertFollowsRecord(
  cluster: string,
  before: Placement | undefined,
  after: Placement,
  record: Ownership,
): void {
  const isOwn = after.state === "here" || after.state === "lost";
  assert(
    after.epoch === record.epoch && after.epoch >= (before?.epoch ?? 0) &&
      (!isOwn || record.cluster === cluster),
    () =>
      `Cluster ${record.cluster} owns epoch ${record.epoch}, but ${transition(before, after)} in ${cluster}`,
  );
}

/** Invariant 3: a cluster competes only for a committed placement. A later one may have replaced it since. */
export function assertMayCompete(
  { placements, publishedIndex }: Pick<PageStore, "placements" | "publishedIndex">,
  pending: Placement,
): void {
  const { name, epoch } = pending;
  const published = placements.at(name, publishedIndex);
  assert(
    isPending(pending) && published !== undefined && published.epoch >= epoch,
    () => `Cannot compete for epoch ${epoch} of ${name}: its placement is not committed`,
  );
}

/** Invariant 5: a roster keeps every name, and a new range of log indexes begins above all earlier ones. */
export function assertNextRoster({ clusters: before }: Roster, { clusters, revision }: Roster): void {
  assert(
    before.every(({ name }, at) => clusters[at]?.name === name),
    () => `Roster ${revision} removes or renames a cluster`,
  );
  for (const [at, { name, range }] of clusters.entries()) {
    assert(
      range === before[at]?.range || before.every((other) => other.range < range),
      () => `Roster ${revision} gives cluster ${name} the used index range ${range}`,
    );
  }
}

function transition(before: Placement | undefined, { name, state, epoch }: Placement): string {
  return `${name} would change from ${before?.state ?? "no placement"} in epoch ${before?.epoch ?? 0} ` +
    `to ${state} in epoch ${epoch}`;
}
