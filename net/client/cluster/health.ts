/**
 * Diagnoses cluster problems and suggests a fix for each. Used by `walraft status`, the console and
 * `Client.health()`.
 */
import { messageOf } from "../../../core/base/thrown.ts";
import type { ClusterInfo, MemberInfo, RefusedStatement } from "./cluster_types.ts";

export interface Trouble {
  /** The affected node, or undefined if the problem affects the whole cluster. */
  readonly memberId: number | undefined;
  /** One line that describes the problem and how to fix it. */
  readonly text: string;
}

export interface Health {
  /** The cluster state according to the most up-to-date node. */
  readonly cluster: ClusterInfo;
  /** The problems found. Empty if the cluster is healthy. */
  readonly trouble: readonly Trouble[];
}

/** The timeout for querying one node. A healthy node responds within milliseconds. */
export const ASK_MS_MAX = 3_000;

/**
 * A node counts as unreachable after this long without contact. The threshold is generous, since even a busy
 * leader sends many heartbeats per second.
 */
const UNRESPONSIVE_MS = 3_000;
/** A node counts as lagging if its data is older than this. A follower's readiness check uses the same threshold. */
const AGE_MS_MAX = 5_000;
/**
 * The largest lag, in log entries, that counts as healthy. Under heavy write load, this many entries may be
 * in flight to a node.
 */
const LAG_MAX = 1_000;
/** The same in bytes, because entries can be large. This is four times the data that can be in flight to a node. */
const LAG_BYTES_MAX = 64 * 1024 * 1024;

/** The server log begins its warnings at the same time. */
const CERTIFICATE_WARNING_DAYS = 30;
const RENEWAL_ADVICE = "renew it and replace the files, which needs no restart";

/** Maps each node's ID to its view of the cluster, or to the error message if the request failed. */
export type MemberResponses = ReadonlyMap<number, ClusterInfo | string>;

/**
 * Returns a problem for each URL that belongs to another cluster. URLs that do not respond are ignored.
 * @param urls the URLs that the user specified
 */
export async function findOtherClusters(
  { clusterId }: ClusterInfo,
  urls: readonly string[],
  ask: (url: string) => Promise<ClusterInfo>,
): Promise<Trouble[]> {
  if (urls.length < 2) return [];
  const ids = await Promise.all(urls.map((url) => ask(url).then((info) => info.clusterId, () => clusterId)));
  return urls.flatMap((url, i) =>
    ids[i] === clusterId
      ? []
      : [{ memberId: undefined, text: `${url} ${inOtherCluster(ids[i]!, clusterId)}` }]
  );
}

function inOtherCluster(id: string, expectedId: string): string {
  return `belongs to cluster ${id}, not ${expectedId}, so they share no data; correct the address, ` +
    "or back up one side and restart its nodes with empty data directories and --join";
}

/** Queries every node, since each has the best information about its own disk and data. */
export async function askMembers(
  { members }: ClusterInfo,
  ask: (httpAddress: string) => Promise<ClusterInfo>,
): Promise<MemberResponses> {
  return new Map(
    await Promise.all(members.map(async ({ id, httpAddress }) => {
      const response = await ask(httpAddress).catch(messageOf);
      return [id, response] as const;
    })),
  );
}

/** Returns the most up-to-date view. A partitioned node reports no leader or an outdated one. */
export function newestView(first: ClusterInfo, responses: MemberResponses): ClusterInfo {
  const views = [...responses.values()].filter((response) => typeof response !== "string")
    .filter(({ clusterId }) => clusterId === first.clusterId);
  const own = views.find(({ nodeId }) => nodeId === first.nodeId) ?? first;
  const rank = ({ leaderId, term }: ClusterInfo): number => leaderId === undefined ? -1 : term;
  return views.reduce((best, view) => rank(view) > rank(best) ? view : best, own);
}

/**
 * @param cluster the result of `newestView`
 * @param url the URL to use in suggested commands
 */
export function findTrouble(cluster: ClusterInfo, responses: MemberResponses, url: string): Trouble[] {
  const ofMembers = cluster.members.flatMap((member) => {
    const response = responses.get(member.id);
    if (typeof response === "object" && response.clusterId !== cluster.clusterId) {
      const text = `${describeMember(member)} now ${inOtherCluster(response.clusterId, cluster.clusterId)}`;
      return [{ memberId: member.id, text }];
    }
    const trouble = troubleOf(member, response, cluster.leaderId !== undefined, url);
    return [
      ...ownProblems(response),
      ...distrustOf(member.id, responses),
      ...trouble === undefined ? [] : [trouble],
    ]
      .map((text) => ({ memberId: member.id, text: `${describeMember(member)} ${text}` }));
  });
  const rejected = (cluster.refusedStatements ?? []).map((statement) => ({
    memberId: undefined,
    text: describeQuarantined(statement),
  }));
  return [...ofMembers, ...rejected, ...archiveTrouble(cluster, responses)];
}

function describeQuarantined(
  { database, sql, endedExecutors, againInMs, timeoutMs }: RefusedStatement,
): string {
  const reason = timeoutMs === undefined
    ? `it crashed ${endedExecutors} executors; change the statement or its values`
    : `it timed out ${endedExecutors} times; make it faster, or raise its timeout well above ${timeoutMs} ms`;
  const minutes = Math.ceil(againInMs / 60_000);
  return `database ${database} has quarantined a statement for ${minutes} min because ${reason}: ${sql}`;
}

function describeMember({ id, name, httpAddress }: MemberInfo): string {
  return `node ${id} (${name === undefined ? httpAddress : `${name}, ${httpAddress}`})`;
}

/** Returns the problems that a node reports about itself. */
function ownProblems(response: ClusterInfo | string | undefined): string[] {
  if (typeof response !== "object") return [];
  const { problems = [], certificateLeftMs = Infinity } = response;
  const expired = `has an expired TLS certificate or CA, so new connections fail; ${RENEWAL_ADVICE}`;
  return [...problems.map(({ message }) => message), ...certificateLeftMs <= 0 ? [expired] : []];
}

/** Finds a certificate that other nodes would reject. Open connections hide this until a restart. */
function distrustOf(memberId: number, responses: MemberResponses): string[] {
  const tlsOf = (id: number): ClusterInfo["raftTls"] => {
    const response = responses.get(id);
    return typeof response === "object" ? response.raftTls : undefined;
  };
  const issuers = tlsOf(memberId)?.issuers;
  if (issuers === undefined) return [];
  const others = [...responses.keys()].filter((id) =>
    id !== memberId && tlsOf(id)?.trusted.some((name) => issuers.includes(name)) === false
  );
  if (others.length === 0) return [];
  return [
    `has a certificate from ${JSON.stringify(issuers[0])}, which is not trusted by node ${
      others.join(" or ")
    }, ` +
    "so new connections fail; restore the previous files, or put both CAs in every node's ca.pem",
  ];
}

/** Returns a warning for each node whose certificate is still valid but expires soon. */
export function certificateWarnings({ members }: ClusterInfo, responses: MemberResponses): string[] {
  return members.flatMap((member) => {
    const response = responses.get(member.id);
    if (typeof response !== "object") return [];
    const days = Math.ceil((response.certificateLeftMs ?? Infinity) / 86_400_000);
    if (days <= 0 || days > CERTIFICATE_WARNING_DAYS) return [];
    const period = days === 1 ? "a day" : `${days} days`;
    return [
      `${
        describeMember(member)
      } has a TLS certificate or CA that expires within ${period}; ${RENEWAL_ADVICE}`,
    ];
  });
}

/**
 * Returns problems with the archive. This function checks the reports of all nodes, because a leader that has
 * no archive configured would report nothing.
 */
function archiveTrouble(cluster: ClusterInfo, responses: MemberResponses): Trouble[] {
  const views = [cluster, ...responses.values()].filter((response) => typeof response !== "string");
  const { problem, flaw } = views.find(({ archive }) => archive !== undefined)?.archive ?? {};
  return [
    ...problem === undefined ? [] : [`changes are not being archived: ${problem}`],
    ...flaw === undefined ? [] : [`archive verification failed: ${flaw}`],
  ].map((text) => ({ memberId: undefined, text }));
}

/**
 * Returns the root cause of a node's problem rather than its symptoms. For example, a node with the wrong
 * secret also appears unreachable, but only the secret is reported.
 */
function troubleOf(
  { id, role, trouble, lag, lagBytes, lastContactMs }: MemberInfo,
  response: ClusterInfo | string | undefined,
  hasLeader: boolean,
  url: string,
): string | undefined {
  if (trouble === "other_secret") {
    return "cannot participate because its cluster secret or certificate was rejected; see its server log for details";
  }
  if (trouble === "other_log") {
    return "stopped because its Raft log lost acknowledged entries or conflicts with the majority's; " +
      "keep its data directory for analysis, and restart it with an empty one and --join";
  }
  if (trouble === "too_old") {
    return "receives no more entries because its walraft version cannot read a rollback or branch in the Raft log; upgrade it";
  }
  // A stalled disk, which the node reports itself, explains both missing responses and lag.
  if (typeof response === "object" && response.problems?.some(({ kind }) => kind === "log_sync")) {
    return undefined;
  }
  if (role !== "leader" && (lastContactMs ?? 0) > UNRESPONSIVE_MS) {
    if (typeof response === "object") {
      return "is running, but the leader cannot reach it; check its server log for peer_refused, " +
        "then check the network and its --advertise-raft";
    }
    return `is unreachable; restart it, or remove it permanently with walraft member ${id} --remove --url ${url}`;
  }
  if (typeof response === "object" && response.diskFull) {
    return "has a full disk and is rejecting writes; free up space, and it will resume automatically";
  }
  const ageMs = typeof response === "object" && hasLeader ? response.ageMs ?? 0 : 0;
  if (ageMs > AGE_MS_MAX || (lag ?? 0) > LAG_MAX || (lagBytes ?? 0) > LAG_BYTES_MAX) {
    return "is lagging; it will catch up automatically unless its disk or network is too slow for the write load";
  }
  // Report an unreachable node only if there is a leader. A missing leader is the larger problem, and it is
  // reported separately.
  if (typeof response === "string" && hasLeader) {
    return `cannot be reached from here; check that it is running and that its HTTP address is accessible (${response})`;
  }
  return undefined;
}
