/** Merges the status reports of all nodes into a single view of the cluster. */
import type { ClusterInfo, MemberInfo } from "../../client/mod.ts";

/** A node's status, or the reason why it is missing. */
export type Reply =
  | ClusterInfo
  /**
   * `gone`: the connection was refused. `late`: the request timed out. `hidden`: this browser has never
   * reached the node.
   */
  | "gone"
  | "late"
  | "hidden";

/** Replies by node ID. */
type Replies = ReadonlyMap<number, Reply>;

type MemberState =
  | "leads"
  | "follows"
  /** The node is a candidate in an election. */
  | "stands"
  /** The node is running, but its log is behind the leader's. */
  | "catches_up"
  | "unreachable"
  /** The node responds to this page, but the leader cannot reach it. */
  | "cut_off";

export interface MemberOverview {
  readonly info: MemberInfo;
  readonly state: MemberState;
  /** The index of the node's last log entry, or undefined if unknown. */
  readonly index: number | undefined;
  readonly behind: number | undefined;
  readonly isDiskFull: boolean;
}

export interface ClusterOverview {
  /** The status reported by the most up-to-date node. */
  readonly info: ClusterInfo;
  readonly leaderId: number | undefined;
  /**
   * The ID of a leader that other nodes report but this page cannot reach. That leader may still be working.
   * In all other cases, this field is undefined.
   */
  readonly unreachableLeaderId: number | undefined;
  readonly members: readonly MemberOverview[];
  readonly voters: number;
  readonly votersWorking: number;
  /** The number of voters that form a quorum. */
  readonly majority: number;
}

/** A node's state in the previous polling round. */
type Known = Pick<MemberOverview, "state" | "index">;

/** A node is unresponsive after this long without contact. Heartbeats are sent ten times per second. */
const UNRESPONSIVE_MS = 900;
/** The number of entries by which a healthy node can lag under heavy write load. */
const BEHIND_MAX = 500;

/**
 * Combines the nodes' replies into one view of the cluster.
 * @param before the previous node states. They are needed because a new leader does not yet know which nodes
 * are down or lagging.
 * @returns undefined if no node responded
 */
export function toOverview(
  replies: Replies,
  before: ReadonlyMap<number, Known>,
): ClusterOverview | undefined {
  const newest = newestOf(responsesOf(replies));
  if (newest === undefined) return undefined;
  const leaderId = leaderOf(newest, replies);
  const info = leaderId === newest.leaderId ? newest : { ...newest, leaderId };
  const tip = responsesOf(replies).reduce((highest, response) => Math.max(highest, response.tip), newest.tip);
  const members = newest.members.map((member) =>
    toMember(member, replies.get(member.id), info, { tip, before: before.get(member.id) })
  );
  const voters = members.filter(isVoter);
  return {
    info,
    leaderId,
    unreachableLeaderId: leaderId === undefined ? newest.leaderId : undefined,
    members,
    voters: voters.length,
    votersWorking: voters.filter((voter) => !isDown(voter)).length,
    majority: Math.floor(voters.length / 2) + 1,
  };
}

/**
 * Returns the response with the highest term among those that report a leader. In a tie, the leader's own
 * response wins, because only the leader tracks replication progress.
 */
function newestOf(responses: readonly ClusterInfo[]): ClusterInfo | undefined {
  const rank = ({ leaderId, nodeId, term }: ClusterInfo): number =>
    leaderId === undefined ? -1 : term + (leaderId === nodeId ? 0.5 : 0);
  return responses.toSorted((a, b) => rank(b) - rank(a))[0];
}

function responsesOf(replies: Replies): ClusterInfo[] {
  return [...replies.values()].filter((reply) => typeof reply !== "string");
}

/**
 * Returns the leader's ID, or undefined if the leader is unreachable. Followers keep reporting a dead leader
 * until they detect the missing heartbeats.
 */
function leaderOf({ leaderId }: ClusterInfo, replies: Replies): number | undefined {
  const reply = leaderId === undefined ? undefined : replies.get(leaderId);
  return reply === "gone" || reply === "late" ? undefined : leaderId;
}

function toMember(
  member: MemberInfo,
  reply: Reply | undefined,
  { leaderId }: ClusterInfo,
  { tip, before }: { readonly tip: number; readonly before: Known | undefined },
): MemberOverview {
  const response = typeof reply === "object" ? reply : undefined;
  const lastContactMs = leaderId === undefined ? undefined : member.lastContactMs;
  const isUnreachable = (lastContactMs ?? 0) > UNRESPONSIVE_MS && member.id !== leaderId;
  const index = member.role === "spare" ? undefined : response?.tip ?? (member.matchIndex || before?.index);
  const behind = index === undefined ? undefined : Math.max(0, tip - index);
  const state = ((): MemberState => {
    if (response === undefined) {
      const isReachable = leaderId !== undefined && !isUnreachable;
      if (reply === "gone" || !isReachable || (reply === "late" && before?.state === "unreachable")) {
        return "unreachable";
      }
    } else if (isUnreachable) return "cut_off";
    if (member.id === leaderId) return "leads";
    if (response?.role === "candidate") return "stands";
    return (behind ?? 0) > BEHIND_MAX || member.role === "learner" ? "catches_up" : "follows";
  })();
  return {
    info: member,
    state,
    index,
    behind,
    isDiskFull: response?.diskFull === true,
  };
}

interface Summary {
  readonly mood: "good" | "warn" | "bad";
  readonly title: string;
  /** The consequences for clients. */
  readonly meaning: string;
}

/** Returns the headline for the Cluster view. */
export function summaryOf(overview: ClusterOverview): Summary {
  const { members, voters, votersWorking, majority, leaderId, unreachableLeaderId } = overview;
  if (unreachableLeaderId !== undefined) {
    return {
      mood: "warn",
      title: "No response from the leader",
      meaning:
        `This page got no response from node ${unreachableLeaderId}, which was last reported as the leader. ` +
        "If it has failed, the other nodes will start an election.",
    };
  }
  const total = members.length;
  const online = members.filter((member) => !isDown(member)).length;
  const voting = total === voters ? "" : "voting ";
  if (votersWorking < majority) {
    return {
      mood: "bad",
      title: `${votersWorking} of ${voters} ${voting}nodes online`,
      meaning: `Writes need a majority of ${majority} and are paused until ${
        describeMissingNodes(overview)
      } back. No acknowledged write is lost.`,
    };
  }
  if (leaderId === undefined) {
    return {
      mood: "warn",
      title: "Electing a new leader",
      meaning: "The remaining nodes are holding an election. Writes resume when it completes.",
    };
  }
  if (total === 1) {
    return {
      mood: "good",
      title: "1 node online",
      meaning: "The data is not replicated. Add two more nodes to tolerate a node failure.",
    };
  }
  const spare = votersWorking - majority;
  const more = spare === 0
    ? `no ${voting}node can fail`
    : spare === 1
    ? `one ${voting}node can fail`
    : `${spare} ${voting}nodes can fail`;
  if (online === total) {
    const quorum = majority === 1 ? "the leader has" : `${majority} ${voting}nodes have`;
    return {
      mood: "good",
      title: `All ${total} nodes online`,
      meaning: `Writes are acknowledged once ${quorum} them on disk, so ${more} without downtime.`,
    };
  }
  return {
    mood: "warn",
    title: `${online} of ${total} nodes online`,
    meaning: votersWorking === voters
      ? "Reads and writes continue, and all voting nodes are online."
      : `Reads and writes continue. Until ${describeDownNodes(overview)} back, ${more} without downtime.`,
  };
}

export const isDown = ({ state }: MemberOverview): boolean => state === "unreachable" || state === "cut_off";

const isVoter = ({ info: { role } }: MemberOverview): boolean => role === "leader" || role === "voter";

const downIds = ({ members }: ClusterOverview): number[] =>
  members.filter(isVoter).filter(isDown).map(({ info }) => info.id);

function describeDownNodes(overview: ClusterOverview): string {
  const down = downIds(overview);
  return down.length === 1 ? `node ${down[0]} is` : "the others are";
}

/** Lists the nodes that must come back online to restore a quorum. */
function describeMissingNodes(overview: ClusterOverview): string {
  const missing = overview.majority - overview.votersWorking;
  const down = downIds(overview).join(", ").replace(/, (\d+)$/, " or $1");
  return missing === 1 ? `node ${down} is` : `${missing} of nodes ${down} are`;
}
