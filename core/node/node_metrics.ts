import type { SqlPool } from "../executor/pool.ts";
import type { Group } from "../group/group.ts";
import type { StageTotals } from "../group/writes/commit_queue.ts";
import type { NodeRuntime } from "./node_runtime.ts";
import type { Metric } from "../service/cluster.ts";

/** The consecutive stages of a write. `net/server/http/metrics.ts` measures the stages before and after these. */
const STAGES: readonly (readonly [name: string, total: keyof StageTotals, help: string])[] = [
  ["queue", "queueMs", "in the queue of their database until their batch starts"],
  ["sqlite", "sqliteMs", "their batch at the executor, the way there and back included"],
  ["sqlite_executor", "executorMs", "their batch in the executor; a part of sqlite"],
  ["log", "logMs", "from the results of the batch until it is in the file of the log"],
  ["fsync", "fsyncMs", "from there until this node's own sync, or a majority without it, made it durable"],
  ["network", "networkMs", "from there until a majority has it"],
];

const gauge = (name: string, help: string, value: number): Metric => ({ name, kind: "gauge", help, value });
const counter = (name: string, help: string, value: number): Metric => ({
  name,
  kind: "counter",
  help,
  value,
});

/**
 * Returns the node's Prometheus metrics. `net/server/http/metrics.ts` adds the request metrics and formats
 * the output.
 */
export function nodeMetrics({ group, options, pool, quarantine }: NodeRuntime): Metric[] {
  const { driver, known: { current: membership }, writes, options: { raft, log, store } } = group;
  const { reserve, transport: { traffic } } = options;
  return [
    gauge("is_leader", "1 when this node leads, else 0", driver.role === "leader" ? 1 : 0),
    gauge("raft_term", "Raft term", driver.term),
    gauge("log_tip_index", "Last index in this node's log", raft.lastIndex),
    gauge("log_first_index", "First index in this node's log", log.firstIndex()),
    gauge("log_synced_index", "Last index that is durable on this node", log.syncedIndex),
    gauge("log_bytes", "Size of the log on disk", log.bytes),
    gauge(
      "branches_uncopied",
      "Branches that this node has not copied yet; they hold its log",
      store.uncopied.size,
    ),
    gauge(
      "disk_full",
      "1 while new writes are refused because the disk has no room",
      reserve.isFull ? 1 : 0,
    ),
    gauge("commit_index", "Last published index", store.publishedIndex),
    gauge("voters", "Voting members", membership.voters.length),
    gauge("learners", "Members that do not vote yet", membership.learners.length),
    gauge("stand_bys", "Members that stay without a vote", membership.standBys.length),
    gauge("spares", "Members that receive nothing", membership.spares.length),
    gauge(
      "member_silence_seconds",
      "On the leader: since it last heard the quietest member",
      silence(group),
    ),
    gauge("databases", "Databases", store.databaseCount),
    gauge("waiting_writes", "Writes that wait to run or to be committed", writes.waitingCount),
    ...ageMetrics(group),
    gauge(
      "lease_seconds",
      "What is left of the lease of this node as the leader; 0 when there is none",
      Math.min(raft.leaseLeftMs / 1_000, 1e9),
    ),
    counter(
      "lease_reads_total",
      "Linearizable reads answered under a lease, without a round",
      raft.leaseReadCount,
    ),
    counter("log_bytes_total", "Bytes written to the log since the start", log.writtenBytes),
    counter("log_syncs_total", "Syncs of the log since the start", log.syncCount),
    ...storageMetrics(group),
    ...poolMetrics(pool),
    gauge(
      "refused_statements",
      "Statements that are refused for now because each has ended executors",
      quarantine.refused().length,
    ),
    ...callMetrics(pool),
    ...timerMetrics(group),
    ...archiveMetrics(group),
    counter("peer_sent_bytes_total", "Bytes sent to other members", traffic.sentBytes),
    counter("peer_received_bytes_total", "Bytes received from other members", traffic.receivedBytes),
    ...writeMetrics(writes.commits.totals),
  ].flatMap(withFormerName);
}

/**
 * These metrics are also exported under their former names, so that existing dashboards and alerts keep
 * working.
 */
const FORMER_NAMES: Readonly<Record<string, string>> = {
  executors_replaced_total: "sql_workers_replaced_total",
  write_sqlite_executor_seconds_total: "write_sqlite_worker_seconds_total",
};

function withFormerName(metric: Metric): Metric[] {
  const name = FORMER_NAMES[metric.name];
  return name === undefined ? [metric] : [metric, { ...metric, name, help: `Former name of ${metric.name}` }];
}

function storageMetrics({ storage }: Group): Metric[] {
  return [
    counter("checkpoints_total", "Checkpoints since the start", storage.checkpoints.count),
    counter("log_trims_total", "Times the log was shortened at its front", storage.retention.trimCount),
    counter(
      "snapshots_installed_total",
      "Times this node took whole databases from the leader",
      storage.install.count,
    ),
    counter("scrubbed_bytes_total", "Bytes the scrubber has checked", storage.scrubber.checkedBytes),
    counter(
      "damage_repaired_total",
      "Damaged pages and entries brought back",
      storage.repair.repairedCount,
    ),
    counter(
      "damage_not_repaired_total",
      "Attempts to repair that found no member to help",
      storage.repair.failedCount,
    ),
  ];
}

function ageMetrics({ reads, quorum }: Group): Metric[] {
  return [
    gauge(
      "data_age_seconds",
      "How old the data of this node may be at most",
      Math.min(reads.age.ms / 1_000, 1e9),
    ),
    gauge(
      "leader_age_seconds",
      "Time since a leader was heard; 0 on the leader",
      quorum.leaderSilenceMs / 1_000,
    ),
  ];
}

function callMetrics({ calls }: SqlPool): Metric[] {
  return [
    counter("procedure_calls_total", "Calls of procedures of modules run on this node", calls.get("calls")),
    counter("procedure_calls_failed_total", "Those of them that have failed", calls.get("failedCalls")),
    counter(
      "procedure_seconds_total",
      "Time of these calls, with their statements",
      calls.get("callMs") / 1_000,
    ),
    counter("jobs_added_total", "Jobs added while this node led", calls.get("addedJobs")),
    counter("jobs_taken_total", "Jobs given to workers", calls.get("takenJobs")),
    counter(
      "job_wait_seconds_total",
      "Time from when these were due until then",
      calls.get("jobWaitMs") / 1_000,
    ),
    counter("jobs_done_total", "Jobs that workers have done", calls.get("doneJobs")),
    counter(
      "jobs_failed_total",
      "Attempts that have failed, or whose worker was lost",
      calls.get("failedJobs"),
    ),
    counter("jobs_given_up_total", "Jobs whose last attempt has failed", calls.get("givenUpJobs")),
  ];
}

function timerMetrics({ timers }: Group): Metric[] {
  return [
    counter("module_timers_total", "Timers of modules run while this node led", timers.due.count),
    counter(
      "module_timers_failed_total",
      "Timers of modules whose procedure has failed",
      timers.due.failedCount,
    ),
    gauge(
      "module_timer_late_seconds",
      "On the leader: since when the timer of a module is due that has waited for longest",
      timers.lateMs / 1_000,
    ),
  ];
}

function archiveMetrics({ archive: { status, archiver } }: Group): Metric[] {
  if (status === undefined) return [];
  const { count = 0, writtenBytes = 0 } = archiver?.requests ?? {};
  return [
    gauge("archive_behind_seconds", "The archive has every change that is older", status.behindMs / 1_000),
    gauge("archive_interval_seconds", "How often a busy database is archived", status.intervalMs / 1_000),
    gauge(
      "archive_waiting_databases",
      "Databases that are being archived, or wait for that",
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
      "1 when the last check of the archive found something wrong",
      status.flaw === undefined ? 0 : 1,
    ),
    gauge(
      "archive_proven_timestamp_seconds",
      "When the last check began that restored all it was to restore; 0: none has",
      (status.provenMs ?? 0) / 1_000,
    ),
    counter("archive_requests_total", "Requests to write and check the archive, without repetitions", count),
    counter("archive_bytes_total", "Bytes that this node has written to the archive", writtenBytes),
  ];
}

function silence({ admin, driver }: Group): number {
  if (driver.role !== "leader") return 0;
  return admin.members().reduce((longest, { lastContactMs }) => Math.max(longest, lastContactMs ?? 0), 0) /
    1_000;
}

function poolMetrics(pool: SqlPool): Metric[] {
  return [
    gauge("waiting_reads", "Queries that wait for a reader", pool.waitingReadCount),
    counter("short_reads_total", "Queries run on the main thread", pool.shortReadCount),
    counter("short_writes_total", "Writes run on the main thread", pool.shortWriteCount),
    counter("executors_replaced_total", "executors that died or hung", pool.replacedExecutorCount),
  ];
}

function writeMetrics(stages: StageTotals): Metric[] {
  return [
    counter(
      "writes_total",
      "Writes committed while this node led, of which the stages are told",
      stages.writes,
    ),
    ...STAGES.map(([name, total, help]) =>
      counter(`write_${name}_seconds_total`, `Time of writes: ${help}`, stages[total] / 1_000)
    ),
  ];
}
