/** Describes a route of the HTTP API. `routes.ts` lists the routes. */
import type { ErrorCode } from "../../../core/base/errors.ts";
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
  | "resume"
  | "history"
  | "changes"
  | "diff"
  | "diff_all"
  | "backup"
  | "backup_failure"
  | "link_backup"
  | "open_link"
  | "checkpoint"
  | "unmark"
  | "erase"
  | "erasure"
  | "activity"
  | "cancel"
  | "statistics"
  | "cluster_statistics"
  | "list_consumers"
  | "acknowledge"
  | "delete_consumer"
  | "query"
  | "stream"
  | "execute"
  | "batch"
  | "outcome"
  | "call"
  | "ready_jobs"
  | "subscribe"
  | "cluster"
  | "traffic"
  | "list_mounts"
  | "add_member"
  | "change_member"
  | "remove_member"
  | "transfer"
  | "begin_index_range"
  | "take_over_archive"
  | "fleet"
  | "fleet_options"
  | "list_moved"
  | "locate"
  | "fleet_step"
  | "me"
  | "create_token"
  | "list_tokens"
  | "revoke_token"
  | "list_quotas"
  | "set_quota"
  | "list_compatibility"
  | "set_compatibility"
  | "convert_compatibility";

type SchemaName<Table> = Extract<keyof Table, string>;

/**
 * The minimum access that a route requires: `nothing`, a single-use `link`, any `token`, the `monitor` or
 * `admin` role, or a permission on the database. `net/server/access/granted_node.ts` enforces access. A test
 * checks that the enforced access matches each route's `needs` field.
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
  /**
   * Whether the route accepts an `Idempotency-Key` header. If the value is `"asks"`, the route uses the key
   * to look up an earlier write.
   */
  readonly idempotencyKey?: true | "asks";
  /** Whether the route may respond 202 with a `QueuedAnswer`. */
  readonly mayQueue?: true;
  /** Whether `accept: text/event-stream` makes the route send a new result whenever the result changes. */
  readonly mayStream?: true;
  readonly status: 200 | 201;
  /** The name of the response schema, or the media type if the response is neither JSON nor msgpack. */
  readonly response: SchemaName<typeof RESPONSE_SCHEMAS> | `${string}/${string}` | "object";
  /** The error codes in addition to `COMMON_ERRORS`. */
  readonly errors: readonly ErrorCode[];
}
