import { KIB, MIB } from "./units.ts";

/** Limits on statements, results, transactions and the SQLite engine. */
export const SQL_LIMITS = {
  /**
   * Maximum number of statements that are tracked because they were running when an executor crashed. Every
   * incoming statement is checked against them.
   */
  suspectsMax: 256,
  /** Time after which a node forgets that a statement crashed an executor. */
  suspectMsMax: 3_600_000,
  /** Time for which all nodes reject a statement that crashed two executors. It outlasts client retries, which come within seconds. */
  statementRefusedMs: 300_000,

  /** Maximum size of one SQL statement. Generated scripts can exceed SQLite's traditional default of 1,000,000 bytes. */
  statementBytesMax: 4 * MIB,
  /** Maximum number of statements in a batch, which runs as one transaction and blocks other writes to its database. */
  statementsPerBatchMax: 100_000,
  /** Maximum number of parameters in a statement, as in SQLite's default. */
  parametersPerStatementMax: 32_766,
  /** Maximum number of rows in a result that is buffered in memory. To read more, use a row stream or the MySQL protocol. */
  resultRowsMax: 1_000_000,
  /**
   * Maximum encoded size of a result that is buffered in memory, and of one row of a spooled result. To read more, use
   * a row stream, `backup` or the MySQL protocol.
   */
  resultBytesMax: 64 * MIB,
  /** Maximum number of results and backups that a node spools to disk at a time. Each uses an open file, and memory for one part. */
  spooledResultsMax: 32,
  /** Size at which a part of a spooled result ends. A client that stops reading holds one part in memory. */
  spoolPartBytes: 256 * KIB,
  /** Number of values at which a part of a spooled result ends. The main thread converts this many in a few milliseconds. */
  spoolPartValues: 16_384,
  /**
   * Each part restarts the default timeout of a spooled query, until the result is this many times as large as its
   * database. A runaway join therefore still times out.
   */
  spoolRenewalFactor: 8,
  /** Maximum total time of a spooled query with the default timeout, or of spooling a backup, because it occupies an executor. */
  spoolMsMax: 3_600_000,
  /** Time after which a node deletes a spooled result that is not being read, for example because the client's node failed. */
  spoolIdleMsMax: 120_000,
  /** Maximum time that a row stream waits for its client. A slow one seems paused until it has read megabytes of socket buffers. */
  rowStreamPauseMsMax: 86_400_000,
  /** Default time limit for a statement, so that a runaway statement cannot occupy an executor indefinitely. */
  statementMsMax: 30_000,
  /**
   * Maximum memory for the rows in one diff response, about 50,000 short rows. Further rows are only counted,
   * unless the diff is streamed.
   */
  diffRowBytesMax: 8 * MIB,
  /** Maximum number of log entries in one history response. The main thread lists this many in a few milliseconds. */
  historyEntriesMax: 2_000,
  /** Default number of changes in one change feed response. */
  changesDefault: 1_000,
  /** Maximum number of changes in one change feed response, which an executor builds in memory. */
  changesMax: 10_000,
  /** Approximate maximum size of the rows in one change feed response. A larger row is sent alone. */
  changeBytesMax: 4 * MIB,
  /** Maximum number of unchanged rows and pages that one change feed request passes, for example after VACUUM. */
  changeStepsMax: 1_000_000,
  /** Maximum duration of a long poll for changes. It stays below the 60 s timeout that is common in proxies. */
  changeWaitMsMax: 30_000,
  /** Maximum size of a text or blob value shown in a diff. Longer values are truncated so that even the widest row fits in a response. */
  diffValueBytesMax: 4 * KIB,

  /** Size above which a transaction's changed pages, and separately its temporary files, spill to disk. */
  spillAfterBytes: 8 * MIB,
  /** Maximum size of one log entry of a spilled transaction. Writes to other databases wait behind a few of them. */
  transactionPartBytesMax: MIB,
  /** Maximum number of such entries that wait for a majority. */
  transactionPartsInFlightMax: 4,
  /** Maximum size of a transaction that is held in memory, because it cannot spill. */
  transactionBytesMax: 256 * MIB,

  /** Maximum idle time between the statements of an interactive transaction while it blocks other writers. */
  transactionIdleMsMax: 10_000,
  /** How long a shutdown or a planned leadership transfer waits for open transactions. New transactions wait too, so this is well below their default timeout. */
  drainMsMax: 5_000,
  /** Maximum duration of an interactive transaction that blocks other writers, excluding the time that its statements run. */
  transactionMsMax: 60_000,
  /** Maximum number of transactions that the leader holds for clients of other nodes. One that has not written uses a few KiB. */
  remoteTransactionsMax: 4_096,
  /**
   * Maximum duration of a transaction that is read-only or blocks no writer. Reading a spooled result restarts it. An
   * open transaction prevents Raft log compaction.
   */
  transactionAloneMsMax: 600_000,
  /**
   * Maximum size of the queries that a transaction records for conflict detection before its first write. All
   * connections and streams of a node together use at most 256 MiB.
   */
  transactionReadsBytesMax: 32 * KIB,
  /**
   * Maximum total size of the query results that a transaction records for conflict detection. Hashing this
   * much blocks the main thread for a few milliseconds.
   */
  transactionAnswersBytesMax: 4 * MIB,
  /**
   * Memory for the query results that all transactions on a node keep for conflict detection. Results that do
   * not fit are hashed instead, which takes more CPU time.
   */
  transactionResultsBytesMax: 4 * MIB,
  /**
   * A concurrent transaction takes the write lock when its statements and results exceed this size. Its commit replays
   * all of them while other writers wait.
   */
  journalBytesMax: 256 * KIB,
  /** A concurrent transaction takes the write lock when its statements have run for this long, for the same reason. */
  journalMsMax: 1_000,
  /** Memory for the statements of all concurrent transactions on a node. Further transactions take the write lock. */
  journalsBytesMax: 64 * MIB,
  /**
   * A concurrent transaction takes the write lock after this many writes, because each statement must repeat the earlier
   * writes to its tables.
   */
  rehearsedWritesMax: 64,
  /** A concurrent transaction takes the write lock for a statement that changes more rows, which would be slow to repeat. */
  rehearsedRowsMax: 1_000,
  /**
   * Maximum time that a concurrent transaction waits for another one that has written or locked the same row. It then
   * continues, and either one may conflict.
   */
  rowTurnMsMax: 2_000,
  /**
   * Time limit for rerunning a transaction's queries to detect conflicts at its first write. Other writers
   * wait in the meantime, so it is shorter than the idle limit.
   */
  transactionRereadMsMax: 5_000,
  /**
   * How long a transaction that follows a conflict can block other writers before its first write. This
   * covers a few round trips between distant regions.
   */
  reservationMsDefault: 500,
  /** Maximum duration of a reservation, which doubles with each failed retry. It is below MySQL's default lock wait timeout. */
  reservationMsMax: 4_000,
  /** How long a write waits behind queued reservations of the write lock before it overtakes them. */
  reservationOvertakeMs: 250,
  /** Maximum number of foreign key violations that are tracked while a batch runs with foreign keys off. This many use about 10 MiB. */
  foreignKeyViolationsMax: 100_000,
  /** Maximum number of writes in one group commit. Further writes wait for the next one. */
  writesPerBatchMax: 512,
  /** Maximum number of writes waiting for one database. At 10,000 writes per second, a full queue drains in under 0.5 s. */
  writeQueueLengthMax: 4_096,
  /** Maximum total size of the writes waiting for one database, which are held in memory. */
  writeQueueBytesMax: 64 * MIB,
  /**
   * Maximum number of pending queued writes across all databases. They are acknowledged before they run, so
   * this is the only backpressure on their clients.
   */
  queuedWritesMax: 65_536,
  /**
   * Maximum total size of the pending queued writes across all databases, which are held in memory.
   * `--memory` can lower it.
   */
  queuedWritesBytesMax: 256 * MIB,
  /** Maximum number of errors from queued writes that the leader retains. Each takes a few hundred bytes. */
  queuedFailuresMax: 10_000,
  /**
   * Maximum memory for retained errors from queued writes. It holds 10,000 typical errors, or 500 of the
   * longest. `--memory` can lower it.
   */
  queuedFailuresBytesMax: 16 * MIB,

  /** Maximum heap size of one SQLite instance. A larger sort spills to temporary files or fails. */
  engineHeapBytesMax: 512 * MIB,
  /** Maximum size of one SQLite instance's temporary files in memory, if the disk lacks space for them. Sorts, statement journals and VACUUM use them. */
  temporaryBytesMax: 512 * MIB,
  /** Maximum size of a text or blob value. A larger value would not fit in a result. */
  valueBytesMax: 64 * MIB,
  /**
   * Maximum size of a database that is reindexed automatically after a different SQLite build wrote it, which
   * takes 0.2 to 0.5 s. Larger databases need an explicit REINDEX.
   */
  reindexedAtOnceBytesMax: 4 * MIB,
  /** Size above which the writer's in-memory WAL is reset between batches. It is about 2,000 pages. */
  walBytesMax: 8 * MIB,
  /**
   * Maximum depth of an SQL expression, as in SQLite's default. Without this check, the engine overflows its
   * stack at a depth of about 3,500.
   */
  expressionDepthMax: 1_000,
  /** Maximum depth of SQLite's parser stack, which bounds the nesting of parentheses, subqueries and function calls. */
  parserDepthMax: 1_000,
  /**
   * Maximum size of a LIKE or GLOB pattern. Matching cannot be interrupted and can take 30 s per megabyte of
   * text, so it runs only in executors, which are killed if they overrun the timeout.
   */
  likePatternBytesMax: 10_000,
  /** Maximum complexity of a MySQL REGEXP pattern, in steps per input character. For example, `(a{100}){100}` takes 10,000. */
  patternStepsMax: 10_000,
  /** Maximum number of bytecode instructions in a compiled statement. Each takes 24 bytes. */
  statementOperationsMax: 5_000_000,
  /** Maximum number of compiled statements cached per SQLite connection. */
  cachedStatementCountMax: 128,
  /** Maximum length of a statement whose compiled form is cached. Longer statements are compiled on every use. */
  cachedStatementLengthMax: 16 * KIB,
} as const;
