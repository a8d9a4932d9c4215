/** Polls the status of every node several times per second while the page is open. */
import { findTrouble } from "../../client/cluster/health.ts";
import { type ClusterInfo, isWalraftError, type Trouble, type WalraftError } from "../../client/mod.ts";
import { Poller, waitForResponses } from "./poller.ts";
import { type ClusterOverview, type MemberOverview, type Reply, toOverview } from "./overview.ts";
import { EMPTY_EVENT_LOG, type EventLog, extendEventLog } from "./event_log.ts";

const PAUSE_MS = 400;
/**
 * A node that takes longer than this to respond is considered late. A healthy node responds within
 * milliseconds.
 */
const LATE_MS = 700;
/** The time span of each node's history chart. */
export const HISTORY_MS = 60_000;

/** The state of one node at one point in time. */
export interface Sample {
  readonly atMs: number;
  readonly state: ClusterOverview["members"][number]["state"];
  readonly index: number | undefined;
}

export interface Watched {
  /** `refused` means that the token was rejected. `lost` means that no node responds. */
  readonly connection: "connecting" | "connected" | "refused" | "lost";
  /** The error with which the token was rejected. */
  readonly rejection: WalraftError | undefined;
  /** Why the page's node has not returned its status yet. Undefined once it has. */
  readonly firstFailure: WalraftError | undefined;
  /** Undefined until the first response arrives. */
  readonly overview: ClusterOverview | undefined;
  /** The ID of the node that served the page, or undefined if it has never responded. */
  readonly servedBy: number | undefined;
  readonly isServedByLost: boolean;
  /** Current problems, each with a suggested fix. */
  readonly trouble: readonly Trouble[];
  readonly eventLog: EventLog;
  readonly samples: ReadonlyMap<number, readonly Sample[]>;
}

interface ClusterWatchOptions {
  /** The page's origin. */
  readonly origin: string;
  /** Requests one node's status without retrying. Rejects with `WalraftError`. */
  readonly ask: (url: string) => Promise<ClusterInfo>;
  /** Checks whether a node is alive. A node responds to this check even while it is waiting for the leader. */
  readonly isAlive: (url: string) => Promise<boolean>;
  /** Returns the wall-clock time. */
  readonly nowMs: () => number;
}

export class ClusterWatch {
  readonly #options: ClusterWatchOptions;
  readonly #listeners = new Set<() => void>();
  readonly #infos: Poller<ClusterInfo | WalraftError>;
  readonly #lives: Poller<boolean>;
  /** The latest response from each node that this browser has reached. */
  readonly #lastInfos = new Map<number, ClusterInfo>();
  #current: Watched = {
    connection: "connecting",
    rejection: undefined,
    firstFailure: undefined,
    overview: undefined,
    servedBy: undefined,
    isServedByLost: false,
    trouble: [],
    eventLog: EMPTY_EVENT_LOG,
    samples: new Map(),
  };

  constructor(options: ClusterWatchOptions) {
    this.#options = options;
    this.#infos = new Poller((url) => options.ask(url).catch((error: WalraftError) => error));
    this.#lives = new Poller((url) => options.isAlive(url).catch(() => false));
  }

  get current(): Watched {
    return this.#current;
  }

  /** @returns a function that removes the listener */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** If this browser cannot reach the node that `url` points to, rewrites the URL to point to a reachable node. */
  detour(url: string): string {
    const { overview, servedBy } = this.#current;
    const { origin, protocol, host } = new URL(url);
    const own = this.#options.origin;
    const members = overview?.members ?? [];
    const asked = members.find(({ info }) =>
      origin === own ? info.id === servedBy : info.httpAddress === host
    );
    const isReached = ({ info }: MemberOverview): boolean => this.#lastInfos.has(info.id);
    if (asked === undefined || (asked.state !== "unreachable" && (origin === own || isReached(asked)))) {
      return url;
    }
    const working = members.filter((member) => member.state !== "unreachable" && isReached(member));
    const next = working.find(({ state }) => state === "leads") ?? working[0];
    if (next === undefined) return url;
    const address = next.info.id === servedBy ? own : `${protocol}//${next.info.httpAddress}`;
    return address + url.slice(origin.length);
  }

  /** @returns a function that stops polling */
  start(): () => void {
    const end = new AbortController();
    const round = async () => {
      await this.look(end.signal);
      if (!end.signal.aborted) setTimeout(round, PAUSE_MS);
    };
    round();
    return () => end.abort();
  }

  /** Polls all nodes once, without waiting for the slow ones. */
  async look(signal?: AbortSignal): Promise<void> {
    const { origin, nowMs } = this.#options;
    const { overview, servedBy } = this.#current;
    const others = (overview?.info.members ?? []).filter(({ id }) => id !== servedBy);
    const nodes = [
      { id: servedBy, url: origin },
      ...others.map(({ id, httpAddress }) => ({ id, url: `${new URL(origin).protocol}//${httpAddress}` })),
    ].map((node) => ({ ...node, info: this.#infos.ask(node.url), life: this.#lives.ask(node.url) }));
    await waitForResponses(nodes.flatMap(({ info, life }) => [info, life]), LATE_MS);
    if (signal?.aborted) return;
    const replies = new Map<number, Reply>();
    for (const { id: expectedId, info, life } of nodes) {
      const id = infoOf(info.response)?.nodeId ?? expectedId;
      // Skip duplicate replies. Behind a proxy, the page's own URL may lead to a node that is also polled
      // directly.
      if (id === undefined || typeof replies.get(id) === "object") continue;
      replies.set(id, this.#toReply(id, info.response, life.response === true));
    }
    const own = nodes[0]?.info.response;
    const rejection = isRejection(own) ? own : undefined;
    const id = infoOf(own)?.nodeId ?? servedBy;
    const failure = isWalraftError(own) ? own : this.#current.firstFailure;
    this.#current = {
      ...next(this.#current, replies, { rejection, servedBy: id, atMs: nowMs(), origin }),
      firstFailure: id === undefined ? failure : undefined,
    };
    for (const listener of this.#listeners) listener();
  }

  #toReply(id: number, response: ClusterInfo | WalraftError | undefined, isAlive: boolean): Reply {
    const before = this.#lastInfos.get(id);
    const info = infoOf(response);
    if (info !== undefined) {
      this.#lastInfos.set(id, info);
      return info;
    }
    if (before === undefined) return "hidden";
    // The node is alive but has not reported its status, so keep its previous status. A follower contacts the
    // leader before it responds, so a dead leader can delay a healthy follower.
    if (isAlive) return before;
    return isWalraftError(response, "network_error") ? "gone" : "late";
  }
}

function infoOf(response: ClusterInfo | WalraftError | undefined): ClusterInfo | undefined {
  return isWalraftError(response) ? undefined : response;
}

function isRejection(response: ClusterInfo | WalraftError | undefined): response is WalraftError {
  return isWalraftError(response, "unauthorized") || isWalraftError(response, "forbidden");
}

interface Look {
  readonly rejection: WalraftError | undefined;
  readonly servedBy: number | undefined;
  readonly atMs: number;
  readonly origin: string;
}

/** Computes the next state from one round of replies. */
function next(before: Watched, replies: ReadonlyMap<number, Reply>, look: Look): Watched {
  const { rejection, servedBy, atMs, origin } = look;
  const isServedByLost = servedBy !== undefined && typeof replies.get(servedBy) === "string";
  const same = { ...before, servedBy, isServedByLost };
  if (rejection !== undefined) return { ...same, rejection, connection: "refused" };
  const known = new Map([...before.samples].flatMap(([id, own]) => own.slice(-1).map((last) => [id, last])));
  const responded = toOverview(replies, known);
  const overview = responded ?? allUnresponsive(before.overview);
  if (overview === undefined) return { ...same, connection: "lost" };
  const samples = new Map(overview.members.map(({ info: { id }, state, index }) => [
    id,
    extend(before.samples.get(id), { atMs, state, index }),
  ]));
  const eventLog = extendEventLog(before.eventLog, before.overview, overview, new Date(atMs));
  const connection = responded === undefined ? "lost" : "connected";
  const trouble = responded === undefined ? [] : troubleOf(overview, replies, origin);
  return { ...same, rejection, connection, overview, trouble, eventLog, samples };
}

/**
 * Finds problems to report. A node that this page cannot reach may just be restarting. It counts as a problem
 * only when the leader cannot reach it either.
 */
function troubleOf(
  { info, members }: ClusterOverview,
  replies: ReadonlyMap<number, Reply>,
  origin: string,
): Trouble[] {
  // Ignore nodes that did not respond to this browser. They are not a problem as long as the other nodes can
  // reach them.
  const responses = new Map(
    [...replies].filter((entry): entry is [number, ClusterInfo] => typeof entry[1] === "object"),
  );
  // A new leader does not yet know its followers' lag, so use the lag that this page observed.
  const known = members.map((member) => ({
    ...member.info,
    lag: member.behind,
    lagBytes: member.info.matchIndex === 0 ? undefined : member.info.lagBytes,
  }));
  return findTrouble({ ...info, members: known }, responses, origin);
}

function extend(samples: readonly Sample[] = [], sample: Sample): readonly Sample[] {
  const oldest = samples.findIndex(({ atMs }) => atMs >= sample.atMs - HISTORY_MS - 2 * PAUSE_MS);
  return [...(oldest < 0 ? [] : samples.slice(oldest)), sample];
}

function allUnresponsive(overview: ClusterOverview | undefined): ClusterOverview | undefined {
  if (overview === undefined) return undefined;
  const members = overview.members.map((member): MemberOverview => ({ ...member, state: "unreachable" }));
  return { ...overview, leaderId: undefined, unreachableLeaderId: undefined, members, votersWorking: 0 };
}
