/** Generates Prometheus alerting rules. */
import { CLOCK_SKEW_MS_MAX } from "../../../core/group/health/node_health.ts";
import { LOW_DISK_SHARE } from "../../client/cluster/disk_report.ts";
import { command, EXIT } from "../command.ts";

export const ALERTS = command({
  name: "alerts",
  summary: "print Prometheus alerting rules",
  args: [],
  options: [],
  examples: ["walraft alerts > walraft-alerts.yml"],
  notes:
    `Save the YAML output and list it under rule_files in the Prometheus configuration. The rules expect a scrape job
named walraft. Each alert's description explains what to do.`,
  endsWithReader: true,
  run: (_, { output }) => {
    output.stdout(prometheusAlerts());
    return Promise.resolve(EXIT.ok);
  },
});

interface Alert {
  readonly name: string;
  /** The PromQL condition that triggers the alert. */
  readonly when: string;
  /** How long the condition must hold before the alert fires. */
  readonly lasts: string;
  readonly severity: "critical" | "warning";
  readonly summary: string;
  readonly whatToDo: string;
}

/** In a fleet, the scrape configuration gives each target the label `fleet_cluster`. */
const RULES: readonly Alert[] = [
  {
    name: "WalraftNoLeader",
    // If all nodes are unreachable, there are no metrics and the first sum has no value. The sum over `up`
    // supplies a zero in that case.
    when:
      '(sum by (job, fleet_cluster) (walraft_is_leader) or 0 * sum by (job, fleet_cluster) (up{job="walraft"})) == 0',
    lasts: "30s",
    severity: "critical",
    summary: "The cluster has no leader and cannot accept writes",
    whatToDo: "Run walraft status to see which nodes are unreachable, and restart them.",
  },
  {
    name: "WalraftNodeDown",
    when: 'up{job="walraft"} == 0',
    lasts: "1m",
    severity: "warning",
    summary: "{{ $labels.instance }} is down",
    whatToDo: "Check the node's server log and restart it before another node fails.",
  },
  {
    name: "WalraftMemberSilent",
    when: "walraft_member_silence_seconds > 10",
    lasts: "30s",
    severity: "warning",
    summary:
      "The leader, {{ $labels.instance }}, has had no response from a member for {{ $value | humanizeDuration }}",
    whatToDo: "Run walraft status to see which member is affected, the cause and the fix.",
  },
  {
    name: "WalraftExecutorsFailing",
    when: "walraft_executor_starts_failing == 1",
    lasts: "30s",
    severity: "critical",
    summary: "{{ $labels.instance }} cannot start the processes that run SQL",
    whatToDo:
      "Run walraft status for the cause. Check the node's limits on memory, processes and open files, or restart it.",
  },
  {
    name: "WalraftSyncStalled",
    when: "walraft_log_sync_stalled == 1",
    lasts: "0s",
    severity: "critical",
    summary: "The disk on {{ $labels.instance }} is not completing syncs",
    whatToDo: "Check the disk and the kernel log. The node resumes when the sync completes.",
  },
  {
    name: "WalraftCheckpointsFailing",
    when: "walraft_checkpoints_failing == 1",
    lasts: "1m",
    severity: "warning",
    summary: "{{ $labels.instance }} cannot complete checkpoints, so its Raft log keeps growing",
    whatToDo: "Run walraft status for the cause, and fix it before the disk fills.",
  },
  {
    name: "WalraftDataDirectoryLost",
    when: "walraft_data_directory_lost == 1",
    lasts: "0s",
    severity: "critical",
    summary: "The data directory of {{ $labels.instance }} is gone",
    whatToDo: "Replace the node. If it is the only one, try walraft backup before you stop it.",
  },
  {
    name: "WalraftSeparateClusters",
    when: "walraft_join_other_cluster == 1",
    lasts: "1m",
    severity: "critical",
    summary: "A --join address of {{ $labels.instance }} belongs to another cluster",
    whatToDo: "Run walraft status for the address. The two clusters share no data.",
  },
  {
    name: "WalraftClockSkew",
    when: `abs(walraft_clock_skew_seconds) > ${CLOCK_SKEW_MS_MAX / 1_000}`,
    lasts: "1m",
    severity: "warning",
    summary:
      "The clock on {{ $labels.instance }} differs from other nodes by {{ $value | humanizeDuration }}",
    whatToDo:
      "Synchronize the clocks, for example with NTP. Point-in-time recovery, timers and token expiry depend on them.",
  },
  {
    name: "WalraftDiskLow",
    when: `walraft_disk_free_bytes / walraft_disk_size_bytes < ${LOW_DISK_SHARE}`,
    lasts: "2m",
    severity: "warning",
    summary: "The disk on {{ $labels.instance }} has only {{ $value | humanizePercentage }} free",
    whatToDo: "Run walraft status --disk to see what uses the space. Free up space or enlarge the volume.",
  },
  {
    name: "WalraftDiskFilling",
    when: "predict_linear(walraft_disk_free_bytes[1h], 6 * 3600) < 0",
    lasts: "15m",
    severity: "warning",
    summary: "The disk on {{ $labels.instance }} will be full within 6 hours at the current rate",
    whatToDo: "Run walraft status --disk to see what uses the space. Free up space or enlarge the volume.",
  },
  {
    name: "WalraftDiskFull",
    when: "walraft_disk_full == 1",
    lasts: "0s",
    severity: "critical",
    summary: "The disk on {{ $labels.instance }} is full",
    whatToDo: "Free up disk space or lower --log-bytes. The node resumes automatically.",
  },
  {
    name: "WalraftDataOld",
    // Exclude the value 1e9, which means that the age of the node's data is unknown. Spare nodes report this
    // value, for example.
    when: "walraft_data_age_seconds > 30 < 1e9",
    lasts: "1m",
    severity: "warning",
    summary: "{{ $labels.instance }} lags behind by {{ $value | humanizeDuration }}",
    whatToDo: "Run walraft status, and check this node for a slow or full disk and a slow network.",
  },
  {
    name: "WalraftLeaderChanges",
    when: "max by (job, fleet_cluster) (delta(walraft_raft_term[15m])) > 3",
    lasts: "0s",
    severity: "warning",
    summary: "The leader is changing frequently",
    whatToDo:
      "Check for slow disks, packet loss and CPU starvation. If there are none, raise --election-timeout-ms.",
  },
  {
    name: "WalraftDamage",
    when: "increase(walraft_damage_not_repaired_total[15m]) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "{{ $labels.instance }} has corrupt data that no other node could repair",
    whatToDo:
      "Make sure that all nodes are running. If the alert persists, stop this node and run walraft verify on its data directory.",
  },
  {
    name: "WalraftMainThreadLate",
    // The histogram's highest bucket is 0.1 s.
    when: 'sum by (instance) (rate(walraft_timer_delay_seconds_bucket{le="0.1"}[5m])) / ' +
      "sum by (instance) (rate(walraft_timer_delay_seconds_count[5m])) < 0.99",
    lasts: "5m",
    severity: "warning",
    summary: "More than 1% of timers on {{ $labels.instance }} fire over 0.1 s late",
    whatToDo:
      "Give the machine more CPU, or move other workloads off it. A leader that falls behind triggers an election.",
  },
  {
    name: "WalraftStatementRefused",
    when: "max by (job, fleet_cluster) (walraft_refused_statements) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "A statement crashed or hung SQL executors and is quarantined",
    whatToDo: "Run walraft status to see the statement. Fix it, or the application that sends it.",
  },
  {
    name: "WalraftProceduresFailing",
    when: "sum by (job, fleet_cluster) (increase(walraft_procedure_unexpected_errors_total[5m])) > 0",
    lasts: "10m",
    severity: "warning",
    summary: "Procedures keep failing with unexpected errors",
    whatToDo:
      "Find the procedure and its error in the console. To reject a call deliberately, throw ProcedureError.",
  },
  {
    name: "WalraftTimersLate",
    when: "walraft_module_timer_late_seconds > 60",
    lasts: "5m",
    severity: "warning",
    summary: "A module timer is overdue by {{ $value | humanizeDuration }}",
    whatToDo:
      "Run walraft activity to see what holds the database's write lock, or which procedures are slow.",
  },
  {
    name: "WalraftTimersFail",
    when: "increase(walraft_module_timers_failed_total[15m]) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "Procedures started by timers are failing",
    whatToDo:
      "Search the leader's server log for timer_failed to find the database. CALL timers.list() there shows the error.",
  },
  {
    name: "WalraftArchiveConflict",
    when: "max by (job, fleet_cluster) (walraft_archive_conflict) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "Archiving has stopped because another cluster or a copy wrote to the archive",
    whatToDo:
      "Run walraft status for the cause. Stop the other cluster, then run walraft take-archive on the one to keep.",
  },
  {
    name: "WalraftArchiveBehind",
    when:
      "max by (job, fleet_cluster) (walraft_archive_behind_seconds) > 300 + max by (job, fleet_cluster) (walraft_archive_interval_seconds)",
    lasts: "0s",
    severity: "critical",
    summary: "The archive is {{ $value | humanizeDuration }} behind",
    whatToDo: "Run walraft status to see the object store's error, or which node has a different --archive.",
  },
  {
    name: "WalraftArchiveSlow",
    when: "max by (job, fleet_cluster) (walraft_archive_interval_seconds) > 900",
    lasts: "30m",
    severity: "warning",
    summary: "Busy databases are archived only every {{ $value | humanizeDuration }}",
    whatToDo: "Raise --archive-requests, or find out why the object store is slow.",
  },
  {
    name: "WalraftArchiveUnproven",
    when: "time() - max by (job, fleet_cluster) (walraft_archive_proven_timestamp_seconds) > 2 * 86400",
    lasts: "6h",
    severity: "warning",
    summary: "The archive has not been verified for two days",
    whatToDo:
      "Run walraft status to see what could not be verified. If there are many databases, raise --archive-requests.",
  },
  {
    name: "WalraftArchiveFlaw",
    when: "max by (job, fleet_cluster) (walraft_archive_flawed) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "Files in the archive were missing or corrupt",
    whatToDo:
      "Run walraft status to see the database and the file. Check whether anything else modifies or deletes objects there.",
  },
  {
    name: "WalraftFleetSuspended",
    when: "walraft_fleet_suspended == 1",
    lasts: "2m",
    severity: "critical",
    summary: "{{ $labels.instance }} serves no databases because of its cluster's state in the fleet",
    whatToDo: "Run walraft status for the cause and the fix.",
  },
  {
    name: "WalraftFleetStoreFailing",
    when: "max by (job, fleet_cluster) (walraft_fleet_store_failing) > 0",
    lasts: "2m",
    severity: "critical",
    summary:
      "The fleet's store is unavailable or needs a repair, so databases can be neither created nor moved",
    whatToDo:
      "Run walraft status for the store's error and its fix. Do not stop all nodes of a cluster until it is fixed.",
  },
  {
    name: "WalraftFleetMoveStuck",
    // A long series of moves can have some database paused in every sample, but rarely for this long.
    when: "walraft_fleet_paused_databases > 0",
    lasts: "5m",
    severity: "critical",
    summary: "A database on {{ $labels.instance }} is unavailable because its move is undecided",
    whatToDo:
      "Run walraft fleet to see the database, and check that both clusters can reach the fleet's store.",
  },
  {
    name: "WalraftFleetDatabaseLost",
    when: "max by (job, fleet_cluster) (walraft_fleet_lost_databases) > 0",
    lasts: "5m",
    severity: "critical",
    summary: "The cluster lacks databases that were moved to it",
    whatToDo: "Run walraft fleet to see them. Restore each from its former cluster's archive, or drop it.",
  },
  {
    name: "WalraftMountStandbyLost",
    // Only the leader has these series, so both sides ignore the instance. A lone mount that restarts after a crash
    // also polls, but only until its former lease expires.
    when:
      "max by (job, fleet_cluster, database) (max_over_time(walraft_mount_standby_seconds[7d])) > 60 unless " +
      "max by (job, fleet_cluster, database) (walraft_mount_standby_seconds)",
    lasts: "2m",
    severity: "warning",
    summary: "The mount of {{ $labels.database }} had a standby, and now has none",
    whatToDo:
      "Run walraft status to see the owner, and restart the other mount. If you removed it on purpose, silence this alert for 7 days.",
  },
  {
    name: "WalraftMountAtQuota",
    when: "max by (job, fleet_cluster, database) (walraft_mount_at_quota) > 0",
    lasts: "0s",
    severity: "critical",
    summary:
      "The mounted database {{ $labels.database }} is at its size quota, so its application's writes fail",
    whatToDo: "Raise the limit with walraft quota, or delete files or rows through the application.",
  },
  {
    name: "WalraftJobsWaiting",
    when: "max by (job, fleet_cluster, database) (walraft_job_oldest_due_seconds) > 900",
    lasts: "0s",
    severity: "warning",
    summary: "A due job in {{ $labels.database }} has waited {{ $value | humanizeDuration }} for a worker",
    whatToDo:
      "Run walraft jobs on that database to see the job's name. Restart its worker, or start more workers.",
  },
  {
    name: "WalraftReadsWait",
    when: "min_over_time(walraft_waiting_reads[5m]) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "Queries on {{ $labels.instance }} have been queuing for an executor for 5 minutes",
    whatToDo:
      "Run walraft activity to find slow queries. Add indexes, spread reads across nodes, or raise --readers.",
  },
  {
    name: "WalraftCertificateExpires",
    when: "walraft_certificate_left_seconds < 14 * 86400",
    lasts: "0s",
    severity: "warning",
    summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}",
    whatToDo:
      "Renew the certificate, for example with walraft certs, and replace the files. No restart is needed.",
  },
  {
    name: "WalraftCertificateUnusable",
    when: "walraft_certificate_unusable == 1",
    lasts: "5m",
    severity: "warning",
    summary: "The TLS files of {{ $labels.instance }} would not work after a restart",
    whatToDo: "Do not restart the node. Run walraft status for the reason, and correct the files.",
  },
];

/** Returns the rules as YAML. Strings are quoted as JSON, which is valid YAML. */
export function prometheusAlerts(): string {
  const rules = RULES.map(({ name, when, lasts, severity, summary, whatToDo }) => `      - alert: ${name}
        expr: ${JSON.stringify(when)}
        for: ${lasts}
        labels:
          severity: ${severity}
        annotations:
          summary: ${JSON.stringify(summary)}
          description: ${JSON.stringify(whatToDo)}
`);
  return `# Requires a scrape job named "walraft" that targets every node, with a token if the cluster uses them.
groups:
  - name: walraft
    rules:
${rules.join("")}`;
}
