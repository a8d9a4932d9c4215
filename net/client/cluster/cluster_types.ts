/** Types and parsers for responses about databases and the cluster. */
import {
  compatibilityOf,
  type DatabaseCompatibility,
} from "../../../core/base/tables/compatibility_table.ts";

export interface DatabaseInfo {
  readonly name: string;
  /** The name of the database's cluster. It is set only in a listing of several clusters. */
  readonly cluster?: string | undefined;
  readonly id: number;
  readonly pageSize: number;
  readonly pages: number;
  readonly bytes: number;
  /** The log index of the latest readable change. */
  readonly index: number;
  /** The last log index appended for this database, whether committed or not. */
  readonly tip: number;
  /** The responding node's `.db` file contains all changes up to this log index. */
  readonly checkpointIndex: number;
  /** The log index at which the database was uploaded or restored. Absent if it was created empty. */
  readonly uploadedIndex?: number | undefined;
  /** True if a rollback created this database to keep the previous state. */
  readonly undone?: true | undefined;
  /** True for such a database and any other copy, until it is resumed. It runs no timers, and no pattern matches it. */
  readonly paused?: true | undefined;
  /** The oldest log index that the responding node can read with `asOf`. Absent if the node does not report it. */
  readonly historyIndex?: number | undefined;
  readonly historyTime?: Date | undefined;
}

/** Only a mount with `--files` reports these fields. */
export interface MountReport {
  /** The version of the files that the mount has. */
  readonly position?: number;
  /** The number of local files that the mount has set aside. */
  readonly setAside?: number;
}

export interface MountInfo extends MountReport {
  readonly database: string;
  readonly owner: string;
  /** Present if the size quota rejected a commit in the last 5 minutes. */
  readonly atQuota?: true;
  /** The paths of up to 10 unnamed databases whose commits cannot wait for the cluster. Absent if there are none. */
  readonly unprotected?: readonly string[];
  /** The standbys that polled the leader in the last 10 seconds. Absent if there are none. */
  readonly standbys?: readonly (MountReport & { readonly name: string })[];
}

export interface MemberInfo {
  readonly id: number;
  /**
   * The node's `--node-name`, or else the name on its `--raft-tls` certificate. Absent if it has neither, or
   * if the responding node runs a version that does not report names.
   */
  readonly name?: string;
  /** A learner becomes a voter once it has caught up. Standbys and spares keep their role. */
  readonly role: "leader" | "voter" | "learner" | "stand_by" | "spare";
  readonly httpAddress: string;
  readonly raftAddress: string;
  /** The last log index known to be durable on this node. Undefined if the responding node does not know. */
  readonly matchIndex: number | undefined;
  /** The number of log entries by which this node trails the leader. */
  readonly lag: number | undefined;
  /** The size of those entries, if known. */
  readonly lagBytes?: number | undefined;
  readonly lastContactMs: number | undefined;
  /** Nodes with a lower weight are preferred as leader. Values above 2^53 - 1 are bigints. */
  readonly weight: number | bigint;
  readonly failureDomain: number | bigint;
  /**
   * Why the node is not participating, if known. `other_secret` means that its secret or certificate was
   * rejected. `other_log` means that its Raft log lost entries or conflicts with the majority's. `too_old` means that its
   * version is too old.
   */
  readonly trouble: "other_secret" | "other_log" | "too_old" | undefined;
}

/** A statement that is quarantined on all nodes because it crashed or hung executors. */
export interface RefusedStatement {
  readonly database: string;
  /** The first part of the statement's text, with values replaced by `?`. */
  readonly sql: string;
  readonly endedExecutors: number;
  /** Milliseconds until the statement may run again. */
  readonly againInMs: number;
  /** Set if the statement never crashed, but exceeded this timeout. A call with a longer one may run it. */
  readonly timeoutMs?: number;
}

export interface ClusterInfo {
  readonly clusterId: string;
  /** The ID of the responding node. */
  readonly nodeId: number;
  readonly role: "leader" | "follower" | "candidate" | "learner" | "stand_by" | "spare";
  readonly term: number;
  readonly leaderId: number | undefined;
  readonly leaderHttpAddress: string | undefined;
  readonly tip: number;
  readonly commitIndex: number;
  /** Whether a membership change is in progress. */
  readonly changing: boolean;
  /** Whether the responding node is rejecting writes because its disk is full. */
  readonly diskFull: boolean;
  /** An upper bound on the staleness of the responding node's data. Undefined if unknown. */
  readonly ageMs: number | undefined;
  /**
   * How long the responding node retains history. If this is 0, history is available only until it is
   * compacted.
   */
  readonly retainMs?: number | undefined;
  /** True if the responding node was started without `--retain`. */
  readonly retainIsDefault?: true | undefined;
  /** The limit that determines how far the responding node's history reaches. */
  readonly historyLimit?: "retain" | "log_bytes" | "disk" | undefined;
  /** Quarantined statements in the databases that the client may read. */
  readonly refusedStatements?: readonly RefusedStatement[];
  /** The mounted databases that the client may read, and their owners. Absent if there are none. */
  readonly mounts?: readonly MountInfo[];
  /** The responding node's problems. Absent if the token is limited to specific databases. */
  readonly problems?: readonly { readonly kind: string; readonly message: string }[];
  /** The time until the responding node's first TLS certificate or issuer expires; negative afterward. */
  readonly certificateLeftMs?: number;
  /** The names of the CAs that issued the responding node's `--raft-tls` certificate, and of the CAs that it trusts. */
  readonly raftTls?: { readonly issuers: readonly string[]; readonly trusted: readonly string[] };
  /**
   * The state of the archive. It is absent if the cluster has no archive or if the token is limited to
   * specific databases.
   */
  readonly archive?: ArchiveInfo;
  readonly members: readonly MemberInfo[];
}

export interface ArchiveInfo {
  readonly url: string;
  /** How far the archive lags behind, in milliseconds. Every change older than this has been archived. */
  readonly behindMs: number;
  /** The number of databases that are being archived or are waiting to be archived. */
  readonly waitingDatabases: number;
  /** The interval configured with `--archive-every`. */
  readonly everyMs: number;
  /**
   * The interval at which a busy database is actually archived. It is longer than `everyMs` if the request
   * rate is limited, either by `--archive-requests` or by the object store.
   */
  readonly intervalMs: number;
  /** The start time of the last successful verification. */
  readonly provenAt: Date | undefined;
  /** Why changes are not being archived. */
  readonly problem: string | undefined;
  /** The failure found by the last verification. */
  readonly flaw: string | undefined;
}

/** Changes to a node's settings. Omitted fields are unchanged. */
export interface MemberChange {
  /** A new voter starts voting once it has caught up. */
  readonly role?: "voter" | "stand_by" | "spare";
  readonly weight?: number | bigint;
  readonly failureDomain?: number | bigint;
}

export interface NewMember extends MemberChange {
  /** The HOST:PORT at which other nodes reach this node. */
  readonly raftAddress: string;
  /** The HOST:PORT at which clients reach this node. */
  readonly httpAddress: string;
}

/**
 * A database's resource limits. A value of 0 means unlimited. A value of null means that the cluster-wide
 * default applies.
 */
export interface Quota {
  readonly sizeBytes: number | null;
  /** Each statement, batch or transaction counts as one write. */
  readonly writesPerSecond: number | null;
  /** The limit on concurrent queries, as a percentage of each node's capacity. */
  readonly executorPercent: number | null;
}

/** Changes to a quota. Omitted limits are unchanged. */
export type QuotaChange = { readonly [Name in keyof Quota]?: Quota[Name] | undefined };

export interface DatabaseQuota extends Quota {
  /** The database name, or `*` for all databases that have no quota of their own. */
  readonly database: string;
}

type JsonObject = { readonly [key: string]: unknown };

const asObject = (
  value: unknown,
): JsonObject => (value !== null && typeof value === "object" ? value as JsonObject : {});
const asNumber = (value: unknown): number => (typeof value === "number" ? value : 0);
const asOptionalNumber = (
  value: unknown,
): number | undefined => (typeof value === "number" ? value : undefined);
const asString = (value: unknown): string => (typeof value === "string" ? value : "");
const asUnsigned = (
  value: unknown,
): number | bigint => (typeof value === "string" && /^[0-9]+$/.test(value) ? BigInt(value) : asNumber(value));
const asArray = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

function asOneOf<T extends string | undefined>(value: unknown, allowed: readonly T[], otherwise: T): T {
  return allowed.find((name) => name === value) ?? otherwise;
}

/** Parses a database description. Unknown fields are ignored, and missing numbers default to 0. */
export function toDatabaseInfo(value: unknown): DatabaseInfo {
  const json = asObject(value);
  return {
    name: asString(json.name),
    id: asNumber(json.id),
    pageSize: asNumber(json.page_size),
    pages: asNumber(json.pages),
    bytes: asNumber(json.bytes),
    index: asNumber(json.index),
    tip: asNumber(json.tip),
    checkpointIndex: asNumber(json.checkpoint_index),
    ...(typeof json.uploaded_index === "number" ? { uploadedIndex: json.uploaded_index } : {}),
    ...(json.undone === true ? { undone: true } : {}),
    ...(json.paused === true || json.undone === true ? { paused: true } : {}),
    ...(typeof json.history_index === "number" ? { historyIndex: json.history_index } : {}),
    ...(typeof json.history_time === "string" ? { historyTime: new Date(json.history_time) } : {}),
  };
}

export function toDatabaseInfos(value: unknown): DatabaseInfo[] {
  return asArray(asObject(value).databases).map(toDatabaseInfo);
}

function toMemberInfo(value: unknown): MemberInfo {
  const json = asObject(value);
  return {
    id: asNumber(json.id),
    ...(typeof json.name === "string" ? { name: json.name } : {}),
    role: asOneOf(json.role, ["leader", "voter", "learner", "stand_by", "spare"], "learner"),
    httpAddress: asString(json.http_address),
    raftAddress: asString(json.raft_address),
    matchIndex: asOptionalNumber(json.match_index),
    lag: asOptionalNumber(json.lag),
    lagBytes: asOptionalNumber(json.lag_bytes),
    lastContactMs: asOptionalNumber(json.last_contact_ms),
    weight: asUnsigned(json.weight),
    failureDomain: asUnsigned(json.failure_domain),
    trouble: asOneOf(json.trouble, ["other_secret", "other_log", "too_old", undefined], undefined),
  };
}

function toRejectedStatement(value: unknown): RefusedStatement {
  const json = asObject(value);
  return {
    database: asString(json.database),
    sql: asString(json.sql),
    endedExecutors: asNumber(json.ended_executors),
    ...typeof json.timeout_ms === "number" && { timeoutMs: json.timeout_ms },
    againInMs: asNumber(json.again_in_ms),
  };
}

const OWN_ROLES = ["leader", "follower", "candidate", "learner", "stand_by", "spare"] as const;

export function toClusterInfo(value: unknown): ClusterInfo {
  const json = asObject(value);
  return {
    clusterId: asString(json.cluster_id),
    nodeId: asNumber(json.node_id),
    role: asOneOf(json.role, OWN_ROLES, "follower"),
    term: asNumber(json.term),
    leaderId: asOptionalNumber(json.leader_id),
    leaderHttpAddress: asString(json.leader_http_address) || undefined,
    tip: asNumber(json.tip),
    commitIndex: asNumber(json.commit_index),
    changing: json.changing === true,
    diskFull: json.disk_full === true,
    ageMs: asOptionalNumber(json.age_ms),
    ...(typeof json.retain_ms === "number" ? { retainMs: json.retain_ms } : {}),
    ...json.retain_is_default === true && { retainIsDefault: true },
    ...typeof json.history_limit === "string" &&
      { historyLimit: json.history_limit as ClusterInfo["historyLimit"] },
    ...(json.refused_statements === undefined
      ? {}
      : { refusedStatements: asArray(json.refused_statements).map(toRejectedStatement) }),
    ...(json.mounts === undefined ? {} : { mounts: asArray(json.mounts).map(toMount) }),
    ...(json.problems === undefined ? {} : { problems: asArray(json.problems).map(toProblem) }),
    ...(typeof json.certificate_left_ms === "number" ? { certificateLeftMs: json.certificate_left_ms } : {}),
    ...(json.raft_tls === undefined ? {} : { raftTls: toRaftTls(json.raft_tls) }),
    ...(json.archive === undefined ? {} : { archive: toArchiveInfo(json.archive) }),
    members: asArray(json.members).map(toMemberInfo),
  };
}

function toRaftTls(value: unknown): NonNullable<ClusterInfo["raftTls"]> {
  const { issuers, trusted } = asObject(value);
  return { issuers: asArray(issuers).map(String), trusted: asArray(trusted).map(String) };
}

function toMount(value: unknown): MountInfo {
  const json = asObject(value);
  const toStandby = (each: unknown) => ({ name: asString(asObject(each).name), ...toMountReport(each) });
  return {
    database: asString(json.database),
    owner: asString(json.owner),
    ...toMountReport(json),
    ...json.at_quota === true && { atQuota: true },
    ...json.unprotected !== undefined && { unprotected: asArray(json.unprotected).map(asString) },
    ...json.standbys !== undefined && { standbys: asArray(json.standbys).map(toStandby) },
  };
}

function toMountReport(value: unknown): MountReport {
  const { position, set_aside: setAside } = asObject(value);
  return { ...typeof position === "number" && { position }, ...typeof setAside === "number" && { setAside } };
}

function toProblem(value: unknown): { kind: string; message: string } {
  const json = asObject(value);
  return { kind: asString(json.kind), message: asString(json.message) };
}

function toArchiveInfo(value: unknown): ArchiveInfo {
  const json = asObject(value);
  return {
    url: asString(json.url),
    behindMs: asNumber(json.behind_ms),
    waitingDatabases: asNumber(json.waiting_databases),
    everyMs: asNumber(json.every_ms),
    intervalMs: asNumber(json.interval_ms),
    provenAt: typeof json.proven_at === "string" ? new Date(json.proven_at) : undefined,
    problem: asString(json.problem) || undefined,
    flaw: asString(json.flaw) || undefined,
  };
}

export function toQuotas(value: unknown): DatabaseQuota[] {
  return asArray(asObject(value).quotas).map(asObject).map((json) => ({
    database: asString(json.database),
    sizeBytes: asOptionalNumber(json.size_bytes) ?? null,
    writesPerSecond: asOptionalNumber(json.writes_per_second) ?? null,
    executorPercent: asOptionalNumber(json.executor_percent) ?? null,
  }));
}

export function toCompatibility(value: unknown): DatabaseCompatibility[] {
  return asArray(asObject(value).settings).map(asObject).map((json) => compatibilityOf([json])[0]!);
}

/** Builds the request body. Bigints are sent as decimal strings. */
export function toMemberChangeBody({ role, weight, failureDomain }: MemberChange): object {
  const digits = (value: number | bigint): number | string =>
    typeof value === "bigint" ? String(value) : value;
  return {
    ...(role === undefined ? {} : { role }),
    ...(weight === undefined ? {} : { weight: digits(weight) }),
    ...(failureDomain === undefined ? {} : { failure_domain: digits(failureDomain) }),
  };
}
