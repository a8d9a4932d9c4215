/** A node's view of the cluster, for console tests. */
import { toClusterInfo } from "../../net/client/cluster/cluster_types.ts";
import type { ClusterInfo } from "../../net/client/mod.ts";
import { type ClusterOverview, type Reply, toOverview } from "../../net/console/cluster/overview.ts";

interface ReportedStatus {
  readonly leader: number | undefined;
  readonly tip?: number;
  readonly term?: number;
  /** The milliseconds since the leader's last contact, by node ID. */
  readonly silence?: Readonly<Record<number, number>>;
  readonly size?: number;
}

/** Returns the status that node `id` reports for a cluster of nodes 1 to `size`. */
export function statusFrom(
  id: number,
  { leader, tip = 100, term = 2, silence = {}, size = 3 }: ReportedStatus,
): ClusterInfo {
  return toClusterInfo({
    node_id: id,
    role: id === leader ? "leader" : "follower",
    leader_id: leader ?? null,
    term,
    tip,
    members: Array.from({ length: size }, (_, i) => ({
      id: i + 1,
      role: i + 1 === leader ? "leader" : "voter",
      http_address: `127.0.0.1:${4001 + i}`,
      match_index: leader === id ? tip : null,
      last_contact_ms: leader === id ? silence[i + 1] ?? 0 : null,
    })),
  });
}

/** Combines the replies of nodes 1, 2 and so on. Node 3 was last seen at index 90. */
export function overviewOf(...replies: readonly Reply[]): ClusterOverview {
  const overview = toOverview(
    new Map(replies.map((reply, i) => [i + 1, reply])),
    new Map([[3, { state: "follows", index: 90 }]]),
  );
  if (overview === undefined) throw new Error("The test needs at least one node that replies");
  return overview;
}
