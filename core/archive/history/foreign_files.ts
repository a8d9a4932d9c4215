import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import type { FileOrigin } from "../ltx/header.ts";
import type { ObjectStore } from "../object_store.ts";
import { clusterHashOf, type Owner, readOwners } from "../owners.ts";
import type { HistoryMark, OwnHistory } from "./own_history.ts";

/** Whether a file or drop note comes from outside the reading cluster's history. */
export type IsForeign = (origin: FileOrigin) => boolean;

export function markOf({ index, stamp }: FileOrigin): HistoryMark {
  return { index, epoch: stamp?.epoch ?? 0, hash: stamp?.hash ?? 0 };
}

/**
 * Returns a predicate that detects files outside this cluster's history. The history consists of the files
 * that this cluster and its ancestors wrote. It excludes files from copies of this cluster and from later
 * owners of the archive.
 */
export async function foreignFiles(
  store: ObjectStore,
  clusterId: string,
  history: Pick<OwnHistory, "judge">,
): Promise<IsForeign> {
  const owners = await readOwners(store);
  const ownHash = clusterHashOf(clusterId);
  const first = owners.findIndex((owner) => owner.clusterId === clusterId);
  // A cluster that has never owned the archive may read all of it, as a restore does.
  const ancestors = first < 0 ? owners : lineOf(owners.slice(0, first + 1));
  const hashesOf = (list: readonly Owner[]): Set<number> =>
    new Set(list.map((owner) => clusterHashOf(owner.clusterId)));
  const [known, inherited] = [hashesOf(owners), hashesOf(ancestors)];
  return (origin) => {
    const { clusterHash, stamp } = origin;
    if (clusterHash === ownHash) return history.judge(markOf(origin)) === "foreign";
    const isLater = (stamp?.owner ?? 0) > (owners[first]?.number ?? Infinity);
    return known.has(clusterHash) && (isLater || !inherited.has(clusterHash));
  };
}

/**
 * Returns the archive's last owner and that owner's ancestors. A takeover discards history: the result omits
 * all owners between the cluster that took over and its most recent ancestor.
 */
function lineOf(owners: readonly Owner[]): Owner[] {
  let line: Owner[] = [];
  for (const owner of owners) {
    const { clusterId: id, takeover } = owner;
    const parent = line.findLastIndex(({ clusterId }) => clusterId === id || isSuccessor(id, clusterId));
    if (takeover !== undefined && parent >= 0) line = line.slice(0, parent + 1);
    line.push(owner);
  }
  return line;
}
