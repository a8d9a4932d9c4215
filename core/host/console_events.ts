import type { EventSink } from "../base/ports.ts";
import { truncateStrings } from "../base/text/truncate.ts";
import { writeLogLine } from "./server_log.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";
export type LogFormat = "text" | "json";

const ORDER: readonly LogLevel[] = ["debug", "info", "warn", "error"];

/**
 * The log level of each event. An event that is missing from this table is logged at `warn`, so an accidental
 * omission does not hide it.
 */
const LEVELS: Readonly<Record<string, LogLevel>> = {
  // Events that are useful only for troubleshooting.
  append_malformed: "debug",
  became_follower: "debug",
  call_forbidden: "debug",
  campaign_started: "debug",
  checkpoint_done: "debug",
  log_append_resumed: "debug",
  log_trimmed: "debug",
  log_truncated: "debug",
  member_changed: "debug",
  membership_appended: "debug",
  membership_reverted: "debug",
  patch_rejected: "debug",
  peer_accepted: "debug",
  peer_accepted_lost: "debug",
  peer_connected: "debug",
  peer_connection_lost: "debug",
  peer_not_accepted: "debug",
  peer_unreachable: "debug",
  procedure_printed: "debug",
  reply_malformed: "debug",
  scrub_done: "debug",
  short_session_failed: "debug",
  snapshot_announced: "debug",
  snapshot_begun: "debug",
  large_commit_begun: "debug",
  large_commit_voided: "info",
  snapshot_fetched: "debug",
  snapshot_wanted: "debug",
  standing_down: "debug",
  transfer_aborted: "debug",

  archive_checked: "info",
  archive_credentials_refreshed: "info",
  branch_copied: "info",
  database_moved: "info",
  engine_kept: "info",
  log_readable_by_older_versions: "info",
  log_restarted: "info",
  patches_started: "info",
  patches_stopped: "info",
  started: "info",
  serving_process_started: "info",
  serving_process_ended: "info",
  stopping: "info",
  stopped: "info",
  way_back_kept: "info",
  waits_for_cluster: "info",
  cluster_founded: "info",
  became_leader: "info",
  stepped_down: "info",
  member_added: "info",
  member_removed: "info",
  member_promoted: "info",
  leadership_returned: "info",
  snapshot_installed: "info",
  log_rebuilt: "info",
  log_repaired: "info",
  disk_has_room: "info",
  problem_resolved: "info",
  quorum_regained: "info",
  node_reachable: "info",
  slow_statement: "info",
  slow_statements_left_out: "info",
  certificate_changed: "info",
  token_file_changed: "info",
  damage_repaired: "info",
  addresses_not_announced: "warn",
  archive_credentials_failed: "warn",
  consumer_expired: "warn",
  consumers_not_retired: "warn",
  damage_found: "warn",
  damage_not_repaired: "warn",
  disk_full: "warn",
  log_append_stalled: "warn",
  log_damaged: "warn",
  log_limit_reached: "warn",
  rebuild_waits: "warn",
  snapshot_attempt_failed: "warn",
  views_expired: "warn",
  procedure_failed: "warn",
  procedure_failures_left_out: "warn",
  promotion_failed: "warn",
  node_unreachable: "warn",
  peer_refused: "warn",
  access_refused: "warn",
  cors_origin_ignored: "warn",
  idempotency_key_ignored: "warn",
  idempotency_key_reused: "warn",
  old_behavior_kept: "warn",
  mysql_account_ambiguous: "warn",
  mysql_grants_unreviewed: "warn",
  few_files: "warn",
  host_unidentified: "warn",
  permission_missing: "warn",
  secret_weak: "warn",
  shutdown_timed_out: "warn",
  jwks_groups_unfiltered: "warn",
  jwks_copy_granted: "warn",
  jwks_claim_editable: "warn",
  signed_tokens_unrestricted: "warn",
  certificate_expires: "warn",
  certificate_unusable: "warn",
  token_file_unusable: "warn",
  jwks_database_repeated: "warn",
  database_created: "info",
  database_not_created: "warn",
  name_not_recorded: "warn",
  jwks_loaded: "info",
  jwks_unavailable: "warn",
  log_tail_cut: "warn",
  option_renamed: "warn",
  old_folder_accepted: "warn",
  executor_replaced: "warn",
  serving_process_lost: "warn",
  serving_processes_off: "warn",
  statement_refused: "warn",

  http_request_failed: "error",
  line_request_failed: "error",
  dqlite_request_failed: "error",
  mysql_command_failed: "error",
  pages_request_failed: "error",
  archive_conflict: "error",
  archive_lost: "error",
  log_lines_dropped: "error",
  problem_found: "error",
  quorum_lost: "error",
  fork_detected: "error",
  fork_judged: "error",
  fatal: "error",
};

/**
 * The former names of renamed events. Such an event is logged once under each name, so that existing alerts
 * keep working. The exception is text output on a terminal, which prints one line and lists the former names
 * in a field.
 */
const FORMER_NAMES: Readonly<Record<string, readonly string[]>> = {
  dqlite_accept_failed: ["wire_accept_failed"],
  dqlite_request_failed: ["wire_request_failed"],
  executor_replaced: ["sql_worker_replaced"],
  short_session_failed: ["short_writes_session_failed"],
  short_statements_off: ["short_reads_off", "short_writes_off"],
  waits_for_cluster: ["join_waits"],
};

/**
 * Writes events as lines on standard error: `2026-01-31T12:00:00.000Z became_leader term=3 level=info`. The level comes last because
 * programs read the time, the event and its fields by position.
 */
export class ConsoleEvents implements EventSink {
  readonly #least: number;
  readonly #format: LogFormat;
  readonly #isInteractive: boolean;

  constructor(level: LogLevel, format: LogFormat, isTerminal: boolean = Deno.stderr.isTerminal()) {
    this.#isInteractive = isTerminal && format === "text";
    this.#least = ORDER.indexOf(level);
    this.#format = format;
  }

  event(name: string, facts: Record<string, unknown>, level: LogLevel = LEVELS[name] ?? "warn"): void {
    if (ORDER.indexOf(level) < this.#least) return;
    const shown = truncateStrings(facts);
    const formerNames = FORMER_NAMES[name] ?? [];
    if (this.#isInteractive && formerNames.length > 0) {
      return this.#write(level, name, { ...shown, formerly: formerNames.join("/") });
    }
    this.#write(level, name, shown);
    for (const former of formerNames) this.#write(level, former, { ...shown, now_called: name });
  }

  #write(level: LogLevel, name: string, facts: Record<string, unknown>): void {
    const time = new Date().toISOString();
    if (this.#format === "json") {
      writeLogLine(JSON.stringify({ time, level, event: name, ...facts }));
    } else {
      const words = Object.entries(facts).map(([key, value]) => `${key}=${text(value)}`);
      writeLogLine([time, name, ...words, `level=${level}`].join(" "));
    }
  }
}

function text(value: unknown): string {
  if (typeof value !== "string") return JSON.stringify(value) ?? "undefined";
  return /^[\w.:/-]*$/.test(value) ? value : JSON.stringify(value);
}
