import { usedBytes } from "../base/resources/disk_usage.ts";
import { isCleanCopy } from "../group/writes/catalog_changes.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { Group } from "../group/group.ts";
import type { StageTotals } from "../group/writes/commit_queue.ts";
import { fleetMetrics } from "./fleet/fleet_health.ts";
import { mountMetrics } from "./mount_metrics.ts";
import type { NodeRuntime } from "./node_runtime.ts";
import type { Metric } from "../service/cluster.ts";
import type { TransactionCounts } from "../service/sql.ts";
import { LOCK_REASONS, type LockReason } from "../sql/journal/lock_reason.ts";

/** The consecutive stages of a write. `net/server/http/metrics.ts` measures the stages before and after these. */
const STAGES: readonly (readonly [name: string, total: keyof StageTotals, help: string])[] = [
  ["queue", "queueMs", "waiting in the database's queue for a batch to start"],
  ["sqlite", "sqliteMs", "running the batch, including the round trip to the executor"],
  ["sqlite_executor", "executorMs", "running the batch inside the executor (part of the sqlite stage)"],
  ["log", "logMs", "appending the batch's results to the Raft log"],
  ["fsync", "fsyncMs", "waiting for the local fsync, or for a majority if that comes first"],
  ["network", "networkMs", "waiting for a majority after the local fsync"],
];

const gauge = (name: string, help: string, value: number): Metric => ({ name, kind: "gauge", help, value });
const counter = (name: string, help: string, value: number): Metric => ({
  name,
  kind: "counter",
  help,
  value,
});

/** Prometheus abandons a scrape after 10 seconds by default. */
const SURVEY_WAIT_MS = 1_000;

/** Like `nodeMetrics`, but first measures disk and memory usage, and counts the due jobs. */
export async function scrapeMetrics(runtime: NodeRuntime): Promise<Metric[]> {
  const { traffic, group: { driver, dueJobs } } = runtime;
  await Promise.all([
    traffic.survey.refresh(SURVEY_WAIT_MS),
    driver.role === "leader" && dueJobs.refresh(SURVEY_WAIT_MS),
  ]);
  return nodeMetrics(runtime);
}

/**
 * Returns the node's Prometheus metrics. `net/server/http/metrics.ts` adds the request metrics and formats
 * the output.
 */
export function nodeMetrics(runtime: NodeRuntime): Metric[] {
  const { group, options, pool, quarantine } = runtime;
  const { driver, known: { current: membership }, writes, options: { raft, log, store } } = group;
  const { reserve } = options;
  return [
    gauge("is_leader", "1 if this node is the leader, otherwise 0", driver.role === "leader" ? 1 : 0),
    gauge("raft_term", "Raft term", driver.term),
    gauge("log_tip_index", "Last index in this node's Raft log", raft.lastIndex),
    gauge("log_first_index", "First index in this node's Raft log", log.firstIndex()),
    gauge("log_synced_index", "Last index that is durable on this node", log.syncedIndex),
    gauge("log_bytes", "Size of the Raft log on disk", log.bytes),
    gauge(
      "branches_uncopied",
      "Branches that this node has not copied yet, which prevent log compaction",
      store.uncopied.size,
    ),
    gauge(
      "disk_full",
      "1 while writes are rejected because the disk is full",
      reserve.isFull ? 1 : 0,
    ),
    gauge("commit_index", "Last published index", store.publishedIndex),
    gauge("voters", "Voting members", membership.voters.length),
    gauge("learners", "Members that are catching up to become voters", membership.learners.length),
    gauge("stand_bys", "Members that replicate the Raft log but do not vote", membership.standBys.length),
    gauge("spares", "Members that neither replicate the Raft log nor vote", membership.spares.length),
    gauge(
      "member_silence_seconds",
      "Longest time since the leader's last contact with any member; 0 on other nodes",
      silence(group),
    ),
    gauge("databases", "Databases", store.databaseCount - store.staged().filter(isCleanCopy).length),
    gauge("waiting_writes", "Writes waiting to run or commit", writes.waitingCount),
    ...ageMetrics(group),
    ...confirmationMetrics(group),
    counter("log_bytes_total", "Bytes written to the Raft log", log.writtenBytes),
    counter("log_syncs_total", "Syncs of the Raft log", log.syncCount),
    ...healthMetrics(runtime),
    ...storageMetrics(group),
    ...mountMetrics(group.mounts.list()),
    ...resourceMetrics(runtime),
    ...latencyMetrics(runtime),
    ...consumerMetrics(group),
    ...poolMetrics(pool),
    gauge(
      "refused_statements",
      "Statements that are temporarily rejected because they crashed or hung executors",
      quarantine.rejected().length,
    ),
    ...callMetrics(pool),
    ...dueJobMetrics(group),
    ...timerMetrics(group),
    ...liveMetrics(group),
    ...archiveMetrics(group),
    ...fleetMetrics(group),
    ...peerMetrics(runtime),
    ...writeMetrics(writes.commits.totals),
    ...transactionMetrics(writes.concurrent.counts),
  ];
}

function peerMetrics({ group, options }: NodeRuntime): Metric[] {
  const { traffic } = options.transport;
  return [
    counter(
      "patch_saved_bytes_total",
      "Bytes that this node did not receive because of page patches",
      group.patchReceiver.savedBytes,
    ),
    counter(
      "patch_rejections_total",
      "Page patches that this node could not apply, and requested again as whole pages",
      group.patchReceiver.rejectionCount,
    ),
    counter("peer_sent_bytes_total", "Bytes sent to other nodes", traffic.sentBytes),
    counter("peer_received_bytes_total", "Bytes received from other nodes", traffic.receivedBytes),
  ];
}

/** An unknown value is NaN, which triggers no alert. */
function resourceMetrics({ traffic, options: { disk, memoryBytes } }: NodeRuntime): Metric[] {
  const { disk: usage, residentBytes } = traffic.survey.latest;
  const free = disk.freeBytes();
  return [
    gauge("disk_free_bytes", "Free space on the data volume", free === Infinity ? NaN : free),
    gauge("disk_size_bytes", "Size of the data volume", disk.totalBytes?.() ?? NaN),
    gauge("data_directory_bytes", "Disk space that the node uses", usage ? usedBytes(usage) : NaN),
    gauge("temporary_file_bytes", "Size of the temporary files on disk", usage?.temporaryBytes ?? NaN),
    gauge(
      "database_bytes",
      "Size of all databases, including pages that are only in the Raft log",
      usage?.databaseBytes ?? NaN,
    ),
    gauge("database_file_bytes", "Size of the database files on disk", usage?.fileBytes ?? NaN),
    gauge("memory_bytes", "Resident memory of all of the node's processes (Linux)", residentBytes ?? NaN),
    gauge("main_memory_bytes", "Resident memory of the main process", memoryBytes?.() ?? NaN),
  ];
}

function healthMetrics({ isReady, group: { health, peerHealth } }: NodeRuntime): Metric[] {
  return [
    gauge("ready", "1 while /readyz succeeds", Number(isReady)),
    gauge("executor_starts_failing", "1 while executors cannot start", Number(health.has("executors"))),
    gauge("log_sync_stalled", "1 while a sync of the Raft log is overdue", Number(health.has("log_sync"))),
    gauge("checkpoints_failing", "1 while checkpoints fail or hang", Number(health.has("checkpoints"))),
    gauge(
      "data_directory_lost",
      "1 after the data directory disappeared",
      Number(health.has("data_directory")),
    ),
    gauge(
      "join_other_cluster",
      "1 while a --join address is in another cluster",
      Number(health.has("other_cluster")),
    ),
    gauge(
      "clock_skew_seconds",
      "How far this node's clock is ahead of the majority's; negative if it is behind",
      peerHealth.clockSkewMs / 1_000,
    ),
  ];
}

function latencyMetrics({ traffic }: NodeRuntime): Metric[] {
  return (["read", "write"] as const).map((kind) => {
    const { buckets, sum } = traffic.histogram(kind);
    const help = `Latency of successful ${kind}s over all protocols, updated every 5 seconds`;
    return { name: `${kind}_duration_seconds`, kind: "histogram", help, value: sum, buckets };
  });
}

function liveMetrics({ live }: Group): Metric[] {
  const { runs, updates, cpuMs } = live.totals;
  return [
    gauge("live_subscriptions", "Subscriptions to live queries", live.subscriptionCount),
    gauge("live_queries", "Distinct live queries, which identical subscriptions share", live.entryCount),
    gauge("live_queries_bytes", "Estimated memory of the distinct live queries", live.budget.bytes),
    counter("live_runs_total", "Runs of live queries", runs),
    counter("live_updates_total", "Live query results passed to subscribers", updates),
    counter("live_cpu_seconds_total", "CPU time that executors spent on live queries", cpuMs / 1_000),
  ];
}

function storageMetrics({ storage }: Group): Metric[] {
  return [
    counter("checkpoints_total", "Checkpoints completed", storage.checkpoints.count),
    counter("log_trims_total", "Compactions of the Raft log", storage.retention.trimCount),
    counter(
      "snapshots_installed_total",
      "Snapshots installed from the leader",
      storage.install.count,
    ),
    counter("scrubbed_bytes_total", "Bytes checked by the scrubber", storage.scrubber.checkedBytes),
    counter(
      "damage_repaired_total",
      "Corrupt pages and log entries repaired",
      storage.repair.repairedCount,
    ),
    counter(
      "damage_not_repaired_total",
      "Repair attempts for which no other node had a good copy",
      storage.repair.failedCount,
    ),
  ];
}

function consumerMetrics({ holds }: Group): Metric[] {
  const lags = holds.lags();
  const largest = (field: "lagMs" | "lagBytes") => lags.reduce((most, lag) => Math.max(most, lag[field]), 0);
  return [
    gauge("consumers", "Named consumers of change feeds", lags.length),
    gauge(
      "consumer_lag_seconds",
      "Age of the oldest change that a consumer has not acknowledged",
      largest("lagMs") / 1_000,
    ),
    gauge(
      "consumer_lag_bytes",
      "Raft log written since that change; a consumer expires at half of --log-bytes",
      largest("lagBytes"),
    ),
    gauge(
      "consumers_expired",
      "Consumers whose position is older than this node's history",
      lags.filter(({ isExpired }) => isExpired).length,
    ),
  ];
}

function ageMetrics({ reads, quorum }: Group): Metric[] {
  return [
    gauge(
      "data_age_seconds",
      "Upper bound on the staleness of this node's data",
      Math.min(reads.age.ms / 1_000, 1e9),
    ),
    gauge(
      "leader_age_seconds",
      "Time since the last contact with a leader; 0 on the leader",
      quorum.leaderSilenceMs / 1_000,
    ),
  ];
}

function confirmationMetrics({ options: { raft }, witnessed }: Group): Metric[] {
  return [
    gauge(
      "lease_seconds",
      "Time remaining on this node's leader lease; 0 without a lease",
      Math.min(raft.leaseLeftMs / 1_000, 1e9),
    ),
    counter(
      "lease_reads_total",
      "Linearizable reads served under a lease, without a quorum round trip",
      raft.leaseReadCount,
    ),
    counter(
      "witness_reads_total",
      "Linearizable reads that the client confirms with a follower, without a quorum round trip",
      witnessed.count,
    ),
  ];
}

function callMetrics({ calls, longestJobRunMs }: SqlPool): Metric[] {
  return [
    counter("procedure_calls_total", "Procedure calls run on this node", calls.get("calls")),
    counter(
      "procedure_calls_failed_total",
      "Procedure calls that failed on this node",
      calls.get("failedCalls"),
    ),
    counter(
      "procedure_unexpected_errors_total",
      "Failed procedure calls, excluding ProcedureError and a trigger's RAISE",
      calls.get("unexpectedErrors"),
    ),
    counter(
      "procedure_seconds_total",
      "Time spent in procedure calls, including their statements",
      calls.get("callMs") / 1_000,
    ),
    counter("jobs_added_total", "Jobs added while this node was the leader", calls.get("addedJobs")),
    counter("jobs_taken_total", "Jobs taken by workers", calls.get("takenJobs")),
    counter(
      "job_wait_seconds_total",
      "Time that due jobs waited before a worker took them",
      calls.get("jobWaitMs") / 1_000,
    ),
    counter("jobs_done_total", "Jobs completed by workers", calls.get("doneJobs")),
    counter(
      "jobs_failed_total",
      "Job attempts that failed or lost their worker",
      calls.get("failedJobs"),
    ),
    counter("jobs_given_up_total", "Jobs that failed their last attempt", calls.get("givenUpJobs")),
    gauge(
      "job_oldest_running_seconds",
      "Run time of the oldest job whose lease this node renewed in the last minute",
      longestJobRunMs / 1_000,
    ),
  ];
}

function dueJobMetrics({ dueJobs: { backlog: { dueCount, oldest } } }: Group): Metric[] {
  const help =
    "Time that the oldest due job has waited for a worker, with the label database; only on the leader";
  return [
    gauge(
      "jobs_due",
      "Due jobs that wait for a worker, except in paused databases; 0 on followers",
      dueCount,
    ),
    {
      ...gauge("job_oldest_due_seconds", help, 0),
      samples: oldest === undefined
        ? []
        : [{ labels: { database: oldest.database }, value: oldest.ageMs / 1_000 }],
    },
  ];
}

function timerMetrics({ timers }: Group): Metric[] {
  return [
    counter("module_timers_total", "Module timers run while this node was the leader", timers.due.count),
    counter(
      "module_timers_failed_total",
      "Module timers whose procedure failed",
      timers.due.failedCount,
    ),
    gauge(
      "module_timer_late_seconds",
      "Delay of the most overdue module timer, on the leader",
      timers.lateMs / 1_000,
    ),
  ];
}

function archiveMetrics({ archive: { status, archiver } }: Group): Metric[] {
  if (status === undefined) return [];
  const { count = 0, writtenBytes = 0 } = archiver?.requests ?? {};
  return [
    gauge("archive_behind_seconds", "Archive lag; all older changes are archived", status.behindMs / 1_000),
    gauge(
      "archive_interval_seconds",
      "Current archiving interval for a busy database",
      status.intervalMs / 1_000,
    ),
    gauge(
      "archive_waiting_databases",
      "Databases that are being archived or waiting to be archived",
      status.waitingCount,
    ),
    gauge("archive_failing", "1 while changes cannot be archived", status.problem === undefined ? 0 : 1),
    gauge(
      "archive_conflict",
      "1 while archiving is stopped because another cluster or a copy wrote to the archive",
      status.hasConflict === true ? 1 : 0,
    ),
    gauge(
      "archive_flawed",
      "1 if the last archive verification failed",
      status.flaw === undefined ? 0 : 1,
    ),
    gauge(
      "archive_proven_timestamp_seconds",
      "Start time of the last successful archive verification; 0 if there was none",
      (status.provenMs ?? 0) / 1_000,
    ),
    counter("archive_requests_total", "Requests to write and verify the archive, excluding retries", count),
    counter("archive_bytes_total", "Bytes written to the archive by this node", writtenBytes),
  ];
}

function silence({ admin, driver }: Group): number {
  if (driver.role !== "leader") return 0;
  return admin.members().reduce((longest, { lastContactMs }) => Math.max(longest, lastContactMs ?? 0), 0) /
    1_000;
}

function poolMetrics(pool: SqlPool): Metric[] {
  return [
    gauge("waiting_reads", "Queries waiting for an executor", pool.waitingReadCount),
    counter("short_reads_total", "Queries run on the main thread", pool.inlineReadCount),
    counter("short_writes_total", "Writes run on the main thread", pool.inlineWriteCount),
    counter(
      "executors_replaced_total",
      "Executors replaced after they crashed or hung",
      pool.supervisor.replacedCount,
    ),
  ];
}

function transactionMetrics({ concurrentCommits, conflicts, locks }: TransactionCounts): Metric[] {
  return [
    counter(
      "concurrent_commits_total",
      "Transactions that committed by replaying their journal",
      concurrentCommits,
    ),
    counter("transaction_conflicts_total", "Transactions that conflicted with another write", conflicts),
    ...Object.entries(LOCK_REASONS).map(([reason, why]) =>
      counter(
        `transaction_locks_${reason}_total`,
        `Transactions that could not stay concurrent, because ${why}`,
        locks[reason as LockReason],
      )
    ),
  ];
}

function writeMetrics(stages: StageTotals): Metric[] {
  return [
    counter(
      "writes_total",
      "Writes committed while this node was the leader; the write stage times cover these writes",
      stages.writes,
    ),
    ...STAGES.map(([name, total, help]) =>
      counter(`write_${name}_seconds_total`, `Time that writes spent ${help}`, stages[total] / 1_000)
    ),
  ];
}
