import type { DiskUsage } from "../base/resources/disk_usage.ts";
import type { RefusedStatement } from "../executor/scheduling/quarantine.ts";
import type { LogIndex, Milliseconds, NodeId, Unsigned64 } from "../base/ids.ts";
import type { MemberAddresses, MemberPreferences, MemberTraits } from "../raft/membership.ts";
import type { MountStatus } from "./mounts.ts";

/** Cluster status and administration. */
export interface Cluster {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  isReady(): boolean;
  /**
   * Call this before storing anything that the last release would misread or ignore. Once it resolves, the upgrade
   * can no longer be abandoned. A node that is down is no obstacle if it last ran this release.
   * @param label a noun phrase for the error, such as "Converting compatibility settings"
   * @throws NodeError naming a node that may still run the last release
   */
  allowNewFormats(label: string): Promise<void>;
  /** Returns the client addresses (`HOST:PORT`) of the current members, from local state. */
  httpAddresses(): readonly string[];
  /** Whether the cluster has an archive to which it has never written, as it does until a restore from it ends. */
  mayAwaitRestore(): boolean;
  /** Returns this node's weight and failure domain, from local state. */
  traits(): Required<MemberPreferences>;
  /** Returns a promise only if the call must first pass an access check. */
  metrics(): Metric[] | Promise<Metric[]>;
  cluster(): Promise<ClusterStatus>;
  /** Returns the load on every node over the last 15 minutes. */
  traffic(): Promise<TrafficReport>;
  /** Adds a member with the given role. Nodes normally add themselves (`serve --join`). */
  addMember(member: NewMember, timeoutMs: Milliseconds): Promise<{ id: NodeId }>;
  removeMember(id: NodeId, timeoutMs: Milliseconds): Promise<void>;
  /**
   * Changes a member and resolves when the change is committed. For a promotion to `voter`, the call waits
   * until the member has caught up and can vote. If that wait times out, the call fails with
   * `commit_unknown`, and the member remains a learner until it catches up. If the change is already in
   * effect, the call does nothing.
   */
  changeMember(id: NodeId, change: MemberChange, timeoutMs: Milliseconds): Promise<void>;
  /** Transfers leadership. Without `to`, a voter is chosen by weight and failure domain (`succession.ts`). */
  transferLeadership(to: NodeId | undefined, timeoutMs: Milliseconds): Promise<{ leaderId: NodeId }>;
  /**
   * Continues the Raft log in an index range that no earlier cluster used, and returns the range's start. This
   * causes an election and discards the history in the log. See `core/base/history/index_range.ts`.
   */
  beginIndexRange(timeoutMs: Milliseconds): Promise<LogIndex>;
  /**
   * Makes the cluster the owner of its archive, provided that the cluster was restored from that archive. The
   * call is idempotent.
   * @param fingerprint identifies the archive that was restored (`core/archive/owners.ts`). Pass undefined to
   * reclaim this cluster's own archive after another cluster has written to it. That other cluster may be a
   * copy of this one or a later owner.
   */
  takeOverArchive(fingerprint: string | undefined): Promise<ArchiveTakeover>;
  /**
   * Forwards a client's message to the node that holds the client's state, or to the leader. The target may
   * be this node. If the handler fails with `not_leader`, the message is resent to the next leader. A handler
   * must therefore throw that error only before it has changed anything.
   */
  forward(to: NodeId | "leader", message: PassedMessage, timeoutMs: Milliseconds): Promise<Uint8Array>;
  /** Registers the handler for one protocol's forwarded messages. */
  handleForwarded(protocol: string, response: ForwardedHandler): void | Promise<void>;
}

export interface MemberStatus extends MemberAddresses, Pick<MemberTraits, "certificateName"> {
  readonly id: NodeId;
  /** A learner becomes a voter when it has caught up. Stand-bys and spares keep their roles. */
  readonly role: "leader" | "voter" | "learner" | "stand_by" | "spare";
  readonly weight: Unsigned64;
  readonly failureDomain: Unsigned64;
  /**
   * The last index known to be durable on the member. Undefined if the responding node did not receive this
   * value from the leader.
   */
  readonly matchIndex: LogIndex | undefined;
  /**
   * The number of entries by which the member trails the leader. Undefined for spares and whenever
   * `matchIndex` is undefined.
   */
  readonly lag: number | undefined;
  /** The size of those entries that are still in the leader's log. */
  readonly lagBytes?: number | undefined;
  /** The time since the leader's last contact with the member, capped at the time since the leader was elected. */
  readonly lastContactMs: Milliseconds | undefined;
  /**
   * Why the member is not participating, if the responding node or the leader knows. `other_secret` means
   * that it has a different cluster secret. `other_log` means that it stopped because its log lost entries or conflicts with
   * the majority's log. `too_old` means that its version cannot read the next entry.
   */
  readonly trouble: "other_secret" | "other_log" | "too_old" | undefined;
}

export interface ArchiveTakeover {
  /** The name of the cluster's archive, if it has one. */
  readonly archive: string | undefined;
  /** Whether the cluster was restored from this archive and now continues to write to it. */
  readonly isContinued: boolean;
}

export type ProblemKind =
  | "executors"
  | "log_sync"
  | "checkpoints"
  | "clock"
  | "corruption"
  | "data_directory"
  | "fleet"
  | "foreign_member"
  | "other_cluster";

/** A fault that a node found in its own work. */
export interface Problem {
  readonly kind: ProblemKind;
  /** The fault and its fix, as the rest of a sentence that begins with the node's name. */
  readonly message: string;
}

export interface ClusterStatus {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly role: "leader" | "follower" | "candidate" | "learner" | "stand_by" | "spare";
  readonly term: number;
  readonly leaderId: NodeId | undefined;
  readonly leaderHttpAddress: string | undefined;
  readonly tip: LogIndex;
  readonly commitIndex: LogIndex;
  /** Whether a membership change is in progress. */
  readonly changing: boolean;
  /** Whether the responding node rejects writes because its disk is full. */
  readonly diskFull: boolean;
  /**
   * An upper bound on the staleness of the responding node's data. Undefined on a spare, and on a node that
   * has not yet caught up for the first time.
   */
  readonly ageMs: Milliseconds | undefined;
  /**
   * How long the responding node keeps history, provided that its Raft log has enough space. Omitted only in
   * protocol tests.
   */
  readonly retainMs?: Milliseconds;
  /** Whether `retainMs` is the default, which the operator has not asked for. */
  readonly isRetainDefault?: boolean | undefined;
  readonly historyLimit?: HistoryLimit;
  /** The statements that are quarantined because they crashed executors. Omitted only in protocol tests. */
  readonly refusedStatements?: readonly RefusedStatement[];
  /** Omitted if there are none, or if the leader does not respond. */
  readonly mounts?: readonly MountStatus[];
  /** The responding node's problems. Omitted if the client may not see them. */
  readonly problems?: readonly Problem[] | undefined;
  /** Omitted if archiving is disabled. */
  readonly archive?: ArchiveStatus | undefined;
  readonly members: readonly MemberStatus[];
}

/** The limit that determines how far a node's history reaches. */
export type HistoryLimit = "retain" | "log_bytes" | "disk";

/** The leader's archive status. A follower's copy may be a second old. */
export interface ArchiveStatus {
  /** The value of `--archive`. */
  readonly url: string;
  /** The archive's lag. All changes older than this have been archived. */
  readonly behindMs: Milliseconds;
  /** The number of databases that are being archived or waiting to be archived. */
  readonly waitingCount: number;
  /** The value of `--archive-every`. */
  readonly everyMs: Milliseconds;
  /**
   * The actual archiving interval for a busy database. It exceeds `everyMs` if the request budget or the
   * object store is the bottleneck.
   */
  readonly intervalMs: Milliseconds;
  /** The wall-clock start time of the last successful verification, if any. */
  readonly provenMs: Milliseconds | undefined;
  /** The reason that changes are not being archived, if any. */
  readonly problem: string | undefined;
  /** Whether archiving has stopped because a copy of the cluster, or a later owner, wrote to the archive. */
  readonly hasConflict?: boolean;
  /** The last verification failure, or a description of archive files that were deleted. */
  readonly flaw: string | undefined;
}

/** The role requested for a member. A member that requests `voter` cannot vote until it has caught up. */
export type WantedRole = "voter" | "stand_by" | "spare";

export interface NewMember extends MemberAddresses, MemberTraits {
  /** Defaults to the role of the former member that this one replaces, or otherwise to `voter`. */
  readonly role?: WantedRole;
}

/** A member's new role and traits. Omitted fields are unchanged. */
export interface MemberChange extends MemberPreferences {
  readonly role?: WantedRole;
}

/** A Prometheus metric, named without the `walraft_` prefix. Counts start when the node starts. */
export interface Metric {
  readonly name: string;
  readonly kind: "counter" | "gauge" | "histogram";
  readonly help: string;
  /** For a histogram, the sum of its observations. */
  readonly value: number;
  /** A histogram's cumulative counts. The last bound is Infinity. */
  readonly buckets?: readonly (readonly [bound: number, count: number])[];
  /** If set, the metric has these samples instead of `value`. */
  readonly samples?: readonly { readonly labels: Readonly<Record<string, string>>; readonly value: number }[];
}

/**
 * A time series of client calls to one node, in equal steps, oldest first. A value is null if there were no
 * calls in that step or the node was suspended.
 */
export interface CallSeries {
  /** Successful calls per second. */
  readonly rates: readonly (number | null)[];
  readonly medianMs: readonly (Milliseconds | null)[];
  /** The 99th percentile latency. */
  readonly p99Ms: readonly (Milliseconds | null)[];
}

/** One node's load. A call counts on the node that received it from the client, even if that node forwarded it. */
export interface MemberTraffic {
  readonly id: NodeId;
  /** The time since the newest step ended. */
  readonly ageMs: Milliseconds;
  /** Queries, including those in transactions. */
  readonly reads: CallSeries;
  /** A statement, a batch and a transaction commit each count as one write. */
  readonly writes: CallSeries;
  /** The total size of the Raft log and all databases. */
  readonly dataBytes: number;
  /** Free disk space, or undefined if the system does not report it. */
  readonly freeBytes: number | undefined;
  /** Absent if the node has not measured its files yet. */
  readonly disk?: DiskUsage;
  /** The main process's memory usage, excluding executors. */
  readonly memoryBytes: number | undefined;
  /**
   * An upper bound on the staleness of the node's data. Undefined on a spare, and on a node that has not yet
   * caught up for the first time.
   */
  readonly dataAgeMs: Milliseconds | undefined;
}

export interface DatabaseTraffic {
  readonly name: string;
  /** Calls per second, averaged over the last minute. */
  readonly reads: number;
  readonly writes: number;
}

export interface TrafficReport {
  readonly stepMs: Milliseconds;
  readonly members: readonly MemberTraffic[];
  /** The databases in use, busiest first. Their rates are summed over all nodes. */
  readonly databases: readonly DatabaseTraffic[];
  /** The nodes that did not respond in time. */
  readonly unreachable: readonly NodeId[];
}

/** A client's message that one node forwards to another. */
export interface PassedMessage {
  /** The name that was passed to `handleForwarded`. */
  readonly protocol: string;
  readonly body: Uint8Array;
}

export type ForwardedHandler = (body: Uint8Array, timeoutMs: Milliseconds) => Promise<Uint8Array>;
