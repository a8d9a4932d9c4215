/** Every event of the server log, with its level and meaning. `deno task docs` turns this file into a reference page. */

/**
 * - `error`: data or a guarantee is at risk, or the node cannot do its work.
 * - `warn`: something failed or is misconfigured, and the node works around it.
 * - `info`: a routine change, or the end of a problem.
 * - `debug`: useful only for troubleshooting.
 */
export type LogLevel = "debug" | "info" | "warn" | "error";

type EventTable = Readonly<Record<string, readonly [level: LogLevel, meaning: string]>>;

const LIFECYCLE = {
  started: ["info", "The node accepts requests."],
  stopping: ["info", "The node began to shut down."],
  stopped: ["info", "The node finished shutting down."],
  shutdown_timed_out: ["warn", "The shutdown took too long, so the node exits with code 1."],
  fatal: ["error", "The node cannot continue and exits."],
  cluster_founded: ["info", "The node bootstrapped a new cluster."],
  waits_for_cluster: ["info", "A starting node is waiting for the other nodes."],
  way_back_kept: ["info", "The cluster started on version 0.1, and keeps that version's SQLite build."],
  few_files: ["warn", "The limit on open files lowers the number of connections; raise `ulimit -n`."],
  permission_missing: ["warn", "A Deno permission is missing, so a feature is off."],
  host_unidentified: [
    "warn",
    "The node cannot identify its machine, so archiving may resume late after a crash.",
  ],
  file_moved: ["warn", "A file had the name of the disk reserve, so the node renamed it."],
  log_lines_dropped: [
    "error",
    "The reader of standard error stalled, and lines were dropped. Check the log collector.",
  ],
} satisfies EventTable;

const REPLICATION = {
  became_leader: ["info", "The node became the leader."],
  stepped_down: ["info", "The node is no longer the leader."],
  became_follower: ["debug", "The node became a follower."],
  campaign_started: ["debug", "The node started an election."],
  standing_down: ["debug", "The leader is giving up leadership."],
  leadership_returned: ["info", "The leader transferred leadership to a preferred node."],
  transfer_aborted: ["debug", "A leadership transfer was abandoned."],
  quorum_lost: ["error", "The node cannot reach a majority of the voters."],
  quorum_regained: ["info", "The node can reach a majority again."],
  two_leaders: ["error", "Two nodes claimed to lead the same term, which means that they share a node ID."],
  fork_detected: ["error", "The node's Raft log diverged from the leader's."],
  fork_judged: ["error", "The node determined which of two diverged Raft logs is correct."],
  append_malformed: ["debug", "The node ignored an invalid append message."],
  reply_malformed: ["debug", "The leader ignored an invalid reply."],
  patches_started: ["info", "A follower's link is slow, so the leader sends it page patches."],
  patches_stopped: ["info", "The leader sends a follower whole pages again."],
  patch_rejected: ["debug", "A follower could not apply a page patch."],
  large_commit_begun: ["debug", "The leader began to replicate a large transaction in parts."],
  large_commit_voided: ["info", "An unfinished large transaction was discarded."],
  snapshot_wanted: ["debug", "A follower needs a snapshot."],
  snapshot_announced: ["debug", "The leader offered a snapshot to a follower."],
  snapshot_begun: ["debug", "The node began to send a snapshot."],
  snapshot_fetched: ["debug", "The node downloaded a snapshot."],
  snapshot_installed: ["info", "The node installed a snapshot."],
  snapshot_attempt_failed: ["warn", "An attempt to install a snapshot failed."],
} satisfies EventTable;

const MEMBERSHIP = {
  member_added: ["info", "A node was added to the cluster."],
  member_removed: ["info", "A node was removed from the cluster."],
  member_changed: ["debug", "A node's role, address or settings changed."],
  member_promoted: ["info", "A node caught up and was promoted."],
  promotion_failed: ["warn", "A node could not be promoted."],
  member_found: ["info", "A node was found at a different Raft address than the recorded one."],
  member_too_old: ["warn", "A node's version cannot read new Raft log entries; upgrade it."],
  membership_appended: ["debug", "A membership change was appended to the Raft log."],
  membership_reverted: ["debug", "An uncommitted membership change was undone."],
  members_not_recorded: ["warn", "The node could not save its peers' addresses, which recovery uses."],
  addresses_not_announced: ["warn", "The node could not announce its addresses to the cluster."],
  node_unreachable: ["warn", "A node stopped responding."],
  node_reachable: ["info", "A node responds again."],
  peer_connected: ["debug", "The node connected to a peer."],
  peer_connection_lost: ["debug", "An outgoing peer connection ended."],
  peer_unreachable: ["debug", "The node could not connect to a peer."],
  peer_refused: [
    "warn",
    "The handshake with a peer was rejected. Check the Raft port and `--advertise-raft`.",
  ],
  peer_accepted: ["debug", "The node accepted a peer's connection."],
  peer_accepted_lost: ["debug", "An incoming peer connection ended."],
  peer_not_accepted: ["debug", "An incoming peer connection failed."],
  peer_accept_failed: ["warn", "The Raft port could not accept a connection."],
  peer_listener_full: ["warn", "The Raft port has too many connections, so the node closed one."],
  access_refused: ["warn", "The node rejected a peer's secret or certificate."],
} satisfies EventTable;

const STORAGE = {
  problem_found: ["error", "A health check failed. The event gives the fix."],
  problem_resolved: ["info", "A health check passes again."],
  disk_full: ["error", "The disk is full, so the node rejects writes."],
  disk_has_room: ["info", "The disk has free space again."],
  history_shortened: ["warn", "The disk has too little space, so the oldest history is discarded early."],
  log_append_stalled: ["warn", "The node is temporarily unable to append to its Raft log."],
  log_append_resumed: ["debug", "The node appends to its Raft log again."],
  log_undo_failed: ["error", "The node could not remove the remains of a failed append from its Raft log."],
  log_limit_reached: ["warn", "The Raft log reached `--log-bytes`, so history is discarded early."],
  log_trimmed: ["debug", "Old entries were removed from the Raft log."],
  log_truncated: ["debug", "Uncommitted entries were removed from the end of the Raft log."],
  log_tail_cut: ["warn", "At startup, the node removed an incomplete write from the end of its Raft log."],
  log_restarted: ["info", "The Raft log was restarted at a snapshot."],
  format_raised: ["info", "The previous release can no longer open the data directory."],
  index_range_started: ["info", "The Raft log skipped to a new range of indexes."],
  checkpoint_done: ["debug", "A checkpoint copied pages into a database file."],
  backup_failed: ["warn", "The node cut off a backup download because of an error."],
  views_expired: ["warn", "Reads that held old pages for too long were expired."],
  scrub_done: ["debug", "A background pass over the stored data finished."],
  log_damaged: ["error", "The Raft log is corrupt. The node tries to recover from its peers."],
  log_repaired: ["info", "Corrupt Raft log entries were replaced from a peer."],
  log_rebuilt: ["info", "The node rebuilt its data from a peer's snapshot."],
  rebuild_waits: ["warn", "A node with a corrupt Raft log is waiting for a peer that has the data."],
  damage_found: ["error", "The node found corrupt data, and tries to repair it from a peer."],
  damage_repaired: ["info", "Corrupt data was repaired."],
  damage_not_repaired: ["error", "Corrupt data could not be repaired. The node keeps trying."],
  repair_refused: ["warn", "A peer did not provide the data for a repair."],
} satisfies EventTable;

const DATABASES = {
  database_created: ["info", "A database was created from a template on first use."],
  database_not_created: ["warn", "A database could not be created on first use."],
  name_not_recorded: ["warn", "A database's name could not be recorded as used. The leader retries."],
  branch_copied: ["info", "A branch received its own copy of the data."],
  branch_not_copied: ["warn", "Copying a branch failed. The node retries."],
  mount_started: ["info", "`walraft mount` became the owner of its databases."],
  mount_ended: ["info", "A mount's lease was released, expired, was canceled or could not be stored."],
  mount_recorded: ["info", "The databases or patterns of a mount with `--files` were recorded or changed."],
  erasure_began: ["info", "An administrator began to erase a database's deleted data and history."],
  erasure_blocked: ["warn", "A step of an erasure failed. `walraft erase --status` shows what is left."],
  erasure_done: ["info", "Every member and the archive have confirmed an erasure."],
  database_unmarked: ["info", "An administrator allowed SQL writes to an externally written database."],
  indexes_rebuilt: [
    "info",
    "A write rebuilt the expression, partial and generated-column indexes that another SQLite version had computed.",
  ],
  deleted_data_kept: [
    "warn",
    "A write did not overwrite the pages that it freed, because they might not fit or be corrupt. Logged once per database.",
  ],
  rolled_back: ["info", "A database was rolled back to an earlier point in time."],
  restore_partly_checked: [
    "warn",
    "A restore rebuilt an index, found an index or column that needs a repair, or could check a table only partly.",
  ],
  tokens_restored: ["warn", "A restore changed the cluster's tokens. Review them as the event advises."],
  quotas_unreadable: ["error", "For ten seconds, the node could not read the quotas."],
  own_tables_unreadable: [
    "error",
    "For ten seconds, the node could not read the list of databases that have system tables.",
  ],
  own_tables_not_unlisted: ["warn", "A stale row remains in the list of databases that have system tables."],
  history_holds_unreadable: [
    "error",
    "For ten seconds, the node could not read which history consumers and replicas need.",
  ],
  history_not_held: ["warn", "A consumer's or replica's hold on history could not be renewed."],
  consumer_expired: [
    "error",
    "A change feed consumer fell too far behind, and lost changes that it had not read.",
  ],
  consumers_not_retired: ["warn", "The consumers of a database could not be removed. The leader retries."],
} satisfies EventTable;

const STATEMENTS = {
  slow_statement: ["info", "A statement took at least `--slow`. A node logs up to ten every ten seconds."],
  slow_statements_left_out: ["info", "The number of `slow_statement` events that the rate limit suppressed."],
  write_lock_contended: [
    "info",
    "A database's transactions keep waiting for the write lock; concurrent transactions may help. Logged at most daily.",
  ],
  statement_refused: [
    "warn",
    "A statement repeatedly ended its executor, so the node rejects it for a while.",
  ],
  executor_replaced: [
    "warn",
    "A process that runs SQL crashed or hung, and the node reran its other statements.",
  ],
  executor_heap_exceeded: [
    "warn",
    "An executor of the compiled binary exceeded its share of `--memory`, and exits.",
  ],
  short_statements_off: ["warn", "Short statements cannot run on the main thread, so they run in executors."],
  short_session_failed: ["debug", "A database's connection for short statements failed and was discarded."],
  idempotency_key_ignored: ["warn", "A request sent an idempotency key to a route that does not use one."],
  procedure_failed: [
    "warn",
    "A procedure threw an unexpected error. The warning is rate-limited and has no values; a `debug` event has the full message.",
  ],
  procedure_failures_left_out: [
    "warn",
    "The number of `procedure_failed` events that the rate limit suppressed.",
  ],
  procedure_printed: ["debug", "A procedure printed output."],
  timer_failed: ["warn", "A timer started failing. The leader logs the full error."],
  timer_late: ["warn", "A timer is ten seconds late."],
  timer_events_left_out: ["warn", "The number of timer events that the rate limit suppressed."],
  timers_unreadable: ["error", "For ten seconds, the leader could not read the timers, so they may not run."],
} satisfies EventTable;

const ARCHIVE = {
  archive_failed: ["error", "Archiving failed, so new changes are not being archived."],
  archive_resumed: ["info", "Archiving works again."],
  archive_conflict: ["error", "The archive has another cluster's changes."],
  archive_lost: ["error", "Archived data disappeared from the store."],
  archive_flaw: ["error", "Verification found a missing or corrupt file in the archive."],
  archive_checked: ["info", "The daily verification of the archive finished."],
  archive_credentials_failed: [
    "warn",
    "The store's credentials could not be refreshed, so the node uses the old ones until they expire.",
  ],
  archive_credentials_refreshed: ["info", "The store's credentials were refreshed after a failure."],
} satisfies EventTable;

const FLEETS = {
  database_moved: ["info", "A database moved to or from this cluster."],
  move_aborted: ["warn", "A move was aborted, and the database stays where it was."],
  database_lost: [
    "error",
    "The fleet assigns a database to this cluster, but the cluster does not have its data.",
  ],
  relay_failed: [
    "warn",
    "This node cannot connect to a node of another cluster, in order to relay requests.",
  ],
  fleet_copy_running: ["error", "Another running cluster has this cluster's identity."],
  fleet_store_incomplete: [
    "error",
    "The fleet's store has lost objects or is being repaired, so no database can be created or moved.",
  ],
  fleet_check_failed: [
    "error",
    "At startup, the cluster could not compare its databases with the fleet's store.",
  ],
} satisfies EventTable;

const ACCESS = {
  secret_weak: ["warn", "A secret is easy to guess."],
  token_file_changed: ["info", "The token file was reloaded."],
  token_file_unusable: ["warn", "The changed token file is invalid, so the previous tokens remain valid."],
  certificate_changed: ["info", "A certificate was reloaded."],
  certificate_unusable: ["warn", "The changed certificate is invalid, so the previous one remains in use."],
  certificate_expires: ["warn", "A certificate expires within 30 days."],
  cors_origin_ignored: ["warn", "A `--cors-origin` value has no effect."],
  call_forbidden: ["debug", "A user's token does not grant a procedure call."],
  jwks_loaded: ["info", "The identity provider's keys were loaded."],
  jwks_unavailable: ["warn", "The identity provider's keys could not be fetched."],
  jwks_claim_editable: ["warn", "A grant depends on a claim that users may be able to edit."],
  jwks_groups_unfiltered: ["warn", "A grant uses a groups claim without a prefix filter."],
  jwks_database_repeated: [
    "warn",
    "`--jwks-database` was given more than once, and only the last value applies.",
  ],
} satisfies EventTable;

const CONNECTIONS = {
  http_request_failed: ["error", "An HTTP request failed with an internal error."],
  line_request_failed: ["error", "A line protocol request failed with an internal error."],
  dqlite_request_failed: ["error", "A dqlite request failed with an internal error."],
  mysql_command_failed: ["error", "A MySQL command failed with an internal error."],
  pages_request_failed: ["error", "A gRPSQLite request failed with an internal error."],
  http_accept_failed: ["warn", "The HTTP port could not accept a connection."],
  line_accept_failed: ["warn", "The line protocol's port could not accept a connection."],
  dqlite_accept_failed: ["warn", "The dqlite port could not accept a connection."],
  mysql_accept_failed: ["warn", "The MySQL port could not accept a connection."],
  pages_accept_failed: ["warn", "The gRPSQLite port could not accept a connection."],
  serving_process_started: ["info", "A serving process started."],
  serving_process_ended: ["info", "A serving process ended as planned."],
  serving_process_lost: ["warn", "A serving process ended unexpectedly."],
  serving_processes_off: ["warn", "The node runs without serving processes. The event gives the reason."],
} satisfies EventTable;

/** The events by their heading in the reference. */
export const EVENT_GROUPS: Readonly<Record<string, EventTable>> = {
  "Starting and stopping": LIFECYCLE,
  "Elections and replication": REPLICATION,
  "Membership and peer connections": MEMBERSHIP,
  "Storage and repair": STORAGE,
  "Databases": DATABASES,
  "Statements, procedures and timers": STATEMENTS,
  "Archive": ARCHIVE,
  "Fleets": FLEETS,
  "Access": ACCESS,
  "Client connections": CONNECTIONS,
};

export type EventName =
  | keyof typeof LIFECYCLE
  | keyof typeof REPLICATION
  | keyof typeof MEMBERSHIP
  | keyof typeof STORAGE
  | keyof typeof DATABASES
  | keyof typeof STATEMENTS
  | keyof typeof ARCHIVE
  | keyof typeof FLEETS
  | keyof typeof ACCESS
  | keyof typeof CONNECTIONS;

export const LOG_EVENTS: Readonly<Record<EventName, EventTable[string]>> = {
  ...LIFECYCLE,
  ...REPLICATION,
  ...MEMBERSHIP,
  ...STORAGE,
  ...DATABASES,
  ...STATEMENTS,
  ...ARCHIVE,
  ...FLEETS,
  ...ACCESS,
  ...CONNECTIONS,
};
