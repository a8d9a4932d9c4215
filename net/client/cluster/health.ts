/** What is wrong with a cluster, one line each, with what to do: for `walraft status`, the console and other programs. */
import type { ClusterInfo, MemberInfo } from "./cluster_types.ts";

export interface Trouble {
  /** Undefined: it is about the whole cluster. */
  readonly memberId: number | undefined;
  /** What is wrong, with whom, and the next step. */
  readonly text: string;
}

export interface Health {
  /** As the member sees it that knows most. */
  readonly cluster: ClusterInfo;
  /** Empty: all is well. */
  readonly trouble: readonly Trouble[];
}

/** A member that is well answers in milliseconds. */
export const ASK_MS_MAX = 3_000;

/** Heartbeats come many times a second, also from a leader that is busy. */
const UNRESPONSIVE_MS = 3_000;
/** Then a node calls itself not ready, too. */
const AGE_MS_MAX = 5_000;
/** What may be under way to a healthy member when much is written. */
const LAG_MAX = 1_000;

/** What each member says of the cluster and itself, or why it could not be asked, by its id. */
export type MemberResponses = ReadonlyMap<number, ClusterInfo | string>;

/** Asks every member, since each knows its own disk and data best. */
export async function askMembers(
  { members }: ClusterInfo,
  ask: (httpAddress: string) => Promise<ClusterInfo>,
): Promise<MemberResponses> {
  return new Map(
    await Promise.all(members.map(async ({ id, httpAddress }) => {
      const response = await ask(httpAddress).catch((error) =>
        error instanceof Error ? error.message : String(error)
      );
      return [id, response] as const;
    })),
  );
}

/** The answer of whoever knows most: a member that is cut off knows no leader, or an earlier one. */
export function newestView(first: ClusterInfo, responses: MemberResponses): ClusterInfo {
  const views = [...responses.values()].filter((response) => typeof response !== "string");
  const own = views.find(({ nodeId }) => nodeId === first.nodeId) ?? first;
  const rank = ({ leaderId, term }: ClusterInfo): number => leaderId === undefined ? -1 : term;
  return views.reduce((best, view) => rank(view) > rank(best) ? view : best, own);
}

/**
 * @param cluster as `newestView` gives it
 * @param url for commands that people copy
 */
export function findTrouble(cluster: ClusterInfo, responses: MemberResponses, url: string): Trouble[] {
  const ofMembers = cluster.members.flatMap((member) => {
    const trouble = troubleOf(member, responses.get(member.id), cluster.leaderId !== undefined, url);
    if (trouble === undefined) return [];
    return [{ memberId: member.id, text: `member ${member.id} (${member.httpAddress}) ${trouble}` }];
  });
  const rejected = (cluster.refusedStatements ?? []).map(({ database, sql, endedExecutors, againInMs }) => ({
    memberId: undefined,
    text:
      `database ${database} refuses a statement for ${
        Math.ceil(againInMs / 60_000)
      } min, because with its values it has ` +
      `ended ${endedExecutors} processes that run SQL: change it, or the program that sends it: ${sql}`,
  }));
  return [...ofMembers, ...rejected, ...archiveTrouble(cluster, responses)];
}

/** A leader without an archive says nothing of one. */
function archiveTrouble(cluster: ClusterInfo, responses: MemberResponses): Trouble[] {
  const views = [cluster, ...responses.values()].filter((response) => typeof response !== "string");
  const { problem, flaw } = views.find(({ archive }) => archive !== undefined)?.archive ?? {};
  return [
    ...problem === undefined ? [] : [`changes are not archived: ${problem}`],
    ...flaw === undefined ? [] : [`the check of the archive has found something: ${flaw}`],
  ].map((text) => ({ memberId: undefined, text }));
}

/** The cause, not what follows from it: a member with another secret is silent as well. */
function troubleOf(
  { id, role, trouble, lag, lastContactMs }: MemberInfo,
  response: ClusterInfo | string | undefined,
  hasLeader: boolean,
  url: string,
): string | undefined {
  if (trouble === "other_secret") {
    return "has another cluster secret, or a certificate that the others refuse, and takes no part: its log says why";
  }
  if (trouble === "other_log") {
    return "stopped because a majority contradicts its log: keep its data folder for an examination, and start it with an " +
      "empty one and --join";
  }
  if (trouble === "too_old") {
    return "runs a version of walraft that cannot read a rollback or a branch in the log, and gets no more entries: upgrade it";
  }
  if (role !== "leader" && (lastContactMs ?? 0) > UNRESPONSIVE_MS) {
    if (typeof response === "object") {
      return "runs, but the leader does not hear it: see whether its log has peer_refused, then check the network between " +
        "them and its --advertise-raft";
    }
    return `is silent: start it again, or remove it for good with walraft member ${url} ${id} --remove`;
  }
  if (typeof response === "object" && response.diskFull) {
    return "has a full disk and refuses writes: make room there, and it goes on by itself";
  }
  const ageMs = typeof response === "object" && hasLeader ? response.ageMs ?? 0 : 0;
  if (ageMs > AGE_MS_MAX || (lag ?? 0) > LAG_MAX) {
    return "lags behind: it catches up by itself, unless its disk or its network is too slow for what is written";
  }
  // Without a leader its silence is part of a greater trouble, which the nodes explain.
  if (typeof response === "string" && hasLeader) {
    return `cannot be asked from here: see whether it runs, and whether its HTTP address can be reached (${response})`;
  }
  return undefined;
}
