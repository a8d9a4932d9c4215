/**
 * Every answer body of API version 1: the type that a handler has to fill (`ResponseBody`), the OpenAPI document, and tests that hold
 * real answers to it. Answers are not checked at run time: rows come encoded from the executors.
 */
import { z } from "zod";
import { ERROR_CODES, type ErrorCode, type ErrorDetails } from "../../../core/base/errors.ts";

export const Value = z.union([
  z.null(),
  z.number(),
  z.string(),
  z.strictObject({ int64: z.string() }),
  z.strictObject({ base64: z.string() }),
  z.strictObject({ real: z.union([z.number(), z.enum(["Infinity", "-Infinity", "-0.0"])]) }),
]);

const Index = z.int().min(0);
const Count = z.int().min(0);
const Row = z.union([z.array(Value), z.record(z.string(), Value)]);
const Columns = z.array(z.string());
const Types = z.array(z.string().nullable());

export const QueryAnswer = z.strictObject({
  columns: Columns,
  /** Declared type of each column, null for expressions. */
  types: Types,
  rows: z.array(Row),
  /** The log index the rows were read at; at level `as_of` the moment shown. */
  index: Index,
  level: z.enum(["linearizable", "index", "stale", "as_of"]),
  /** Nothing is missing that was committed so long before the query ran. Left out while the node cannot tell. */
  age_ms: z.number().optional(),
  time_ms: z.number(),
});

/** What one statement did. Columns, types and rows are there when it returned rows (RETURNING). */
export const StatementResult = z.strictObject({
  changes: Count,
  last_insert_rowid: Value,
  columns: Columns.optional(),
  types: Types.optional(),
  rows: z.array(Row).optional(),
});

const TableChanges = z.strictObject({
  /** `sqlite_schema` has tables, indexes, views and triggers. */
  table: z.string(),
  added: Count,
  changed: Count,
  removed: Count,
});

const WRITE_FACTS = {
  index: Index,
  time_ms: z.number(),
  /** The idempotency key was known: this is the first answer, nothing was written now. */
  replayed: z.literal(true).optional(),
  /** Nothing was written: the request asked what would be. */
  dry_run: z.literal(true).optional(),
  /** Rows that a dry run has changed, with those of triggers and foreign keys. Left out where the engine cannot count them. */
  would_change: z.array(TableChanges).optional(),
};

export const ExecuteAnswer = StatementResult.extend(WRITE_FACTS);
/** What a procedure has returned. A call that only read has the facts of a query, any other those of a write. */
export const CallAnswer = z.strictObject({
  result: z.unknown(),
  printed: z.string().describe("The lines that the procedure has printed").optional(),
  index: Index,
  level: QueryAnswer.shape.level.optional(),
  age_ms: z.number().optional(),
  time_ms: z.number(),
  replayed: WRITE_FACTS.replayed,
});

export const BatchAnswer = z.strictObject({ results: z.array(StatementResult), ...WRITE_FACTS });

export const Database = z.strictObject({
  name: z.string(),
  id: Index,
  page_size: Count,
  pages: Count,
  bytes: Count,
  /** Log index of the newest published change. */
  index: Index,
  /** Last index appended for it, committed or not. */
  tip: Index,
  /** Everything up to here is in the `.db` file. */
  checkpoint_index: Index,
  /** Log index at which it came as a whole, by an upload or a restore; left out when it began empty. */
  uploaded_index: Index.optional(),
  /** True if a rollback kept this database; omitted otherwise. */
  undone: z.boolean().optional(),
  /** The oldest log index that the answering node can show `as_of` now. */
  history_index: Index.optional(),
  /** The oldest time, ISO 8601; left out when nothing has happened since the node's start. */
  history_time: z.string().optional(),
});
export const DatabaseList = z.strictObject({ databases: z.array(Database) });
export const CreateDatabaseAnswer = z.strictObject({ name: z.string(), index: Index });
export const DropDatabaseAnswer = z.strictObject({ index: Index });
/** A download that needs no token, from any node until it expires (ISO 8601). */
export const Link = z.strictObject({ path: z.string(), expires: z.string() });
export const CheckpointAnswer = z.strictObject({
  /** Everything up to here is in the `.db` file of the node that answered. */
  checkpoint_index: Index,
  /** Nothing that was published when the call came is left out. */
  complete: z.boolean(),
});
export const Activity = z.strictObject({
  /** Statements and transactions that run or wait: longest first, 200 of each member at most. */
  activity: z.array(z.strictObject({
    /** For `DELETE /v1/databases/{database}/activity/{id}`. */
    id: z.string(),
    kind: z.enum(["query", "write", "transaction"]),
    /** `idle`: a transaction that has the writer and waits for its client. */
    state: z.enum(["running", "idle", "waits_for_executor", "waits_for_writer", "waits_for_majority"]),
    /** The id of what has the writer that it waits for. */
    waits_for: z.string().nullable(),
    /** Id of the client's token; null for the first admin, and where nobody needs one. */
    token_id: z.string().nullable(),
    /** Time since it came. */
    ms: z.number(),
    /** Time in its state. */
    state_ms: z.number(),
    /** Its beginning, with `?` for each value; of an idle transaction, the last statement. */
    sql: z.string(),
  })),
  /** Members that did not answer in time. */
  silent_members: z.array(z.int()),
});
export const CancelAnswer = z.strictObject({
  /** - `stopping`: it ends within milliseconds, unless it is done before. - `logged`: too late, it goes on. */
  outcome: z.enum(["cancelled", "stopping", "logged"]),
});
export const RestoreAnswer = z.strictObject({ index: Index, pages: Count, page_size: Count });
export const History = z.strictObject({
  /** The oldest first. Each stands for what came shortly before it, too: the longer ago, the longer that time. */
  changes: z.array(z.strictObject({
    /** ISO 8601. */
    time: z.string(),
    /** Null for changes that this cluster's log never had. */
    index: Index.nullable(),
    /** What was written: whole pages in the log, packed ones in the archive. */
    bytes: Count,
    source: z.enum(["log", "archive"]),
  })),
});
export const RestoreAsOfAnswer = RestoreAnswer.extend({
  /** The last change that the database has. */
  shows: z.strictObject({
    /** ISO 8601; null where the node that answers does not know it. */
    time: z.string().nullable(),
    /** Null where it was archived by another program. */
    index: Index.nullable(),
    source: z.enum(["log", "archive"]),
  }),
  /** Files of the archive that were damaged or gone: with them, later changes might be there. */
  damaged_files: z.array(z.string()),
});
export const RollbackAnswer = z.strictObject({
  index: Index,
  /** The name that the database has now which had the name until this index. */
  kept_as: z.string(),
  /** Null after a rollback `to` another database. */
  shows: RestoreAsOfAnswer.shape.shows.nullable(),
  damaged_files: RestoreAsOfAnswer.shape.damaged_files,
});

const DiffSide = RestoreAsOfAnswer.shape.shows.extend({ damaged_files: z.array(z.string()) });
/** A REAL without a fraction is always tagged. Of a long text or blob, only the beginning is there. */
const DiffRow = z.array(z.union([Value, z.strictObject({ begins: Value, bytes: Count })])).nullable();
export const Diff = z.strictObject({
  /** The last change that each side has. */
  from: DiffSide,
  to: DiffSide,
  schema: z.array(z.strictObject({
    type: z.enum(["table", "index", "view", "trigger", "pragma"]),
    name: z.string(),
    before: z.string().nullable(),
    after: z.string().nullable(),
  })),
  /** Those with rows that differ. `key` and `differs` are positions in `columns`. */
  tables: z.array(TableChanges.extend({
    columns: Columns,
    key: z.array(Count),
    rows: z.array(z.strictObject({
      change: z.enum(["added", "changed", "removed"]),
      before: DiffRow,
      after: DiffRow,
      differs: z.array(Count),
    })),
  })),
});

/** A number of 64 bits: decimal digits where it is above 2^53 - 1. */
const Unsigned = z.union([Count, z.string()]);

export const Member = z.strictObject({
  id: z.int(),
  raft_address: z.string(),
  /** `HOST:PORT`, like all addresses here. With the scheme of the URL that was asked it is a URL. */
  http_address: z.string(),
  /** A learner is on its way to a vote; stand-bys and spares stay what they are. */
  role: z.enum(["leader", "voter", "learner", "stand_by", "spare"]),
  /** Last index known to be durable there; null when the answering node has not heard it, and for spares. */
  match_index: Index.nullable(),
  /** Entries behind the leader's tip. */
  lag: Count.nullable(),
  last_contact_ms: z.number().nullable(),
  weight: Unsigned,
  failure_domain: Unsigned,
  /** Why it takes no part, where that is known: its secret or certificate is refused, or a majority contradicts its log. */
  trouble: z.enum(["other_secret", "other_log", "too_old"]).nullable(),
});
export const Cluster = z.strictObject({
  cluster_id: z.string(),
  node_id: z.int(),
  role: z.enum(["leader", "follower", "candidate", "learner", "stand_by", "spare"]),
  term: z.int(),
  leader_id: z.int().nullable(),
  leader_http_address: z.string().nullable(),
  tip: Index,
  commit_index: Index,
  /** A change of members is under way. */
  changing: z.boolean(),
  /** The answering node refuses writes, because its disk has no room. */
  disk_full: z.boolean(),
  /** How old the data of the answering node may be; null when it has not caught up since its start, and on spares. */
  age_ms: z.number().nullable(),
  /** So long the answering node keeps the past, as far as its log has room; 0: only what it happens to have. */
  retain_ms: z.number().optional(),
  /** Statements that no member runs for now, because each has ended executors: their beginning, with `?` for each value. */
  refused_statements: z.array(z.strictObject({
    database: z.string(),
    sql: z.string(),
    ended_executors: Count,
    /** Time until it may be tried again. */
    again_in_ms: z.number(),
  })).optional(),
  /** Missing where the nodes have none, and for tokens of single databases. */
  archive: z.strictObject({
    url: z.string(),
    /** The archive has every change that is older. */
    behind_ms: z.number(),
    /** Databases that are being written, or wait for that. */
    waiting_databases: Count,
    /** As in `--archive-every`. */
    every_ms: z.number(),
    /** How often a busy database is written: longer where `--archive-requests`, or the store, allows no more. */
    interval_ms: z.number(),
    /** When the last check began that restored all it was to restore. */
    proven_at: z.string().nullable(),
    /** Why changes are not archived. */
    problem: z.string().nullable(),
    /** What the last check found wrong. */
    flaw: z.string().nullable(),
  }).optional(),
  members: z.array(Member),
});

/** One number for each step, the oldest first. Null: nothing came, or the member was not awake. */
const Series = z.array(z.number().nullable());
const Calls = z.strictObject({
  /** Calls a second that succeeded. */
  rates: Series,
  median_ms: Series,
  /** 1 call of 100 took longer. */
  p99_ms: Series,
});

export const Traffic = z.strictObject({
  step_ms: z.number(),
  /** Empty for tokens with the role `client`. */
  members: z.array(z.strictObject({
    id: z.int(),
    /** End of the newest step, ISO 8601, by the clock of the node that answers. */
    until: z.string(),
    /** Queries, those of transactions included. */
    reads: Calls,
    /** A statement, a batch and the commit of a transaction count as one each. */
    writes: Calls,
    /** Size of its log and all databases. */
    data_bytes: Count,
    /** Room on its disk; null when the system does not tell. */
    free_bytes: Count.nullable(),
    /** Memory of its main process, without the processes that run SQL. */
    memory_bytes: Count.nullable(),
    /** How old its data may be; null when it has not caught up since its start, and on spares. */
    age_ms: z.number().nullable(),
  })),
  /** Calls a second over the last minute, on all members together. The busiest 1,000; unused ones are missing. */
  databases: z.array(z.strictObject({ name: z.string(), reads: z.number(), writes: z.number() })),
  /** Members that did not answer in time, or have an older version. */
  silent_members: z.array(z.int()),
});
export const MemberId = z.strictObject({ id: z.int() });
export const TransferAnswer = z.strictObject({ leader_id: z.int() });
/** The cluster's own archive, if it has one, and whether that is the restored one. */
export const TakeoverAnswer = z.strictObject({ archive: z.string().nullable(), continued: z.boolean() });
/** The only answer that shows the token itself. */
export const CreateTokenAnswer = z.strictObject({ id: z.string(), token: z.string() });
const TokenRole = z.enum(["client", "monitor", "admin"]);
const Grants = z.array(
  z.strictObject({
    database: z.string(),
    right: z.enum(["call", "read", "write", "schema"]),
    modules: z.array(z.string()).readonly().optional(),
  }),
);
export const Me = z.strictObject({
  /** False: whoever reaches the node may do everything. */
  needs_token: z.boolean(),
  /** Null for the first admin, and for signed tokens, which no node keeps. */
  token_id: z.string().nullable(),
  role: TokenRole,
  grants: Grants,
  /** ISO 8601. Null: it stays valid. */
  expires: z.string().nullable(),
});
export const Token = z.strictObject({
  id: z.string(),
  role: TokenRole,
  grants: Grants,
  note: z.string(),
  created: z.string(),
  /** Null: it stays valid. */
  expires: z.string().nullable(),
});
export const TokenList = z.strictObject({ tokens: z.array(Token) });
export const TokenId = z.strictObject({ id: z.string() });

/** 0: none. Null: what is set for all databases. */
const Limit = Count.nullable();
export const Quota = z.strictObject({
  database: z.string(),
  size_bytes: Limit,
  writes_per_second: Limit,
  executor_percent: Limit,
});
export const QuotaList = z.strictObject({ quotas: z.array(Quota) });
export const SetQuotaAnswer = z.strictObject({ index: Index });

export const Pointer = z.strictObject({ name: z.string(), version: z.string(), openapi: z.string() });

const CODES = Object.keys(ERROR_CODES) as [ErrorCode, ...ErrorCode[]];

/** What an error has only where it applies. */
const DETAILS = {
  field: z.string().optional(),
  limit: z.strictObject({ name: z.string(), value: z.number() }).optional(),
  sqlite_code: z.int().optional(),
  constraint: z.strictObject({
    kind: z.enum(["unique", "not_null", "check", "foreign_key", "datatype"]),
    columns: z.array(z.string()),
    name: z.string().optional(),
  }).optional(),
  thrown: z.strictObject({
    name: z.string().optional(),
    code: z.union([z.string(), z.number()]).optional(),
    stack: z.string().optional(),
  }).optional(),
  printed: z.string().describe("What the procedure had printed before").optional(),
  module_code: z.string().describe("Hash of the code that a procedure lacks: deploy its module again")
    .optional(),
  sql_offset: z.int().describe("In bytes of the statement's UTF-8").optional(),
  offset: z.int().describe("The place in the statement, in UTF-16 code units, as JavaScript and Java count")
    .optional(),
  statement_index: z.int().optional(),
  migration: z.int().describe("Which migration failed, from 1").optional(),
  unrecognized: z.enum(["route", "field", "query_parameter"]).describe(
    "The part of the request that this version does not recognize; a newer node may accept it",
  ).optional(),
  created_index: z.int().describe(
    "Log index at which the database was created, if a diff asked for an earlier time",
  )
    .optional(),
  leader: z.string().optional(),
} satisfies Record<keyof ErrorDetails, z.ZodType>;

export const ErrorResponse = z.strictObject({
  error: z.strictObject({
    code: z.enum(CODES),
    message: z.string(),
    retry: z.enum(["safe", "with_key", "never"]),
    may_have_committed: z.boolean(),
    ...DETAILS,
  }),
});

/** To a write that is in the queue of the leader. */
export const QueuedAnswer = z.strictObject({
  queued: z.literal(true),
  idempotency_key: z.string(),
  time_ms: z.number(),
});

/** What became of a write. `committed` comes with the fields of its first answer, `failed` with its error. */
export const OutcomeAnswer = StatementResult.partial().extend({
  results: z.array(StatementResult).optional(),
  outcome: z.enum(["committed", "failed", "waiting", "not_done"]),
  error: ErrorResponse.shape.error.optional(),
  /** Log index at which the first answer was found: it may be later than that of the write. */
  index: Index.optional(),
  time_ms: z.number(),
});

export const RESPONSE_SCHEMAS = {
  Value,
  StatementResult,
  QueryAnswer,
  ExecuteAnswer,
  BatchAnswer,
  CallAnswer,
  Database,
  DatabaseList,
  CreateDatabaseAnswer,
  DropDatabaseAnswer,
  Link,
  CheckpointAnswer,
  Activity,
  CancelAnswer,
  History,
  Diff,
  RestoreAnswer,
  RestoreAsOfAnswer,
  RollbackAnswer,
  Member,
  Cluster,
  Traffic,
  MemberId,
  TransferAnswer,
  TakeoverAnswer,
  CreateTokenAnswer,
  Me,
  Token,
  TokenList,
  TokenId,
  Quota,
  QuotaList,
  SetQuotaAnswer,
  Pointer,
  Error: ErrorResponse,
  QueuedAnswer,
  OutcomeAnswer,
} as const;

/** What a handler has to fill, by the name of its schema. */
export type ResponseBody<Name extends keyof typeof RESPONSE_SCHEMAS> = z.output<
  (typeof RESPONSE_SCHEMAS)[Name]
>;
