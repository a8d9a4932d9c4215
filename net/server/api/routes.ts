/** The routes of API version 1. This table drives both the router and the OpenAPI document. */
import type { ErrorCode } from "../../../core/base/errors.ts";
import { BODY, CHANGE, LEADER, PAST, READ, STATEMENT, WRITE } from "./route_errors.ts";
import type { RESPONSE_SCHEMAS } from "./response_schemas.ts";
import type { QUERY_SCHEMAS, REQUEST_SCHEMAS } from "./schemas.ts";

export type RouteId =
  | "root"
  | "live"
  | "ready"
  | "metrics"
  | "openapi"
  | "list_databases"
  | "create_database"
  | "describe_database"
  | "drop_database"
  | "restore"
  | "restore_as_of"
  | "branch"
  | "rollback"
  | "history"
  | "diff"
  | "diff_all"
  | "backup"
  | "link_backup"
  | "open_link"
  | "checkpoint"
  | "activity"
  | "cancel"
  | "query"
  | "execute"
  | "batch"
  | "outcome"
  | "call"
  | "cluster"
  | "traffic"
  | "add_member"
  | "change_member"
  | "remove_member"
  | "transfer"
  | "take_over_archive"
  | "me"
  | "create_token"
  | "list_tokens"
  | "revoke_token"
  | "list_quotas"
  | "set_quota";

type SchemaName<Table> = Extract<keyof Table, string>;

/**
 * The minimum access that a route requires: `nothing`, a single-use `link`, any `token`, the `monitor` or
 * `admin` role, or a permission on the database. `net/server/service/granted_node.ts` enforces it, and a test
 * checks every route against this table.
 */
export type Need = "nothing" | "link" | "token" | "monitor" | "call" | "read" | "write" | "schema" | "admin";

export interface Route {
  readonly id: RouteId;
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** The path template, with variable segments such as `{database}` or `{member}`. */
  readonly path: string;
  readonly summary: string;
  readonly needs: Need;
  /**
   * The request body: `body` is JSON or msgpack, and `file` is a byte stream. If omitted, the route takes no
   * body.
   */
  readonly takes?: "body" | "file";
  readonly request?: SchemaName<typeof REQUEST_SCHEMAS>;
  /** The schema of the query string, for routes that take their options there. */
  readonly query?: SchemaName<typeof QUERY_SCHEMAS>;
  /** Whether the route accepts `Idempotency-Key`. With `asks`, the key identifies an earlier write to look up. */
  readonly idempotencyKey?: true | "asks";
  /** Whether the route may respond 202 with a `QueuedAnswer`. */
  readonly mayQueue?: true;
  readonly status: 200 | 201;
  /** The name of the response schema, or the media type if the response is neither JSON nor msgpack. */
  readonly answer: SchemaName<typeof RESPONSE_SCHEMAS> | `${string}/${string}` | "object";
  /** The error codes in addition to `COMMON_ERRORS`. */
  readonly errors: readonly ErrorCode[];
}

/** The fields that both diff routes share. */
const DIFF = {
  method: "POST",
  needs: "read",
  takes: "body",
  status: 200,
  errors: [...BODY, ...new Set([...LEADER, ...STATEMENT, ...PAST])],
} as const;

const DATABASE = "/v1/databases/{database}";

export const ROUTES: readonly Route[] = [
  {
    id: "root",
    method: "GET",
    path: "/",
    needs: "token",
    summary: "Where to find the API",
    status: 200,
    answer: "Pointer",
    errors: [],
  },
  {
    id: "live",
    method: "GET",
    path: "/livez",
    needs: "nothing",
    summary: "200 while the process serves",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "ready",
    method: "GET",
    path: "/readyz",
    needs: "nothing",
    summary: "200 when the node can serve requests, else 503",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "metrics",
    method: "GET",
    path: "/metrics",
    needs: "monitor",
    summary: "Counters and gauges in Prometheus text format",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "openapi",
    method: "GET",
    path: "/v1/openapi.json",
    needs: "token",
    summary: "This document",
    status: 200,
    answer: "object",
    errors: [],
  },
  {
    id: "list_databases",
    method: "GET",
    path: "/v1/databases",
    needs: "token",
    summary:
      "List databases by name: all, or with `limit` a page, which the next one follows `after`. At level `stale` those that the node that is asked knows, which needs no leader",
    query: "ListQuery",
    status: 200,
    answer: "DatabaseList",
    errors: LEADER,
  },
  {
    id: "create_database",
    method: "POST",
    path: "/v1/databases",
    needs: "schema",
    summary: "Create a database",
    takes: "body",
    request: "CreateDatabaseRequest",
    idempotencyKey: true,
    status: 201,
    answer: "CreateDatabaseAnswer",
    errors: [...BODY, ...CHANGE, "database_exists", "idempotency_mismatch"],
  },
  {
    id: "describe_database",
    method: "GET",
    path: DATABASE,
    needs: "call",
    summary: "Describe a database",
    status: 200,
    answer: "Database",
    errors: [...LEADER, "database_not_found"],
  },
  {
    id: "drop_database",
    method: "DELETE",
    path: DATABASE,
    needs: "schema",
    summary: "Drop a database",
    query: "TimeoutQuery",
    idempotencyKey: true,
    status: 200,
    answer: "DropDatabaseAnswer",
    errors: [...CHANGE, "database_not_found", "idempotency_mismatch"],
  },
  {
    id: "restore",
    method: "PUT",
    path: DATABASE,
    needs: "schema",
    summary:
      "Replace or create a database from an SQLite file; with `if_unchanged_since`, a log index, only if nobody has changed the database after it (0: only if there is none)",
    takes: "file",
    query: "RestoreQuery",
    idempotencyKey: true,
    status: 200,
    answer: "RestoreAnswer",
    errors: [
      ...BODY,
      ...CHANGE,
      "database_exists",
      "statement_refused",
      "database_full",
      "database_file_invalid",
      "transaction_too_large",
      "idempotency_mismatch",
    ],
  },
  {
    id: "restore_as_of",
    method: "POST",
    path: `${DATABASE}/restore`,
    needs: "schema",
    summary:
      "Make a database, in one step, of what it or another one was at a moment of the past: from the log, else from the archive. To read the other one is needed, too",
    takes: "body",
    request: "RestoreAsOfRequest",
    idempotencyKey: true,
    status: 200,
    answer: "RestoreAsOfAnswer",
    errors: [
      ...BODY,
      ...new Set([...CHANGE, ...PAST]),
      "database_exists",
      "database_file_invalid",
      "database_full",
      "statement_refused",
      "idempotency_mismatch",
    ],
  },
  {
    id: "branch",
    method: "POST",
    path: `${DATABASE}/branches`,
    needs: "read",
    summary:
      "Make a writable copy of the database, as it is or as it was. The right to change the schema of the new name is needed, too",
    takes: "body",
    request: "BranchRequest",
    idempotencyKey: true,
    status: 201,
    answer: "RestoreAsOfAnswer",
    errors: [
      ...BODY,
      ...new Set([...CHANGE, ...PAST]),
      "database_exists",
      "database_full",
      "idempotency_mismatch",
    ],
  },
  {
    id: "rollback",
    method: "POST",
    path: `${DATABASE}/rollback`,
    needs: "schema",
    summary:
      "Take the database back to a moment, or put another one in its place. In the same step the database as it is gets another name. The same right to the other names is needed, too",
    takes: "body",
    request: "RollbackRequest",
    idempotencyKey: true,
    status: 200,
    answer: "RollbackAnswer",
    errors: [
      ...BODY,
      ...new Set([...CHANGE, ...PAST]),
      "database_exists",
      "database_file_invalid",
      "database_full",
      "statement_refused",
      "idempotency_mismatch",
    ],
  },
  {
    id: "history",
    method: "GET",
    path: `${DATABASE}/history`,
    needs: "read",
    summary:
      "When the database has changed, as far back as the log and the archive reach: recent changes one by one, older ones together. With `until`, those before that time",
    query: "HistoryQuery",
    status: 200,
    answer: "History",
    errors: ["not_leader", "archive_failed", "database_not_found"],
  },
  {
    ...DIFF,
    id: "diff",
    path: `${DATABASE}/diff`,
    summary:
      "What has changed from another database, which the token has to read too, or from another moment",
    request: "DiffRequest",
    answer: "Diff",
  },
  {
    ...DIFF,
    id: "diff_all",
    path: `${DATABASE}/diff-all`,
    summary:
      "The same as lines of JSON: a `Diff` without rows, then every row, in lines with `table` and `rows`",
    request: "DiffAllRequest",
    answer: "application/x-ndjson",
  },
  {
    id: "backup",
    method: "GET",
    path: `${DATABASE}/backup`,
    needs: "read",
    summary:
      "Stream a consistent SQLite file, of the present or `as_of` a moment; at level `stale` what the node that is asked has, which needs no leader",
    query: "BackupQuery",
    status: 200,
    answer: "application/vnd.sqlite3",
    errors: [...LEADER, ...PAST],
  },
  {
    id: "link_backup",
    method: "POST",
    path: `${DATABASE}/backup`,
    needs: "read",
    summary: "Make a link to a backup that works once, within a minute, and needs no token",
    query: "BackupQuery",
    status: 201,
    answer: "Link",
    errors: [...LEADER, ...PAST],
  },
  {
    id: "open_link",
    method: "GET",
    path: "/v1/links/{link}",
    needs: "link",
    summary: "Stream the SQLite file that the link was made for; HEAD does not use it up",
    status: 200,
    answer: "application/vnd.sqlite3",
    errors: [...LEADER, ...PAST],
  },
  {
    id: "checkpoint",
    method: "POST",
    path: `${DATABASE}/checkpoint`,
    needs: "admin",
    summary: "Bring the .db file of the node that is asked up to date",
    query: "CheckpointQuery",
    status: 200,
    answer: "CheckpointAnswer",
    errors: [...LEADER, "database_not_found"],
  },
  {
    id: "activity",
    method: "GET",
    path: `${DATABASE}/activity`,
    needs: "read",
    summary: "Statements and transactions that run or wait, on all members, with who waits for whom",
    status: 200,
    answer: "Activity",
    errors: ["database_not_found"],
  },
  {
    id: "cancel",
    method: "DELETE",
    path: `${DATABASE}/activity/{id}`,
    needs: "write",
    summary: "Stop one of them, wherever it runs; a transaction is rolled back",
    status: 200,
    answer: "CancelAnswer",
    errors: ["timeout"],
  },
  {
    id: "query",
    method: "POST",
    path: `${DATABASE}/query`,
    needs: "read",
    summary: "Read at a consistency level: linearizable unless `level` or `as_of` says otherwise",
    takes: "body",
    request: "QueryRequest",
    status: 200,
    answer: "QueryAnswer",
    errors: READ,
  },
  {
    id: "execute",
    method: "POST",
    path: `${DATABASE}/execute`,
    needs: "write",
    summary: "Run one statement that may write",
    takes: "body",
    request: "ExecuteRequest",
    idempotencyKey: true,
    mayQueue: true,
    status: 200,
    answer: "ExecuteAnswer",
    errors: WRITE,
  },
  {
    id: "batch",
    method: "POST",
    path: `${DATABASE}/batch`,
    needs: "write",
    summary: "Run statements as one atomic transaction",
    takes: "body",
    request: "BatchRequest",
    idempotencyKey: true,
    mayQueue: true,
    status: 200,
    answer: "BatchAnswer",
    errors: WRITE,
  },
  {
    id: "call",
    method: "POST",
    path: `${DATABASE}/call/{module}/{procedure}`,
    needs: "call",
    summary:
      "Run a procedure of a module; the body is its input. One that only reads runs on any member; with a `level`, no other does",
    takes: "body",
    request: "CallInput",
    query: "CallQuery",
    idempotencyKey: true,
    status: 200,
    answer: "CallAnswer",
    errors: [...new Set([...READ, ...WRITE])],
  },
  {
    id: "outcome",
    method: "GET",
    path: `${DATABASE}/outcome`,
    needs: "write",
    summary:
      "What became of the write with the `Idempotency-Key` that is sent; on any node, also after the loss of the leader",
    query: "TimeoutQuery",
    idempotencyKey: "asks",
    status: 200,
    answer: "OutcomeAnswer",
    errors: LEADER,
  },
  {
    id: "cluster",
    method: "GET",
    path: "/v1/cluster",
    needs: "token",
    summary: "Members and their state",
    status: 200,
    answer: "Cluster",
    errors: [],
  },
  {
    id: "traffic",
    method: "GET",
    path: "/v1/cluster/traffic",
    needs: "token",
    summary:
      "How busy members and databases are, and were in the last 15 minutes; clients learn of their databases only",
    status: 200,
    answer: "Traffic",
    errors: [],
  },
  {
    id: "add_member",
    method: "POST",
    path: "/v1/cluster/members",
    needs: "admin",
    summary: "Add a member; one that is to vote gets its vote when it has caught up",
    takes: "body",
    request: "AddMemberRequest",
    idempotencyKey: true,
    status: 201,
    answer: "MemberId",
    errors: [...BODY, ...CHANGE, "membership_change_refused", "idempotency_mismatch"],
  },
  {
    id: "change_member",
    method: "POST",
    path: "/v1/cluster/members/{member}",
    needs: "admin",
    summary: "Give a member another role, weight or failure domain",
    takes: "body",
    request: "ChangeMemberRequest",
    idempotencyKey: true,
    status: 200,
    answer: "MemberId",
    errors: [...BODY, ...CHANGE, "membership_change_refused", "member_not_found", "idempotency_mismatch"],
  },
  {
    id: "remove_member",
    method: "DELETE",
    path: "/v1/cluster/members/{member}",
    needs: "admin",
    summary: "Remove a member",
    query: "TimeoutQuery",
    idempotencyKey: true,
    status: 200,
    answer: "MemberId",
    errors: [...CHANGE, "membership_change_refused", "member_not_found", "idempotency_mismatch"],
  },
  {
    id: "transfer",
    method: "POST",
    path: "/v1/cluster/transfer",
    needs: "admin",
    summary: "Hand leadership over",
    takes: "body",
    request: "TransferRequest",
    idempotencyKey: true,
    status: 200,
    answer: "TransferAnswer",
    errors: [...BODY, ...LEADER, "membership_change_refused", "member_not_found", "idempotency_mismatch"],
  },
  {
    id: "take_over_archive",
    method: "POST",
    path: "/v1/cluster/archive/takeover",
    needs: "admin",
    summary:
      "Continue the archive from which the cluster was restored: the last step of `walraft restore --all`. With `force`, do what `walraft take-archive` does",
    takes: "body",
    request: "TakeoverRequest",
    status: 200,
    answer: "TakeoverAnswer",
    errors: [...BODY, "archive_failed"],
  },
  {
    id: "me",
    method: "GET",
    path: "/v1/me",
    needs: "token",
    summary: "What the token of this request may do",
    status: 200,
    answer: "Me",
    errors: [],
  },
  {
    id: "create_token",
    method: "POST",
    path: "/v1/tokens",
    needs: "admin",
    summary: "Create a token; the answer is the only place where it is ever shown",
    takes: "body",
    request: "CreateTokenRequest",
    idempotencyKey: true,
    status: 201,
    answer: "CreateTokenAnswer",
    errors: [...BODY, ...CHANGE, "idempotency_mismatch"],
  },
  {
    id: "list_tokens",
    method: "GET",
    path: "/v1/tokens",
    needs: "admin",
    summary: "List tokens, without what makes them secret",
    status: 200,
    answer: "TokenList",
    errors: LEADER,
  },
  {
    id: "revoke_token",
    method: "DELETE",
    path: "/v1/tokens/{token}",
    needs: "admin",
    summary: "Revoke the token of this id",
    query: "TimeoutQuery",
    idempotencyKey: true,
    status: 200,
    answer: "TokenId",
    errors: [...CHANGE, "idempotency_mismatch"],
  },
  {
    id: "list_quotas",
    method: "GET",
    path: "/v1/quotas",
    needs: "admin",
    summary: "What databases may take; `*` stands for all that have no quota of their own",
    query: "TimeoutQuery",
    status: 200,
    answer: "QuotaList",
    errors: LEADER,
  },
  {
    id: "set_quota",
    method: "POST",
    path: "/v1/quotas",
    needs: "admin",
    summary: "Set or remove limits of a database, or of all that have no quota of their own",
    takes: "body",
    request: "SetQuotaRequest",
    idempotencyKey: true,
    status: 200,
    answer: "SetQuotaAnswer",
    errors: [...BODY, ...CHANGE, "idempotency_mismatch"],
  },
];
