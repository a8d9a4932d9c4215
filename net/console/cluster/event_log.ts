/** Builds the list of cluster events observed while the page is open. */
import { formatDuration, formatNumberOf } from "../parts/format.ts";
import type { ClusterOverview, MemberOverview } from "./overview.ts";

interface ClusterEvent {
  readonly id: number;
  readonly at: Date;
  readonly mood: "good" | "warn" | "bad" | "plain";
  readonly text: string;
}

export interface EventLog {
  readonly lines: readonly ClusterEvent[];
  /** The leader of the newest term seen so far. */
  readonly leader: { readonly id: number; readonly term: number } | undefined;
  /**
   * The time since which this page has seen no leader. The cluster may still have a leader that the page
   * cannot reach.
   */
  readonly leaderlessSince: number | undefined;
  /** Maps each unreachable node to the time when it became unreachable. */
  readonly downSince: ReadonlyMap<number, number>;
  /** Maps each node that is catching up to the time when it came back. */
  readonly returned: ReadonlyMap<number, number>;
}

export const EMPTY_EVENT_LOG: EventLog = {
  lines: [],
  leader: undefined,
  leaderlessSince: undefined,
  downSince: new Map(),
  returned: new Map(),
};

const LINES_MAX = 50;

type AddEvent = (mood: ClusterEvent["mood"], text: string) => void;

/**
 * @param before the previous overview, or undefined for the first one
 * @param at the wall-clock time
 */
export function extendEventLog(
  eventLog: EventLog,
  before: ClusterOverview | undefined,
  now: ClusterOverview,
  at: Date,
): EventLog {
  const down = now.members.filter(isDown).map(({ info: { id } }) => id);
  const downSince = new Map(down.map((id) => [id, eventLog.downSince.get(id) ?? at.getTime()]));
  const id = now.leaderId ?? now.unreachableLeaderId;
  const { term } = now.info;
  const leader = id !== undefined && term > (eventLog.leader?.term ?? -1) ? { id, term } : eventLog.leader;
  // Do not record a new leader until this page can reach it. That way, the election is reported when the
  // leader first responds.
  const known = now.leaderId === undefined ? eventLog.leader ?? leader : leader;
  if (before === undefined) return { ...eventLog, leader: known, downSince };
  const lines = [...eventLog.lines];
  const addEvent: AddEvent = (mood, text) => {
    lines.push({ id: (lines.at(-1)?.id ?? 0) + 1, at, mood, text });
  };
  const returned = new Map(eventLog.returned);
  const past = new Map(before.members.map((member) => [member.info.id, member]));
  for (const member of now.members) {
    describeMember(past.get(member.info.id), member, addEvent, returned, at.getTime());
    past.delete(member.info.id);
  }
  for (const { info } of past.values()) {
    addEvent("plain", `Node ${labelOf(info)} was removed from the cluster`);
  }
  const leaderlessSince = describeLeader(eventLog, now, addEvent, at.getTime());
  const isSame = lines.length === eventLog.lines.length;
  return {
    lines: isSame ? eventLog.lines : lines.slice(-LINES_MAX),
    leader: known,
    leaderlessSince,
    downSince,
    returned,
  };
}

/** Returns the text that follows the word "node", such as `2 (db-east)`. */
const labelOf = ({ id, name }: Pick<MemberOverview["info"], "id" | "name">): string =>
  name === undefined ? `${id}` : `${id} (${name})`;

const isDown = (member: MemberOverview): boolean =>
  member.state === "unreachable" || member.state === "cut_off";

function describeMember(
  past: MemberOverview | undefined,
  now: MemberOverview,
  addEvent: AddEvent,
  returned: Map<number, number>,
  atMs: number,
): void {
  const { id } = now.info;
  const label = labelOf(now.info);
  if (past === undefined) {
    addEvent("plain", `Node ${label} joined the cluster`);
    return;
  }
  if (!isDown(past) && isDown(now)) {
    returned.delete(id);
    const isLeader = past.state === "leads";
    addEvent(
      "bad",
      now.state === "cut_off"
        ? `Node ${label}${isLeader ? ", the leader," : ""} is disconnected from the leader`
        : `This page got no response from node ${label}${isLeader ? ", the leader" : ""}`,
    );
  }
  if (isDown(past) && !isDown(now)) {
    // A leader never needs to catch up.
    if (now.state !== "leads") returned.set(id, atMs);
    const { behind = 0 } = now;
    addEvent(
      "plain",
      `Node ${label} is reachable again${
        behind === 0 ? "" : `, ${formatNumberOf(behind, "entry", "entries")} behind`
      }`,
    );
  }
  const since = returned.get(id);
  if (since !== undefined && !isDown(now) && now.behind !== undefined && now.state !== "catches_up") {
    returned.delete(id);
    addEvent(
      "good",
      `Node ${label} caught up${atMs > since ? ` in ${formatDuration(atMs - since)}` : ""}`,
    );
  }
  if (past.info.role !== now.info.role && ![past, now].some(({ info }) => info.role === "leader")) {
    addEvent("plain", `Node ${label} ${ROLE_EVENTS[now.info.role]}`);
  }
}

const ROLE_EVENTS: Readonly<Record<MemberOverview["info"]["role"], string>> = {
  leader: "is now the leader",
  voter: "is now a voter",
  learner: "is catching up to become a voter",
  stand_by: "is now a standby",
  spare: "is now a spare",
};

/**
 * Reports an election if the term has increased. A leader that reappears in the same term never lost
 * leadership, even if its responses stopped for a while.
 * @returns the time since which this page has seen no leader
 */
function describeLeader(
  { leader, leaderlessSince: since }: EventLog,
  { leaderId, members, info: { term } }: ClusterOverview,
  addEvent: AddEvent,
  atMs: number,
): number | undefined {
  if (leaderId === undefined) return since ?? atMs;
  // This is an outdated response from a node that missed the election.
  if (leader !== undefined && term < leader.term) return since;
  const label = labelOf(members.find(({ info }) => info.id === leaderId)?.info ?? { id: leaderId });
  const gap = since === undefined ? undefined : formatDuration(atMs - since);
  if (leader === undefined || term > leader.term) {
    addEvent(
      "good",
      `Node ${label} was elected leader in term ${term}${
        gap === undefined ? "" : `; this page saw no leader for ${gap}`
      }`,
    );
  } else if (gap !== undefined) {
    addEvent(
      "plain",
      `No election took place: node ${label} is still the leader, but this page got no response for ${gap}`,
    );
  }
  return undefined;
}
