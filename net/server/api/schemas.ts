/**
 * The request bodies of API version 1. `validate.ts` checks bodies against these schemas, and `openapi.ts`
 * documents them. Validation also applies defaults and converts parameters to SqlParameter, so handlers
 * receive the schemas' output types.
 */
import { z } from "zod";
import { FleetStepRequestBody } from "./fleet_schemas.ts";
import type { Unsigned64 } from "../../../core/base/ids.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import { ALL_DATABASES } from "../../../core/service/quota_table.ts";
import type { AsOf, ReadLevel } from "../../../core/service/sql.ts";
import type { SqlParameters } from "../../../core/sql/values.ts";
import { isSqlMode, MYSQL_TIMESTAMPS, SQL_MODE_RULE } from "../../../core/base/tables/compatibility_table.ts";
import { Value } from "./response_schemas.ts";
import { ParameterRejected, toSqlParameters } from "./parameters.ts";

/** Used only for the OpenAPI document. `toSqlParameters` validates parameters, because zod is too slow. */
export const Parameter = z.union([...Value.options, z.boolean()]);

export const Parameters = z.unknown().transform((params, context): SqlParameters => {
  try {
    return toSqlParameters(params);
  } catch (error) {
    if (!(error instanceof ParameterRejected)) throw error;
    context.issues.push({ code: "custom", path: error.path, message: error.message, input: params });
    return z.NEVER;
  }
});

const Sql = z.string().min(1).max(LIMITS.statementBytesMax)
  .refine((text) => !text.includes("\0"), "must not contain NUL; pass such text as a parameter")
  .refine((text) => text.isWellFormed(), "must be well-formed Unicode: it contains an unpaired surrogate");

const Index = z.int().min(0);
const TimeoutMs = z.int().min(1).max(LIMITS.requestMsMax).default(LIMITS.requestMsDefault);
export const StatementTimeoutMs = z.int().min(1).max(LIMITS.adminRequestMsMax).default(
  LIMITS.requestMsDefault,
)
  .describe(`More than ${LIMITS.requestMsMax} requires the admin role`);
const Rows = z.enum(["arrays", "objects"]).default("arrays");

const POINT_IN_TIME_HINT =
  'must be a log index or a timestamp with a time zone, such as "2026-11-21T10:00:00Z"';

/** A point in time in a request: a Raft log index or a timestamp. */
const PointInTime = z.union([
  Index,
  z.iso.datetime({ offset: true, error: POINT_IN_TIME_HINT }),
  z.iso.datetime({ offset: true, precision: z.TimePrecision.Minute, error: POINT_IN_TIME_HINT }),
], { error: POINT_IN_TIME_HINT });

export function toAsOf(pointInTime: number | string): AsOf {
  return typeof pointInTime === "number" ? { index: pointInTime } : { wallMs: Date.parse(pointInTime) };
}

const DatabaseName = z.string().regex(DATABASE_NAME_PATTERN, {
  error: "must be 1 to 64 letters, digits, _ . or -, not starting with . or -",
});
const Address = z.string().regex(/^(\[[0-9A-Fa-f:.]+\]|[^\s:/@[\]]{1,253}):[0-9]{1,5}$/, {
  error: "must be HOST:PORT",
});

/** A valid key has 1 to 255 printable ASCII characters. */
export const IDEMPOTENCY_KEY = /^[\x20-\x7e]{1,255}$/;

export const StatementRequest = z.strictObject({ sql: Sql, params: Parameters.default([]) });

/** A plain string is shorthand for a statement without parameters. */
export const StatementOrText = z.preprocess(
  (statement) => typeof statement === "string" ? { sql: statement } : statement,
  StatementRequest,
);

const LEVEL = {
  level: z.enum(["linearizable", "index", "stale", "as_of"]).optional(),
  index: Index.optional(),
  max_age_ms: z.int().min(0).optional(),
  as_of: PointInTime.optional(),
};
type GivenLevel = z.output<z.ZodObject<typeof LEVEL>>;

export const QueryRequestBody = StatementRequest.extend({
  ...LEVEL,
  rows: Rows,
  timeout_ms: StatementTimeoutMs,
})
  .superRefine(checkLevel);

export const StreamRequestBody = StatementRequest.extend({
  ...LEVEL,
  rows: z.literal("arrays").default("arrays"),
  timeout_ms: StatementTimeoutMs,
})
  .superRefine(checkLevel);

function checkLevel(body: GivenLevel, context: z.RefinementCtx): void {
  const level = body.level ?? impliedLevel(body.as_of);
  const reject = (field: "index" | "max_age_ms" | "as_of", message: string) =>
    context.addIssue({ code: "custom", path: [field], message });
  if (level === "index" && body.index === undefined) reject("index", 'is required with level "index"');
  if (level !== "index" && body.index !== undefined) reject("index", 'is allowed only with level "index"');
  if (level !== "stale" && body.max_age_ms !== undefined) {
    reject("max_age_ms", 'is allowed only with level "stale"');
  }
  if (level === "as_of" && body.as_of === undefined) reject("as_of", 'is required with level "as_of"');
  if (level !== "as_of" && body.as_of !== undefined) {
    reject("as_of", 'is allowed only with level "as_of" or without a level');
  }
}

/** Returns the effective read level. A request that gives a point in time but no level uses `as_of`. */
export function toLevel(
  { level, as_of: pointInTime }: Pick<GivenLevel, "level" | "as_of">,
): { readonly level: ReadLevel; readonly asOf?: AsOf } {
  return {
    level: level ?? impliedLevel(pointInTime),
    ...(pointInTime === undefined ? {} : { asOf: toAsOf(pointInTime) }),
  };
}

function impliedLevel(pointInTime: number | string | undefined): ReadLevel {
  return pointInTime === undefined ? "linearizable" : "as_of";
}

/** The options that all writes accept. */
const WRITE_OPTIONS = {
  guard: z.boolean().optional().describe(
    "If true, reject an UPDATE or DELETE that has no WHERE clause. Write WHERE true to affect every row.",
  ),
  dry_run: z.boolean().optional().describe(
    "If true, run the write and roll it back. The response also has `would_change`, the row counts per table.",
  ),
  queued: z.boolean().optional().describe(
    "If true, respond 202 as soon as the leader has queued the write. Requires an `Idempotency-Key`, " +
      "which you pass to the `outcome` route to get the result.",
  ),
  rows: Rows,
  timeout_ms: StatementTimeoutMs,
};

export const ExecuteRequestBody = StatementRequest.extend(WRITE_OPTIONS);

export const BatchRequestBody = z.strictObject({
  statements: z.array(StatementOrText).min(1).max(LIMITS.statementsPerBatchMax),
  foreign_keys: z.enum(["on", "off", "unchecked"]).default("on").describe(
    "Foreign key enforcement. off: disable actions such as cascades, but reject the batch " +
      "if it leaves foreign key violations. unchecked: like off, but allow violations. " +
      "PRAGMA foreign_keys = OFF in the batch selects off for the remaining statements.",
  ),
  must_exist: z.boolean().optional().describe(
    "If true, a missing database is an error, even if a first write would normally create it",
  ),
  ...WRITE_OPTIONS,
});

/** The input is not validated here. It is validated where the procedure runs. */
const CallInput = z.unknown().describe(
  'Any JSON value. Unless json=plain is set, {"int64":"…"} is a bigint, {"base64":"…"} is bytes, {"real":"Infinity"} is a ' +
    'number, and {"object":{…}} is the inner object if that looks like a tag. Results use the same encoding.',
);

/** `names` has the same limit as in `jobs.take`. `databases` is limited because each change is matched against it. */
export const ReadyJobsRequestBody = z.strictObject({
  names: z.array(z.string()).min(1).max(16).describe("Job names, or patterns such as mail.*"),
  databases: z.array(
    z.string().max(LIMITS.databaseNameLengthMax).regex(
      /^[\w.*-]+$/,
      "must be a database name or a pattern such as team-*",
    ),
  ).min(1).max(100).describe(
    "Database names, or patterns such as team-*. Patterns do not match the copies that rollbacks keep",
  ),
  limit: z.int().min(1).max(LIMITS.jobsTakenMax).default(LIMITS.jobsTakenMax).describe(
    "The maximum number of databases to return. Consecutive requests rotate through the databases",
  ),
  wait_ms: z.int().min(0).max(LIMITS.jobWaitMsMax).default(LIMITS.jobWaitMsMax).describe(
    "How long to wait before returning an empty list",
  ),
});

export const CreateDatabaseRequestBody = z.strictObject({
  name: DatabaseName,
  from: DatabaseName.optional().describe(
    "The template, which the token must be allowed to read. Its schema, rows and modules are copied, but not " +
      "its jobs, cached values or idempotency keys. Default: create an empty database",
  ),
  timeout_ms: TimeoutMs,
});

const SUBSCRIPTION = {
  database: DatabaseName,
  hash: z.string().max(100).optional().describe(
    "The hash of the result that the client already has. That result is not sent again",
  ),
  index: Index.optional().describe(
    "The minimum index of this subscription's results. To resume, send the index of its last result",
  ),
};

const QuerySubscription = StatementRequest.extend({ ...SUBSCRIPTION, rows: Rows });

const CallSubscription = z.strictObject({
  ...SUBSCRIPTION,
  call: z.string().max(LIMITS.statementBytesMax).regex(/^[A-Za-z_]\w*\.[A-Za-z_]\w*$/, {
    error: "must be MODULE.PROCEDURE, where names contain only letters, digits and _",
  }),
  input: z.string().default("null").describe("The procedure's input, as a string of tagged JSON"),
});

const SUBSCRIPTION_HINT = "must have database and either sql, params and rows, or call and input";

export const LiveRequestBody = z.strictObject({
  subscriptions: z.array(z.union([QuerySubscription, CallSubscription], { error: SUBSCRIPTION_HINT })).min(1)
    .max(LIMITS.subscriptionsPerStreamMax),
  index: Index.default(0).describe(
    "The minimum index of results for subscriptions without their own. To resume, send the highest index received so far",
  ),
  timeout_ms: TimeoutMs,
});

export const RestoreAsOfRequestBody = z.strictObject({
  as_of: PointInTime.describe(
    "The point in time to restore. The database will include all changes up to it",
  ),
  from: DatabaseName.optional().describe("The database to restore from. Default: the database in the path"),
  replace: z.boolean().default(false).describe(
    "If true, replace an existing database with this name. Otherwise, an existing database is an error",
  ),
  keep_as: DatabaseName.optional().describe(
    "With `replace`, keeps the existing database under this unused name, as a rollback does",
  ),
  timeout_ms: TimeoutMs,
});

export const BranchRequestBody = z.strictObject({
  name: DatabaseName.describe("The name of the new branch, which must not be in use"),
  as_of: PointInTime.optional().describe("The point in time to branch from. Default: now"),
  timeout_ms: TimeoutMs,
});

export const RollbackRequestBody = z.strictObject({
  as_of: PointInTime.optional().describe("The point in time to roll back to. Specify either this or `to`"),
  to: DatabaseName.optional().describe(
    "The database that replaces this one, by being renamed to it. Specify either this or `as_of`",
  ),
  keep_as: DatabaseName.optional().describe(
    "The name under which to keep the current state. Default: NAME-undone-DATE-TIME",
  ),
  paused: z.boolean().default(false).describe(
    "If true, the database is left paused, so that no overdue timer runs",
  ),
  timeout_ms: TimeoutMs,
});

export const ErasureRequestBody = z.strictObject({
  confirm: z.literal(true).describe("Confirms that all earlier restore points of the database will be lost"),
  timeout_ms: TimeoutMs,
});

export const ResumeRequestBody = z.strictObject({
  confirm: z.boolean().default(false).describe(
    "Required if an end user's claim can select the database's name",
  ),
  timeout_ms: TimeoutMs,
});

export const DiffAllRequestBody = z.strictObject({
  from: DatabaseName.optional().describe(
    "The database on the old side of the diff. Default: the database in the path",
  ),
  from_as_of: PointInTime.optional().describe("The point in time of the old side. Default: now"),
  as_of: PointInTime.optional().describe("The point in time of the new side. Default: now"),
  table: z.string().max(LIMITS.statementBytesMax).optional().describe(
    "Compare only this table, with its indexes and triggers",
  ),
  timeout_ms: TimeoutMs,
});

export const DiffRequestBody = DiffAllRequestBody.extend({
  limit: z.int().min(0).max(LIMITS.resultRowsMax).default(20).describe(
    "The maximum number of rows to list per table, subject to the response size limit. Counts include all rows",
  ),
});

const UNSIGNED_HINT = "must be an integer from 0 to 2^64 - 1, as decimal digits in a string above 2^53 - 1";
const UINT64_END = 1n << 64n;

/** A weight or failure domain. Msgpack can send large values as native integers. */
const Unsigned = z.union([
  z.int(UNSIGNED_HINT).min(0, UNSIGNED_HINT),
  z.bigint().refine((value) => value >= 0n && value < UINT64_END, UNSIGNED_HINT),
  z.string().regex(/^(0|[1-9][0-9]{0,19})$/, { error: UNSIGNED_HINT, abort: true })
    .refine((text) => BigInt(text) < UINT64_END, UNSIGNED_HINT),
], { error: UNSIGNED_HINT }).transform((value): Unsigned64 => {
  const large = BigInt(value);
  return large <= Number.MAX_SAFE_INTEGER ? Number(large) : large;
});

const MEMBER_CHANGE = {
  role: z.enum(["voter", "stand_by", "spare"]).optional(),
  weight: Unsigned.optional(),
  failure_domain: Unsigned.optional(),
  timeout_ms: TimeoutMs,
};

export const AddMemberRequestBody = z.strictObject({
  raft_address: Address,
  http_address: Address,
  ...MEMBER_CHANGE,
});

export const ChangeMemberRequestBody = z.strictObject(MEMBER_CHANGE);

export const TransferRequestBody = z.strictObject({ to: z.int().min(1).optional(), timeout_ms: TimeoutMs });

export const IndexRangeRequestBody = z.strictObject({ timeout_ms: TimeoutMs });

export const TakeoverRequestBody = z.strictObject({
  fingerprint: z.string().max(100).optional().describe(
    "Identifies the archive that was restored; any other archive is left alone",
  ),
  force: z.boolean().default(false).describe(
    "Instead of a fingerprint: take the archive back from a copy of the cluster or from a later owner",
  ),
  timeout_ms: TimeoutMs,
}).refine(({ fingerprint, force }) => force === (fingerprint === undefined), {
  path: ["fingerprint"],
  error: 'must be given unless "force" is true, and omitted if it is',
});

const Grant = z.strictObject({
  database: z.string().regex(/^[A-Za-z0-9_.*-]{1,64}$/, {
    error: "must be a database name, or a pattern in which * matches any characters",
  }),
  right: z.enum(["call", "read", "write", "schema"]).describe(
    "The permission to grant. call allows only procedure calls",
  ),
  modules: z.array(
    z.string().regex(/^[A-Za-z_]\w{0,63}$/, { error: "must be the name of a module" }),
  ).min(1).max(LIMITS.tokenGrantsMax).optional().describe(
    "With the call permission, the modules whose procedures the token may run",
  ),
}).refine(({ right, modules }) => modules === undefined || right === "call", {
  path: ["modules"],
  error: 'is allowed only if right is "call"',
});

export const CreateTokenRequestBody = z.strictObject({
  role: z.enum(["client", "monitor", "admin"]).default("client"),
  grants: z.array(Grant).max(LIMITS.tokenGrantsMax).default([]),
  lifetime_ms: z.int().min(1).optional(),
  note: z.string().max(LIMITS.tokenNoteLengthMax).default(""),
  timeout_ms: TimeoutMs,
}).refine(({ role, grants }) => (role === "client") === (grants.length > 0), {
  path: ["grants"],
  error: "must be non-empty for the client role and omitted for other roles",
});

const SetLimit = z.int().min(0).nullable().optional();

export const SetQuotaRequestBody = z.strictObject({
  database: z.union([z.literal(ALL_DATABASES), DatabaseName], {
    error: "must be the name of a database, or *",
  }),
  size_bytes: SetLimit,
  writes_per_second: SetLimit,
  executor_percent: z.int().min(0).max(100).nullable().optional(),
  timeout_ms: TimeoutMs,
});

/** An omitted setting is unchanged, and null removes a setting. */
export const SetCompatibilityRequestBody = z.strictObject({
  database: SetQuotaRequestBody.shape.database,
  mysql_sql_mode: z.string().refine(isSqlMode, { error: SQL_MODE_RULE }).nullable().optional(),
  mysql_timestamps: z.enum(MYSQL_TIMESTAMPS).optional(),
  mysql_unmarked_tables: z.null().optional(),
  timeout_ms: TimeoutMs,
});

export const ConvertCompatibilityRequestBody = z.strictObject({
  database: SetQuotaRequestBody.shape.database,
  dry_run: z.boolean().optional(),
  timeout_ms: TimeoutMs,
});

/** Path and query values are validated by the same rules as bodies. */
export const DatabasePath = z.strictObject({ database: DatabaseName });
export const TimeoutQuery = z.strictObject({ timeout_ms: TimeoutMs });
export const DropQuery = TimeoutQuery.extend({
  epoch: z.int().min(0).optional().describe(
    "In a fleet, drops the database only if its description still has this epoch",
  ),
});
export const CheckpointQuery = TimeoutQuery.extend({
  mode: z.enum(["passive", "full"]).default("passive").describe(
    "full waits for older queries and discards retained history",
  ),
});
const LevelQuery = z.strictObject({
  level: z.enum(["linearizable", "stale"]).default("linearizable"),
});
const PartOfName = z.string().max(LIMITS.databaseNameLengthMax);
export const ListQuery = LevelQuery.extend({
  prefix: PartOfName.optional(),
  /** The last name on the previous page. */
  after: PartOfName.optional(),
  limit: z.int().min(1).optional(),
});
export const FleetQuery = LevelQuery.extend({});
export const MovedQuery = ListQuery.omit({ level: true });
/** The limit applies to the databases that are examined, each of which may need a read. */
export const MountsQuery = MovedQuery.extend({ limit: z.int().min(1).max(1_000).default(1_000) });
/** The query parameters that stay strings even if they consist only of digits. */
export const STRING_QUERY_PARAMETERS: ReadonlySet<string> = new Set(["prefix", "after", "consumer"]);
export const BackupFailureQuery = z.strictObject({ id: z.string().regex(/^[1-9]\d{0,15}-\d{1,16}$/) });
export const BackupQuery = TimeoutQuery.extend({ ...LevelQuery.shape, as_of: PointInTime.optional() });

/** A call's options go in the query string, because the whole body is the procedure's input. */
export const CallQuery = z.strictObject({
  timeout_ms: StatementTimeoutMs,
  ...LEVEL,
  wait_ms: z.int().min(0).max(LIMITS.jobWaitMsMax).optional().describe(
    "How long jobs.take and jobs.next wait for a job",
  ),
  /** Runs the call on the leader and rolls it back, like `dry_run` on `execute`. */
  dry_run: z.enum(["true", "false"]).optional(),
  json: z.enum(["tagged", "plain"]).optional().describe(
    "Encoding of the input and the result. tagged (the default): an object whose only key is int64, base64, real or object is a " +
      "tag. plain: every object is data, and integers keep all their digits.",
  ),
}).superRefine(checkLevel);

export const RestoreQuery = TimeoutQuery.extend({
  if_unchanged_since: Index.optional(),
  keep_as: DatabaseName.optional().describe(
    "Keeps the existing database under this unused name, as a rollback does",
  ),
  dry_run: z.enum(["true", "false"]).optional().describe(
    "Only checks that the file is valid and fits the quota. Nothing changes, and the response's index is 0",
  ),
  undone: z.enum(["true", "false"]).optional().describe(
    "Marks the database as a copy that a rollback kept, like the undone flag in the list of databases. " +
      "Such a copy is paused",
  ),
  paused: z.enum(["true", "false"]).optional().describe(
    "Whether the database is paused. By default, a replaced database keeps its state, and a new one is paused if " +
      "the file has timers or pending jobs",
  ),
});

export const HistoryQuery = z.strictObject({
  until: z.iso.datetime({
    offset: true,
    error: 'must be a timestamp with a time zone, such as "2026-11-21T10:00:00Z"',
  })
    .optional(),
  entries: z.int().min(1).max(LIMITS.historyEntriesMax).optional().describe(
    "Lists up to this many of the newest log entries that can be undone, without grouping them.",
  ),
  last_index: z.int().min(1).optional().describe("With entries, omits the entries after this log index."),
});

export const AcknowledgeQuery = TimeoutQuery.extend({
  position: Index.optional().describe(
    "The last index that the consumer has processed. If omitted, a new consumer starts at the current index.",
  ),
});

export const ChangesQuery = TimeoutQuery.extend({
  after: z.string().optional().describe(
    "A log index, or a position from an earlier response. 0 returns every row as an insert. Default: the current index.",
  ),
  history: z.string().optional().describe(
    "The history ID that came with the position in after. If it is from another cluster, the response is a reset.",
  ),
  until: z.int().min(1).optional().describe("The log index of the newer state. Default: the current index."),
  table: z.string().optional().describe("Selects a table, and may be repeated. Default: all tables."),
  limit: z.int().min(1).max(LIMITS.changesMax).default(LIMITS.changesDefault),
  wait_ms: z.int().min(0).max(LIMITS.changeWaitMsMax).default(0).describe(
    "How long to wait for a write if there was none after the position. " +
      "The response is empty if the write changed no selected row.",
  ),
  consumer: z.string().optional().describe(
    "Reads as a named consumer, which needs write permission. after then defaults to the consumer's position, and " +
      "acknowledges everything before it.",
  ),
  detail: z.enum(["summary", "stored"]).optional().describe(
    "summary returns the fields tables and omitted instead of rows. stored adds the hidden rowid of each deleted " +
      "row, and returns text that is not valid UTF-8 as an object whose field text has the bytes. A row with a " +
      "new rowid is then deleted and inserted, and table can name a full-text index's _content and _docsize tables.",
  ),
});

export const StatisticsQuery = z.strictObject({
  period: z.enum(["all", "recent"]).default("all").describe(
    "The period that statements and databases cover: since each node started, or the last 5 to 10 minutes",
  ),
});

/** The query schemas, keyed by the names used in the route table. */
export const QUERY_SCHEMAS = {
  TimeoutQuery,
  DropQuery,
  RestoreQuery,
  CheckpointQuery,
  ListQuery,
  FleetQuery,
  MovedQuery,
  MountsQuery,
  BackupQuery,
  BackupFailureQuery,
  CallQuery,
  HistoryQuery,
  AcknowledgeQuery,
  ChangesQuery,
  StatisticsQuery,
} as const;

export const REQUEST_SCHEMAS = {
  Parameter,
  Parameters,
  Statement: StatementRequest,
  QueryRequest: QueryRequestBody,
  StreamRequest: StreamRequestBody,
  ExecuteRequest: ExecuteRequestBody,
  BatchRequest: BatchRequestBody,
  CallInput,
  ReadyJobsRequest: ReadyJobsRequestBody,
  LiveRequest: LiveRequestBody,
  CreateDatabaseRequest: CreateDatabaseRequestBody,
  RestoreAsOfRequest: RestoreAsOfRequestBody,
  BranchRequest: BranchRequestBody,
  DiffRequest: DiffRequestBody,
  DiffAllRequest: DiffAllRequestBody,
  RollbackRequest: RollbackRequestBody,
  ResumeRequest: ResumeRequestBody,
  ErasureRequest: ErasureRequestBody,
  AddMemberRequest: AddMemberRequestBody,
  ChangeMemberRequest: ChangeMemberRequestBody,
  TransferRequest: TransferRequestBody,
  IndexRangeRequest: IndexRangeRequestBody,
  FleetStepRequest: FleetStepRequestBody,
  TakeoverRequest: TakeoverRequestBody,
  CreateTokenRequest: CreateTokenRequestBody,
  SetQuotaRequest: SetQuotaRequestBody,
  SetCompatibilityRequest: SetCompatibilityRequestBody,
  ConvertCompatibilityRequest: ConvertCompatibilityRequestBody,
} as const;
