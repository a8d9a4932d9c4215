/** Decides who owns a name from what the clusters know about it, without the store. */
import type { Holding } from "../../../core/service/fleet.ts";

/** What each cluster knows about one name, by cluster. */
export type Holdings = ReadonlyMap<string, Holding>;

export interface NamePlan {
  /** The cluster whose knowledge goes into the store. */
  readonly writer: string;
  /** The lowest epoch that overrules what the other clusters know. */
  readonly epoch: number;
  /** The other clusters that consider themselves the owner, but have no database. */
  readonly yielding: readonly string[];
}

/**
 * Returns the owner after a pending move. The move is aborted unless one of its clusters has already acted on the
 * other outcome, so both sides get the same result.
 */
export function outcomeOf(holder: string, holdings: Holdings): string {
  const { state, epoch, cluster: partner } = holdings.get(holder)!;
  const other = holdings.get(partner);
  if (state === "sealed") {
    const hasArrived = other !== undefined &&
      (other.epoch > epoch || (other.epoch === epoch && (other.state === "here" || other.state === "lost")));
    return hasArrived ? partner : holder;
  }
  // A source that has forgotten the move may have lost the database too.
  if (other === undefined || other.epoch < epoch) {
    return other?.state === "here" && other.hasDatabase ? partner : holder;
  }
  return other.epoch === epoch && other.state === "away" && other.cluster === holder ? holder : partner;
}

/** Returns the clusters that have their own database with the name. A lost one may still be in an archive. */
export function copiesOf(holdings: Holdings): string[] {
  return [...holdings]
    .filter(([, { state, hasDatabase }]) => state === "lost" || (state === "here" && hasDatabase))
    .map(([cluster]) => cluster);
}

/** The only copy wins, whatever its epoch. Without one, the highest epoch does. No move may be pending. */
export function planOf(holdings: Holdings): NamePlan {
  const rank = ({ epoch, state }: Holding): number => 2 * epoch + Number(state !== "away");
  const [writer = [...holdings].sort(([, a], [, b]) => rank(b) - rank(a))[0]![0]] = copiesOf(holdings);
  const { cluster: owner } = holdings.get(writer)!;
  // In epoch 0, a cluster asks the store before it creates the database.
  const others = [...holdings].filter(([cluster, { epoch }]) => cluster !== writer && epoch > 0);
  return {
    writer,
    epoch: others.reduce(
      (min, [, { epoch, cluster }]) => Math.max(min, epoch + Number(cluster !== owner)),
      0,
    ),
    yielding: others.filter(([, { state }]) => state === "here").map(([cluster]) => cluster),
  };
}
