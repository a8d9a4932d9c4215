/** Groups of error codes that several routes share. */
import type { ErrorCode } from "../../../core/base/errors.ts";

export const BODY: readonly ErrorCode[] = ["unsupported_media_type", "body_too_large"];
export const LEADER: readonly ErrorCode[] = ["not_leader", "no_leader", "no_quorum", "timeout"];
export const CHANGE: readonly ErrorCode[] = [...LEADER, "commit_unknown", "disk_full"];
export const STATEMENT: readonly ErrorCode[] = [
  "sql_error",
  "statement_refused",
  "statement_timeout",
  "result_too_large",
  "parameter_mismatch",
  "engine_failed",
  "procedure_failed",
  "database_not_found",
  "data_damaged",
  "cancelled",
];
export const READ: readonly ErrorCode[] = [
  ...BODY,
  ...LEADER,
  ...STATEMENT,
  "read_only",
  "view_expired",
  "index_not_reached",
  "too_stale",
];
export const WRITE: readonly ErrorCode[] = [
  ...BODY,
  ...CHANGE,
  ...STATEMENT,
  "constraint_failed",
  "database_full",
  "database_mounted",
  "rate_limited",
  "transaction_too_large",
  "idempotency_mismatch",
  "response_not_stored",
];

/** The errors of operations that read a database's history. */
export const PAST: readonly ErrorCode[] = [
  "archive_failed",
  "data_damaged",
  "database_not_found",
  "disk_full",
  "index_not_reached",
  "view_expired",
];

/** The errors that any authenticated route can return. */
export const COMMON_ERRORS: readonly ErrorCode[] = [
  "bad_request",
  "unauthorized",
  "forbidden",
  "wrong_cluster",
  "database_moved",
  "database_moving",
  "fleet_unavailable",
  "not_found",
  "method_not_allowed",
  "request_timeout",
  "too_many_connections",
  "queue_full",
  "stopping",
  "internal",
];
