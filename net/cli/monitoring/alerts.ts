/** Generates Prometheus alerting rules. */
import { command, EXIT } from "../command.ts";

export const ALERTS = command({
  name: "alerts",
  summary: "print alert rules for Prometheus",
  args: [],
  options: [],
  notes:
    `YAML to name under rule_files in Prometheus' configuration. Each alert says what to do. The rules expect a scrape job
named walraft.`,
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

const RULES: readonly Alert[] = [
  {
    name: "WalraftNoLeader",
    // Unreachable nodes have no metrics, and an empty sum has no value, so `up` supplies a zero.
    when: '(sum by (job) (walraft_is_leader) or 0 * sum by (job) (up{job="walraft"})) == 0',
    lasts: "30s",
    severity: "critical",
    summary: "No node leads: nothing can be written",
    whatToDo: "Run walraft status: it names the members that are silent. Start them again.",
  },
  {
    name: "WalraftNodeDown",
    when: 'up{job="walraft"} == 0',
    lasts: "1m",
    severity: "warning",
    summary: "{{ $labels.instance }} does not answer",
    whatToDo: "Read the end of its log and start it again, before another node fails.",
  },
  {
    name: "WalraftMemberSilent",
    when: "walraft_member_silence_seconds > 10",
    lasts: "30s",
    severity: "warning",
    summary: "The leader, {{ $labels.instance }}, has not heard a member for {{ $value | humanizeDuration }}",
    whatToDo: "Run walraft status: it names the member, why it takes no part, and what to do.",
  },
  {
    name: "WalraftDiskFull",
    when: "walraft_disk_full == 1",
    lasts: "0s",
    severity: "critical",
    summary: "The disk of {{ $labels.instance }} is full",
    whatToDo: "Make room on that disk, or lower --log-bytes. The node goes on by itself.",
  },
  {
    name: "WalraftDataOld",
    // A value of 1e9 means that the age is unknown, as on a spare.
    when: "walraft_data_age_seconds > 30 < 1e9",
    lasts: "1m",
    severity: "warning",
    summary: "{{ $labels.instance }} lags behind by {{ $value | humanizeDuration }}",
    whatToDo:
      "Run walraft status. Look at the disk and the network of this node: one of them is too slow, or full.",
  },
  {
    name: "WalraftLeaderChanges",
    when: "max by (job) (delta(walraft_raft_term[15m])) > 3",
    lasts: "0s",
    severity: "warning",
    summary: "The leader changes again and again",
    whatToDo:
      "Look for slow disks, a lossy network, or machines without processor time; else raise --election-timeout-ms.",
  },
  {
    name: "WalraftDamage",
    when: "increase(walraft_damage_not_repaired_total[15m]) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "{{ $labels.instance }} holds damaged data that no member could repair",
    whatToDo:
      "See that all members run. If it goes on, stop this node and run walraft verify on its data folder.",
  },
  {
    name: "WalraftMainThreadLate",
    // The histogram's highest bucket is 0.1 s.
    when: 'sum by (instance) (rate(walraft_timer_delay_seconds_bucket{le="0.1"}[5m])) / ' +
      "sum by (instance) (rate(walraft_timer_delay_seconds_count[5m])) < 0.99",
    lasts: "5m",
    severity: "warning",
    summary: "On {{ $labels.instance }} more than 1 in 100 timers is over 0.1 s late",
    whatToDo: "Give the machine more processor time, or move other programs away: a late leader is replaced.",
  },
  {
    name: "WalraftStatementRefused",
    when: "max by (job) (walraft_refused_statements) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "A statement has ended processes that run SQL, and is refused",
    whatToDo: "Run walraft status: it shows the statement. Change it, or the program that sends it.",
  },
  {
    name: "WalraftTimersLate",
    when: "walraft_module_timer_late_seconds > 60",
    lasts: "5m",
    severity: "warning",
    summary: "The timer of a module has been due for {{ $value | humanizeDuration }}",
    whatToDo:
      "Run walraft activity: it shows who has the writer of its database, or that procedures take long.",
  },
  {
    name: "WalraftTimersFail",
    when: "increase(walraft_module_timers_failed_total[15m]) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "Procedures that timers run have failed",
    whatToDo:
      "Look for timer_failed in the log of the leader: it names database and procedure. CALL timers.list() there shows the error.",
  },
  {
    name: "WalraftArchiveConflict",
    when: "max by (job) (walraft_archive_conflict) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "Archiving has stopped because another cluster or a copy wrote to the archive",
    whatToDo:
      "Run walraft status for the cause. Stop the other cluster, then run walraft take-archive on the one to keep.",
  },
  {
    name: "WalraftArchiveBehind",
    when:
      "max by (job) (walraft_archive_behind_seconds) > 300 + max by (job) (walraft_archive_interval_seconds)",
    lasts: "0s",
    severity: "critical",
    summary: "The archive lacks the changes of the last {{ $value | humanizeDuration }}",
    whatToDo: "Run walraft status: it says what the store answers, or which member has another --archive.",
  },
  {
    name: "WalraftArchiveSlow",
    when: "max by (job) (walraft_archive_interval_seconds) > 900",
    lasts: "30m",
    severity: "warning",
    summary: "Busy databases are archived every {{ $value | humanizeDuration }}",
    whatToDo: "Raise --archive-requests, or see why the store is slow.",
  },
  {
    name: "WalraftArchiveUnproven",
    when: "time() - max by (job) (walraft_archive_proven_timestamp_seconds) > 2 * 86400",
    lasts: "6h",
    severity: "warning",
    summary: "No check has restored the archive for two days",
    whatToDo:
      "Run walraft status: it names what could not be checked. With many databases, raise --archive-requests.",
  },
  {
    name: "WalraftArchiveFlaw",
    when: "max by (job) (walraft_archive_flawed) > 0",
    lasts: "0s",
    severity: "critical",
    summary: "Files in the archive were missing or corrupt",
    whatToDo:
      "Run walraft status: it names the database and the file. See who else changes or removes objects there.",
  },
  {
    name: "WalraftReadsWait",
    when: "min_over_time(walraft_waiting_reads[5m]) > 0",
    lasts: "0s",
    severity: "warning",
    summary: "Queries have waited for a free process on {{ $labels.instance }} for 5 minutes",
    whatToDo:
      "Run walraft activity: it shows the slow ones. Add indexes, spread reads over all nodes, or raise --readers.",
  },
  {
    name: "WalraftCertificateExpires",
    when: "walraft_certificate_left_seconds < 14 * 86400",
    lasts: "0s",
    severity: "warning",
    summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}",
    whatToDo: "Make a new one, with walraft certs or as before, and replace the files: no restart is needed.",
  },
];

/** Returns the rules as YAML. Strings are quoted as JSON, which is valid YAML. */
export function prometheusAlerts(): string {
  const rules = RULES.map(({ name, when, lasts, severity, summary, whatToDo }) =>
    `      - alert: ${name}
        expr: ${JSON.stringify(when)}
        for: ${lasts}
        labels:
          severity: ${severity}
        annotations:
          summary: ${JSON.stringify(summary)}
          description: ${JSON.stringify(whatToDo)}
`
  );
  return `# Needs a scrape job "walraft" with all nodes as targets, and their token where there is one.
groups:
  - name: walraft
    rules:
${rules.join("")}`;
}
