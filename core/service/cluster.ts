import type { RefusedStatement } from "../executor/quarantine.ts";
import type { LogIndex, Milliseconds, NodeId, Unsigned64 } from "../base/ids.ts";
import type { MemberAddresses, MemberPreferences, MemberTraits } from "../raft/membership.ts";

/** This node and the other members. */
export interface Cluster {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  isReady(): boolean;
  /** `HOST:PORT` at which clients reach the present members, as far as this node knows; asks nobody. */
  httpAddresses(): readonly string[];
  /** Weight and failure domain of this node, as far as it knows; asks nobody. */
  traits(): Required<MemberPreferences>;
  metrics(): Metric[] | Promise<Metric[]>;
  cluster(): Promise<ClusterStatus>;
  /** How busy all members are, and were in the last quarter of an hour. */
  traffic(): Promise<TrafficReport>;
  /** Adds a member in the role it names. Members normally add themselves (`serve --join`). */
  addMember(member: NewMember, timeoutMs: Milliseconds): Promise<{ id: NodeId }>;
  removeMember(id: NodeId, timeoutMs: Milliseconds): Promise<void>;
  /**
   * Resolves when it is committed; for role `voter` when the member has caught up and has its vote. When that takes too long:
   * `commit_unknown`; it is a learner then and gets its vote as soon as it has. Asking for what is already so does nothing.
   */
  changeMember(id: NodeId, change: MemberChange, timeoutMs: Milliseconds): Promise<void>;
  /** Hands leadership over; without `to`, to a voter chosen by weight and failure domain (`succession.ts`). */
  transferLeadership(to: NodeId | undefined, timeoutMs: Milliseconds): Promise<{ leaderId: NodeId }>;
  /**
   * Makes the cluster the owner of its archive, if that is the one from which it was restored. May be repeated.
   *
   * @param fingerprint of the archive that was restored (`core/archive/owners.ts`). If it is undefined, the cluster takes its own
   * archive back from a copy or a later owner.
   */
  takeOverArchive(fingerprint: string | undefined): Promise<ArchiveTakeover>;
  /**
   * Has a client's message answered by the member that holds the client's state, or by whoever leads; here, when that is this
   * node. An answerer that refuses with `not_leader` has done nothing: the next leader is asked.
   */
  forward(to: NodeId | "leader", message: PassedMessage, timeoutMs: Milliseconds): Promise<Uint8Array>;
  /** Answers what members pass on, for one protocol. */
  handleForwarded(protocol: string, response: ForwardedHandler): void | Promise<void>;
}

export interface MemberStatus extends MemberAddresses {
  readonly id: NodeId;
  /** A learner is on its way to a vote; stand-bys and spares stay what they are. */
  readonly role: "leader" | "voter" | "learner" | "stand_by" | "spare";
  readonly weight: Unsigned64;
  readonly failureDomain: Unsigned64;
  /** Last index known to be durable there; undefined when the answering node has not heard it from the leader. */
  readonly matchIndex: LogIndex | undefined;
  /** Undefined for spares as well, which are sent no entries. Entries behind the leader's tip. */
  readonly lag: number | undefined;
  /** For how long the leader has not heard from it; at most for how long it has led. */
  readonly lastContactMs: Milliseconds | undefined;
  /**
   * Why it takes no part, where the answering node or the leader knows: its cluster secret is another one, it stopped because
   * a majority contradicts its log, or its version cannot read the next entry.
   */
  readonly trouble: "other_secret" | "other_log" | "too_old" | undefined;
}

export interface ArchiveTakeover {
  /** Name of the cluster's archive; undefined: it has none. */
  readonly archive: string | undefined;
  /** It is the restored one, and the cluster continues it. */
  readonly isContinued: boolean;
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
  /** A change of members is under way. */
  readonly changing: boolean;
  /** The node that answers refuses writes, because its disk has no room. */
  readonly diskFull: boolean;
  /** How old the data of the node that answers may be; undefined when it has not caught up since its start, and on spares. */
  readonly ageMs: Milliseconds | undefined;
  /** The time for which the node that answers keeps the past, as far as its log has room. Missing in tests of protocols. */
  readonly retainMs?: Milliseconds;
  /** Statements that no member runs for now, because each has ended executors. Missing in tests of protocols. */
  readonly refusedStatements?: readonly RefusedStatement[];
  /** Missing where there is none. */
  readonly archive?: ArchiveStatus | undefined;
  readonly members: readonly MemberStatus[];
}

/** As the leader has it, or has told it a second ago. */
export interface ArchiveStatus {
  /** As in `--archive`. */
  readonly url: string;
  /** The archive has every change that is older. */
  readonly behindMs: Milliseconds;
  /** Databases that are being written, or wait for that. */
  readonly waitingCount: number;
  /** As in `--archive-every`. */
  readonly everyMs: Milliseconds;
  /** How often a busy database is written. Longer than `everyMs` where the budget of requests, or the store, allows no more. */
  readonly intervalMs: Milliseconds;
  /** Time of day at which the last check began that restored all it was to restore; undefined while there is none. */
  readonly provenMs: Milliseconds | undefined;
  /** Why changes are not archived. */
  readonly problem: string | undefined;
  /** Archiving has stopped because a copy of the cluster, or a later owner, wrote to the archive. */
  readonly hasConflict?: boolean;
  /** What the last check found wrong, or which files were deleted. */
  readonly flaw: string | undefined;
}

/** A voter gets its vote when it has caught up. */
export type WantedRole = "voter" | "stand_by" | "spare";

export interface NewMember extends MemberAddresses, MemberTraits {
  /** Missing: the role of the earlier life it replaces, else voter. */
  readonly role?: WantedRole;
}

/** New role and traits of a member. Fields that are left out stay as they are. */
export interface MemberChange extends MemberPreferences {
  readonly role?: WantedRole;
}

/** All counters of the node since its start, and gauges; names are Prometheus names without the prefix `walraft_`. */
export interface Metric {
  readonly name: string;
  readonly kind: "counter" | "gauge";
  readonly help: string;
  readonly value: number;
}

/** Calls that clients have made to a member, in steps of equal length, the oldest first. Null: no call, or the member was not awake. */
export interface CallSeries {
  /** Calls a second, without those that failed. */
  readonly rates: readonly (number | null)[];
  readonly medianMs: readonly (Milliseconds | null)[];
  /** 1 call of 100 took longer. */
  readonly p99Ms: readonly (Milliseconds | null)[];
}

/** How busy a member is. Counted is who a client asked, whether that member answered or had the leader answer. */
export interface MemberTraffic {
  readonly id: NodeId;
  /** Since the end of the newest step. */
  readonly ageMs: Milliseconds;
  /** Queries, those of transactions included. */
  readonly reads: CallSeries;
  /** A statement, a batch and the commit of a transaction count as one each. */
  readonly writes: CallSeries;
  /** Size of the log and all databases. */
  readonly dataBytes: number;
  /** Room on the disk; undefined when the system does not tell. */
  readonly freeBytes: number | undefined;
  /** Memory of the main process, without its executors. */
  readonly memoryBytes: number | undefined;
  /** How old its data may be; undefined when it has not caught up since its start, and on spares. */
  readonly dataAgeMs: Milliseconds | undefined;
}

export interface DatabaseTraffic {
  readonly name: string;
  /** A second, over the last minute. */
  readonly reads: number;
  readonly writes: number;
}

export interface TrafficReport {
  readonly stepMs: Milliseconds;
  readonly members: readonly MemberTraffic[];
  /** The busiest first, on all members together. Unused ones are missing. */
  readonly databases: readonly DatabaseTraffic[];
  /** Members that did not answer in time, or are too old to. */
  readonly silent: readonly NodeId[];
}

/** A message that a client sent to one member and another one has to answer. */
export interface PassedMessage {
  /** As given to `handleForwarded`. */
  readonly protocol: string;
  readonly body: Uint8Array;
}

export type ForwardedHandler = (body: Uint8Array, timeoutMs: Milliseconds) => Promise<Uint8Array>;
