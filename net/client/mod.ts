/**
 * The typed client for walraft, a distributed SQLite. It needs only `fetch`, `AbortSignal` and `TextDecoder`,
 * and runs in Deno, Node.js 26 or later, Bun, workerd and browsers.
 *
 * @module
 */
export {
  Client,
  type ClientOptions,
  connect,
  type CreateDatabaseOptions,
  type SqlClientOptions,
} from "./client.ts";
export type { TokenFunction } from "./calls/call_token.ts";
export type { CallReport } from "./call_reports.ts";
export type { HttpReason } from "./calls/call_trace.ts";
export type { RowStream } from "./streams/row_stream.ts";
export type { Fetch } from "./calls/runtime.ts";
export type { Migration } from "./migrate.ts";
export type { PatternReport } from "./database_patterns.ts";
export type { DatabaseMigration, MigrateAllOptions } from "./migrate_all.ts";
export type { DatabaseRows, QueryAllOptions } from "./query_all.ts";
export { type BranchResult, Database, type RestoreSource, type SqlDatabase } from "./database.ts";
export type { ModuleCallOptions, PrintOptions, UnknownModule } from "./module_calls.ts";
export type { ModuleCalls } from "./procedures/procedure_types.ts";
export type { InputIssue, WithInternal } from "./procedures/procedure_types.ts";
export { asProcedureError, type ThrownError } from "./thrown_errors.ts";
export type * from "./live/live_types.ts";
export type { Transaction, TransactionCallOptions, TransactionOptions } from "./transactions/transaction.ts";
export type { Cache } from "./jobs/cache.ts";
export type { Job } from "./jobs/job.ts";
export type { JobWorker, JobWorkerOptions } from "./jobs/job_worker.ts";
export type {
  JobAdder,
  JobFilter,
  JobInfo,
  Jobs,
  JobState,
  NewJob,
  PatternWorkerOptions,
} from "./jobs/jobs.ts";
export type { JobOptions } from "./procedures/procedure_types.ts";
export type {
  AfterText,
  ParametersLike,
  RowAs,
  RowTypes,
  Statements,
  TextWith,
  WithFormat,
} from "./values/inferred_types.ts";
export { type GeneratedSql, Sql, sql, type SqlTag, type SqlTagValue } from "./values/sql_tag.ts";
export {
  type ClientErrorCode,
  isWalraftError,
  WalraftError,
  type WalraftErrorCode,
  type WalraftErrorFields,
} from "./walraft_error.ts";
export type { Activity, ActivityEntry, CancelOutcome } from "./cluster/activity_types.ts";
export type {
  DatabaseStatistics,
  RecentStatement,
  StatementIdentity,
  StatementStatistics,
  StatementTotals,
  Statistics,
  StatisticsOptions,
} from "./cluster/statistics_types.ts";
export type { DiskUsage } from "../../core/base/resources/disk_usage.ts";
export type { CallSeries, DatabaseTraffic, MemberTraffic, Traffic } from "./cluster/traffic_types.ts";
export type { Grant, Me, NewToken, TokenInfo } from "./cluster/token_types.ts";
export type {
  ArchiveInfo,
  ClusterInfo,
  DatabaseInfo,
  DatabaseQuota,
  MemberChange,
  MemberInfo,
  MountInfo,
  MountReport,
  NewMember,
  Quota,
  QuotaChange,
  RefusedStatement,
} from "./cluster/cluster_types.ts";
export type {
  Compatibility,
  CompatibilityChange,
  DatabaseCompatibility,
} from "../../core/base/tables/compatibility_table.ts";
export type { DatabaseLocation, FleetCluster, FleetInfo } from "./cluster/fleet_types.ts";
export type { Health, Trouble } from "./cluster/health.ts";
export type {
  BranchOptions,
  HistoryOptions,
  PastChange,
  PastMoment,
  PastSource,
  RestoreAsOfOptions,
  RestoreAsOfResult,
  RollbackOptions,
  RollbackResult,
  RollbackTarget,
} from "./values/past.ts";
export type { Erasure, ErasureStep } from "./values/erasure.ts";
export type {
  Diff,
  DiffAllOptions,
  DiffOptions,
  DiffSide,
  DiffValue,
  RowDiff,
  SchemaDiff,
  TableDiff,
  WholeDiff,
} from "./values/diff.ts";
export type { Change, ChangeBatch, ChangeFeed, ChangeReset, ChangesOptions, RowChange } from "./changes.ts";
export type * from "./values/row_types.ts";
export type { ErrorCode, ErrorDetails, Retry } from "../../core/base/errors.ts";
export type { Consumer, Consumers } from "./consumers.ts";
export type { BeginOptions, ExplicitTransaction } from "./transactions/explicit_transaction.ts";
