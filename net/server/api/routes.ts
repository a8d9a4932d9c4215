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
  /** Whether the route accepts `Idempotency-Key`. An `"asks"` route uses it to look up an earlier write. */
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
    summary: "Get the server version and the path of the OpenAPI document",
    status: 200,
    answer: "Pointer",
    errors: [],
  },
  {
    id: "live",
    method: "GET",
    path: "/livez",
    needs: "nothing",
    summary: "Liveness check: returns 200 while the process is serving HTTP",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "ready",
    method: "GET",
    path: "/readyz",
    needs: "nothing",
    summary: "Readiness check: returns 200 if the node can serve requests, otherwise 503",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "metrics",
    method: "GET",
    path: "/metrics",
    needs: "monitor",
    summary: "Get this node's metrics in Prometheus text format",
    status: 200,
    answer: "text/plain",
    errors: [],
  },
  {
    id: "openapi",
    method: "GET",
    path: "/v1/openapi.json",
    needs: "token",
    summary: "Get the OpenAPI document for this API",
    status: 200,
    answer: "object",
    errors: [],
  },
  {
    id: "list_databases",
    method: "GET",
    path: "/v1/databases",
    needs: "token",
    summary: "List databases in name order. To paginate, set `limit` and pass the last name as `after`. " +
      "With `level=stale`, the node responds from its own state and needs no leader",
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
      "Create or replace a database by uploading a SQLite file. With `if_unchanged_since`, the upload succeeds " +
      "only if the database has not changed since that Raft log index (0: only if it does not exist)",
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
    summary: "Atomically restore a database to a point in time, from the Raft log or the archive. " +
      "Restoring `from` another database also requires `read` permission on that database",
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
    summary: "Create a branch: a writable copy of the database, either now or at a point in time. " +
      "Also requires `schema` permission on the new name",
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
    summary: "Atomically roll a database back to a point in time, or replace it with another database. " +
      "Its current state is kept under a new name. Also requires `schema` permission on the other names",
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
    summary: "List when the database changed, as far back as the Raft log and the archive go. " +
      "Recent changes are listed individually and older ones are grouped. `until` limits the list to earlier changes",
    query: "HistoryQuery",
    status: 200,
    answer: "History",
    errors: ["not_leader", "archive_failed", "database_not_found"],
  },
  {
    ...DIFF,
    id: "diff",
    path: `${DATABASE}/diff`,
    summary: "Compare the schema and rows of a database with another database or point in time. " +
      "Requires `read` permission on both databases",
    request: "DiffRequest",
    answer: "Diff",
  },
  {
    ...DIFF,
    id: "diff_all",
    path: `${DATABASE}/diff-all`,
    summary: "Stream a complete diff as newline-delimited JSON: first a `Diff` without rows, " +
      "then all differing rows in lines with `table` and `rows`",
    request: "DiffAllRequest",
    answer: "application/x-ndjson",
  },
  {
    id: "backup",
    method: "GET",
    path: `${DATABASE}/backup`,
    needs: "read",
    summary: "Download a consistent backup as a SQLite file, either current or `as_of` a point in time. " +
      "With `level=stale`, the node sends its own copy and needs no leader",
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
    summary: "Create a single-use backup download link that expires in one minute and needs no token",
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
    summary: "Download a backup through a single-use link. A HEAD request does not consume the link",
    status: 200,
    answer: "application/vnd.sqlite3",
    errors: [...LEADER, ...PAST],
  },
  {
    id: "checkpoint",
    method: "POST",
    path: `${DATABASE}/checkpoint`,
    needs: "admin",
    summary: "Checkpoint the database: copy committed changes into its .db file on this node",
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
    summary:
      "List the database's running and waiting statements and transactions on all nodes, and what blocks them",
    status: 200,
    answer: "Activity",
    errors: ["database_not_found"],
  },
  {
    id: "cancel",
    method: "DELETE",
    path: `${DATABASE}/activity/{id}`,
    needs: "write",
    summary: "Cancel a running or waiting statement, or roll back a transaction, on any node",
    status: 200,
    answer: "CancelAnswer",
    errors: ["timeout"],
  },
  {
    id: "query",
    method: "POST",
    path: `${DATABASE}/query`,
    needs: "read",
    summary: "Run a read-only query. It is linearizable unless `level` or `as_of` is set",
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
    summary: "Run one SQL statement that may write",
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
    summary: "Run several SQL statements as one atomic transaction",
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
    summary: "Call a module's procedure with the request body as its input. " +
      "Read-only procedures can run on any node. If `level` is set, procedures that write are rejected",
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
      "Look up the outcome of a write by its `Idempotency-Key`. Works on any node, even after a failover",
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
    summary: "Get the status of the cluster and its nodes",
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
      "Get request rates and latencies per node for the last 15 minutes, and current rates per database. " +
      "Client tokens see only their own databases",
    status: 200,
    answer: "Traffic",
    errors: [],
  },
  {
    id: "add_member",
    method: "POST",
    path: "/v1/cluster/members",
    needs: "admin",
    summary: "Add a node to the cluster. A new voter starts voting once it has caught up",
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
    summary: "Change a member's role, weight or failure domain",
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
    summary: "Transfer leadership to another node",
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
      "Take ownership of the archive that the cluster was restored from, as the last step of `walraft restore --all`. " +
      "With `force`, take the archive back from a copy of the cluster or a later owner, as `walraft take-archive` does",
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
    summary: "Get the role and permissions of the request's token",
    status: 200,
    answer: "Me",
    errors: [],
  },
  {
    id: "create_token",
    method: "POST",
    path: "/v1/tokens",
    needs: "admin",
    summary: "Create an access token. The secret appears only in this response",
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
    summary: "List access tokens, without their secrets",
    status: 200,
    answer: "TokenList",
    errors: LEADER,
  },
  {
    id: "revoke_token",
    method: "DELETE",
    path: "/v1/tokens/{token}",
    needs: "admin",
    summary: "Revoke an access token by its ID",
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
    summary: "List database quotas. `*` is the default for databases that have no quota of their own",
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
    summary: "Set or remove a database's quota, or the default quota (`*`)",
    takes: "body",
    request: "SetQuotaRequest",
    idempotencyKey: true,
    status: 200,
    answer: "SetQuotaAnswer",
    errors: [...BODY, ...CHANGE, "idempotency_mismatch"],
  },
];
