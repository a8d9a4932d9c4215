/** Answers about databases and the cluster. */

export interface DatabaseInfo {
  readonly name: string;
  readonly id: number;
  readonly pageSize: number;
  readonly pages: number;
  readonly bytes: number;
  /** Log index of the newest change that can be read. */
  readonly index: number;
  /** Last index appended for it, committed or not. */
  readonly tip: number;
  /** Everything up to here is in the `.db` file of the answering node. */
  readonly checkpointIndex: number;
  /** Log index at which it came as a whole, by an upload or a restore. Missing when it began empty. */
  readonly uploadedIndex?: number | undefined;
  /** True if a rollback kept this database: its timers are paused, and patterns skip it. */
  readonly undone?: true | undefined;
  /** The oldest moment that the answering node can show with `asOf` now, where it says so. */
  readonly historyIndex?: number | undefined;
  readonly historyTime?: Date | undefined;
}

export interface MemberInfo {
  readonly id: number;
  /** A learner is on its way to a vote; stand-bys and spares stay what they are. */
  readonly role: "leader" | "voter" | "learner" | "stand_by" | "spare";
  readonly httpAddress: string;
  readonly raftAddress: string;
  /** Last index known to be durable there; undefined when the answering node does not know. */
  readonly matchIndex: number | undefined;
  /** Entries behind the tip of the leader. */
  readonly lag: number | undefined;
  readonly lastContactMs: number | undefined;
  /** The lower, the sooner it leads. A bigint above 2^53 - 1. */
  readonly weight: number | bigint;
  readonly failureDomain: number | bigint;
  /** Why it takes no part, where that is known: its secret or certificate is refused, or a majority contradicts its log. */
  readonly trouble: "other_secret" | "other_log" | "too_old" | undefined;
}

/** A statement that no member runs for now, because it has ended processes that run SQL. */
export interface RefusedStatement {
  readonly database: string;
  /** Its beginning, with `?` for each value. */
  readonly sql: string;
  readonly endedExecutors: number;
  /** Time until it may be tried again. */
  readonly againInMs: number;
}

export interface ClusterInfo {
  readonly clusterId: string;
  /** The node that answered. */
  readonly nodeId: number;
  readonly role: "leader" | "follower" | "candidate" | "learner" | "stand_by" | "spare";
  readonly term: number;
  readonly leaderId: number | undefined;
  readonly leaderHttpAddress: string | undefined;
  readonly tip: number;
  readonly commitIndex: number;
  /** A change of members is under way. */
  readonly changing: boolean;
  /** The answering node refuses writes, because its disk has no room. */
  readonly diskFull: boolean;
  /** How old the data of the answering node may be; undefined when it does not know. */
  readonly ageMs: number | undefined;
  /** So long the answering node keeps the past; 0: only what it happens to have. */
  readonly retainMs?: number | undefined;
  /** Of the databases that the client may read. Missing where the node is older. */
  readonly refusedStatements?: readonly RefusedStatement[];
  /** Missing where the nodes have none, and for tokens of single databases. */
  readonly archive?: ArchiveInfo;
  readonly members: readonly MemberInfo[];
}

export interface ArchiveInfo {
  readonly url: string;
  /** The archive has every change that is older. */
  readonly behindMs: number;
  /** Databases that are being written, or wait for that. */
  readonly waitingDatabases: number;
  /** As in `--archive-every`. */
  readonly everyMs: number;
  /** How often a busy database is written: longer where `--archive-requests`, or the store, allows no more. */
  readonly intervalMs: number;
  /** When the last check began that restored all it was to restore. */
  readonly provenAt: Date | undefined;
  /** Why changes are not archived. */
  readonly problem: string | undefined;
  /** What the last check found wrong. */
  readonly flaw: string | undefined;
}

/** What is left out stays as it is. */
export interface MemberChange {
  /** A voter gets its vote when it has caught up. */
  readonly role?: "voter" | "stand_by" | "spare";
  readonly weight?: number | bigint;
  readonly failureDomain?: number | bigint;
}

export interface NewMember extends MemberChange {
  /** HOST:PORT peers reach it at. */
  readonly raftAddress: string;
  /** HOST:PORT clients reach it at. */
  readonly httpAddress: string;
}

/** What a database may take. 0: no limit. Null: what is set for all databases. */
export interface Quota {
  readonly sizeBytes: number | null;
  /** A statement, a batch and a transaction count as one write each. */
  readonly writesPerSecond: number | null;
  /** Queries at once, as a share of those that each node runs. */
  readonly executorPercent: number | null;
}

/** Limits that are left out stay as they are. */
export type QuotaChange = { readonly [Name in keyof Quota]?: Quota[Name] | undefined };

export interface DatabaseQuota extends Quota {
  /** `*`: all that have no quota of their own. */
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

/** Reads a description from JSON. Fields a newer node adds are ignored, missing ones are 0. */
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
    role: asOneOf(json.role, ["leader", "voter", "learner", "stand_by", "spare"], "learner"),
    httpAddress: asString(json.http_address),
    raftAddress: asString(json.raft_address),
    matchIndex: asOptionalNumber(json.match_index),
    lag: asOptionalNumber(json.lag),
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
    ...(json.refused_statements === undefined
      ? {}
      : { refusedStatements: asArray(json.refused_statements).map(toRejectedStatement) }),
    ...(json.archive === undefined ? {} : { archive: toArchiveInfo(json.archive) }),
    members: asArray(json.members).map(toMemberInfo),
  };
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

/** The fields of a request; large numbers go as their digits. */
export function toMemberChangeBody({ role, weight, failureDomain }: MemberChange): object {
  const digits = (value: number | bigint): number | string =>
    typeof value === "bigint" ? String(value) : value;
  return {
    ...(role === undefined ? {} : { role }),
    ...(weight === undefined ? {} : { weight: digits(weight) }),
    ...(failureDomain === undefined ? {} : { failure_domain: digits(failureDomain) }),
  };
}
