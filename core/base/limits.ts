import { assert } from "./assert.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * All limits of the system, with their rationale. Where an option overrides a limit, the value here is its
 * default. The limits reference in the manual is generated from these comments, so each one must make sense
 * alone.
 */
export const LIMITS = {
  /** Maximum size of an HTTP request body, except for database uploads. A batch of 100,000 short statements fits. */
  requestBodyBytesMax: 16 * MIB,
  /** Maximum nesting depth of a JSON or MessagePack request body. The deepest valid request has 5 levels. */
  requestDepthMax: 16,
  /**
   * Maximum number of values in a JSON or MessagePack request body. Parsing this many delays heartbeats by
   * about 0.3 s. The largest batch fits with two parameters per statement.
   */
  requestValuesMax: 500_000,
  /** Maximum number of values in a JSON batch, which is parsed incrementally. Passing this many to an executor takes about 0.3 s. */
  batchValuesMax: 1_000_000,
  /** Maximum size of the HTTP request line and headers. Browsers and proxies stay under 16 KiB. */
  requestHeadBytesMax: 32 * KIB,
  /** Timeout for receiving the HTTP request line and headers, so that a stalled client cannot hold a connection. */
  requestHeadMsMax: 10_000,
  /** Maximum pause while receiving an HTTP request body, so that a stalled client cannot hold a connection. */
  requestBodyMsMax: 60_000,
  /**
   * Maximum total size of the requests in flight on a node. Without it, every connection could buffer a
   * maximum-size body. `--memory` can lower it.
   */
  requestBodiesBytesMax: 256 * MIB,
  /**
   * Maximum total size of buffered messages from unauthenticated clients. It allows 1,000 concurrent logins.
   * `--memory` can lower it.
   */
  strangersBytesMax: 64 * MIB,
  /** Size of a connection's receive buffer. A message that fits is accepted even when the node-wide memory limits are reached. */
  connectionBufferBytes: 16 * KIB,
  /**
   * Maximum memory that all connections together can hold in prepared statements, live queries and parameter
   * values sent before execution. `--memory` can lower it.
   */
  keptBytesMax: 256 * MIB,
  /**
   * Maximum total size of the responses that clients have not yet read. Above it, the node rejects new
   * requests. `--memory` can lower it.
   */
  responsesBytesMax: 512 * MIB,
  /** Maximum time that a client can go without reading any of its response, so that a stalled client cannot hold memory. */
  responseWriteMsMax: 30_000,
  /** Time without events after which an event stream sends a comment, so that clients can detect an unreachable node. */
  streamKeepaliveMs: 3_000,
  /** Time after which a node that has no leader or lags behind it ends its event streams. It is longer than an election. */
  streamUnreadyMsMax: 5_000,
  /** Maximum number of live queries on one event stream, which bounds the time that opening a stream blocks the node. */
  subscriptionsPerStreamMax: 1_000,
  /** Maximum size of an uploaded database file. Uploads are streamed to disk, so this limit only stops an endless stream. */
  databaseUploadBytesMax: 1024 * 1024 * MIB,
  /** Time after which an idle HTTP connection is closed. */
  connectionIdleMsMax: 75_000,
  /**
   * Maximum number of HTTP connections per node, if the open file limit allows this many. An idle connection
   * uses about 40 KiB. `--memory` can lower it.
   */
  connectionCountMax: 4_096,
  /**
   * File descriptors that client connections cannot use, reserved for the Raft log, databases and peers. If
   * the open file limit is low, half of it is reserved instead.
   */
  filesReserved: 1_024,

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
  /** Maximum number of rows in a result, which is buffered in memory. To read more, use several queries. */
  resultRowsMax: 1_000_000,
  /** Maximum encoded size of a result, which is buffered in memory. To read more, use several queries or `backup`. */
  resultBytesMax: 64 * MIB,
  /** Default time limit for a statement, so that a runaway statement cannot occupy an executor indefinitely. */
  statementMsMax: 30_000,
  /**
   * Maximum memory for the rows in one diff response, about 50,000 short rows. Further rows are only counted,
   * unless the diff is streamed.
   */
  diffRowBytesMax: 8 * MIB,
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
  /** Maximum timeout that a request can specify for running or waiting. */
  requestMsMax: 600_000,
  /** Timeout of a request that does not specify one. */
  requestMsDefault: 30_000,

  /** Maximum total size of the pages that one transaction changes. The leader holds them in memory. */
  transactionBytesMax: 256 * MIB,
  /**
   * Maximum body size of a Raft log entry, which bounds how long an entry can delay a heartbeat. Larger
   * transactions span several entries.
   */
  entryBytesMax: 4 * MIB,
  /** Maximum idle time between the statements of an interactive transaction while it blocks other writers. */
  transactionIdleMsMax: 10_000,
  /** Maximum duration of an interactive transaction that blocks other writers. It is twice the default statement timeout. */
  transactionMsMax: 60_000,
  /** Maximum number of transactions that the leader holds for clients of other nodes. One that has not written uses a few KiB. */
  remoteTransactionsMax: 4_096,
  /** Maximum duration of a transaction that is read-only or blocks no writer. An open transaction prevents Raft log compaction. */
  transactionAloneMsMax: 600_000,
  /**
   * Maximum size of the queries that a transaction records for conflict detection before its first write. All
   * connections and streams of a node together use at most 256 MiB.
   */
  transactionReadsBytesMax: 32 * KIB,
  /**
   * Maximum total size of the query results that a transaction hashes for conflict detection. Hashing this
   * much blocks the main thread for a few milliseconds.
   */
  transactionAnswersBytesMax: 4 * MIB,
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
  /**
   * Maximum length in characters of an error message, of each string in its details, and of each value in the
   * server log. Longer strings are truncated, because errors can quote user data.
   */
  messageLengthMax: 16 * KIB,
  /** Maximum number of queries waiting for an executor. Above it, queries are rejected instead of waiting ever longer. */
  readQueueLengthMax: 8_192,
  /** Maximum number of statements in one node's activity report. This many take about 50 KiB. */
  activitiesMax: 200,
  /** Maximum number of unused download links. Each takes about 300 bytes. */
  downloadLinksMax: 1_000,
  /** Lifetime of a download link. A browser normally follows it within milliseconds, and the rest allows for a slow network. */
  downloadLinkMsMax: 60_000,
  /** Number of 5-second traffic samples that a node keeps. They cover 15 minutes and take 10 KiB. */
  trafficStepsMax: 180,
  /** Maximum number of databases whose requests are counted per minute. Ranking this many takes 5 ms. */
  busyDatabasesMax: 10_000,
  /** Maximum number of databases in one node's report of its busiest databases. This many take 40 KiB. */
  databasesToldMax: 1_000,

  /**
   * Maximum size of the leader's uncommitted entries. It stops the Raft log from growing without a quorum,
   * like etcd's MaxUncommittedEntriesSize.
   */
  uncommittedBytesMax: 512 * MIB,
  /** Maximum size of the entries in one Raft append message. A larger entry is sent alone. */
  appendBytesMax: 1 * MIB,
  /** Maximum number of unacknowledged Raft append messages per follower, so that a slow follower is not flooded. */
  appendsInFlightMax: 64,
  /**
   * Maximum size of the unacknowledged Raft log entries per follower, so that a slow follower is not flooded.
   * `--memory` can lower it.
   */
  appendBytesInFlightMax: 16 * MIB,
  /** Maximum size of a frame between nodes. It must hold the largest log entry or forwarded write, plus headers. */
  peerFrameBytesMax: 24 * MIB,
  /** Maximum size of the send queue for one peer. Above it, messages are dropped and Raft retransmits them. */
  peerQueueBytesMax: 64 * MIB,
  /** Maximum number of calls in flight to one peer, such as forwarded writes and administrative requests. */
  peerCallsMax: 8_192,

  /** Maximum number of calls in flight from another process on the same machine that uses this node. It matches the limit for peers. */
  channelCallsMax: 8_192,
  /** Maximum number of transactions, views, uploads and backups that another process on the same machine can have open on this node. */
  channelObjectsMax: 8_192,
  /**
   * Maximum size of the responses that another process on the same machine has not yet read. Above it, its
   * calls are rejected. The largest result fits.
   */
  channelBytesMax: 128 * MIB,

  /**
   * Maximum duration of a leader lease. After starting, a node neither votes nor campaigns for this long, to
   * honor any lease that it granted before.
   */
  leaseMsMax: 500,

  /**
   * Disk space that a node reserves and releases when the disk fills up. It lets in-flight writes, votes,
   * membership changes and writes that shrink a database complete.
   */
  diskReserveBytes: 24 * MIB,
  /**
   * Maximum size of a Raft log segment file. On a full disk, segments are freed one at a time, so
   * checkpointing one must fit in the disk reserve.
   */
  segmentBytesMax: 16 * MIB,
  /** Minimum number of segments in a Raft log of maximum size, so that removing one segment discards only a small part of the log. */
  logSegmentsMin: 16,
  /**
   * Maximum number of small databases whose checkpoints start in one tick, or 640 per second. An explicit
   * checkpoint waits behind at most this many.
   */
  checkpointsPerRoundMax: 64,
  /**
   * Maximum number of databases examined per tick to see whether a checkpoint is due. Examining this many
   * takes 0.2 ms. With 20,000 modified databases, each is examined every 4 s.
   */
  checkpointLooksPerTickMax: 512,
  /** Maximum size of the pages in one snapshot chunk. Reading and comparing them takes about 1 ms on the leader's main thread. */
  snapshotChunkBytesMax: 256 * KIB,
  /**
   * Maximum number of databases that a node fetches concurrently during a snapshot, using at most 4 MiB. Each
   * fetch mostly waits for the leader and the disk.
   */
  snapshotDatabasesAtOnceMax: 16,
  /** Maximum number of nodes that receive a snapshot concurrently. Each transfer holds a view of every database. */
  snapshotSessionsMax: 4,
  /** Maximum number of corrupt locations that a node tracks for repair. */
  repairsKnownMax: 1_024,
  /** Maximum number of explicitly requested checkpoints waiting on one node. Each covers one database file. */
  checkpointsWaitingMax: 64,
  /** Maximum number of timestamps kept for point-in-time reads, at 16 bytes each. With one day of history, the resolution is 1.3 s. */
  historyTimesMax: 65_536,
  /** History that every node keeps while a database's change feed has a reader. It covers a failover and a reconnect. */
  feedWindowMs: 60_000,
  /**
   * How long nodes keep that window after the last renewal by a feed reader. A renewal is a replicated write, made
   * when half of this time remains.
   */
  feedLeaseMs: 600_000,
  /** Maximum number of named consumers of one database, so that one database cannot use up the cluster's limit. */
  consumersPerDatabaseMax: 100,
  /**
   * Maximum number of named consumers in a cluster, and of databases whose feed window is kept on every node. Each
   * node rereads them all after a change, at most once per second at this size.
   */
  historyHoldsMax: 10_000,
  /**
   * Space that is preallocated with zeros past the end of the Raft log, enough for about 60 syncs of 16 KiB.
   * A larger value slows the sync that writes the zeros.
   */
  logFillAheadBytes: 1 * MIB,
  /**
   * Size of the in-memory cache of recent Raft log entries. It covers what can be in flight to a follower.
   * Older entries are read from disk. `--memory` can lower it.
   */
  logCacheBytesMax: 16 * MIB,
  /** Maximum number of Raft log segment files that one thread keeps open for reading. It covers a log of typical size. */
  logFilesOpenMax: 16,

  /** Maximum heap size of one SQLite instance. A larger sort spills to temporary files or fails. */
  engineHeapBytesMax: 512 * MIB,
  /** Maximum size of one SQLite instance's temporary files, which are kept in memory. Sorts, statement journals and VACUUM use them. */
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
  /** Maximum time that a procedure can compute, excluding its SQL statements. It blocks other writes to its database while it runs. */
  procedureMsMax: 1_000,
  /** Maximum memory for all procedures of one database. A statement's result counts three times: as bytes, as text and as objects. */
  procedureMemoryBytesMax: 64 * MIB,
  /**
   * Memory size above which a procedure runtime is replaced after a call, because WebAssembly memory never
   * shrinks. A runtime with a large library needs about 20 MiB.
   */
  procedureMemoryKeptBytesMax: 32 * MIB,
  /** Maximum size of a statement's result inside a procedure, where it must fit in the procedure's memory. */
  procedureAnswerBytesMax: 8 * MIB,
  /** Maximum number of procedure runtimes per executor. The oldest is evicted, and its modules are reloaded on their next call. */
  procedureMemoriesMax: 16,
  /** Maximum stack size of a procedure, bounded by the WebAssembly stack of QuickJS. A function call takes a few hundred bytes. */
  procedureStackBytesMax: 256 * KIB,
  /** Time limit for loading a module. A 500 KB library loads in 0.1 s, but takes many times longer on a busy machine. */
  moduleLoadMsMax: 5_000,
  /** Maximum length of a module's code in characters. */
  moduleLengthMax: 1 * MIB,
  /** Maximum length of a module's source map in characters. The map includes the source of the module and its libraries. */
  moduleMapLengthMax: 4 * MIB,
  /**
   * Maximum compressed size of module code that is stored in each database that uses it. Larger code is
   * stored once per cluster and shared.
   */
  ownCodeBytesMax: 16 * KIB,
  /**
   * Maximum number of modules per database that use shared code. Further modules store their own copy,
   * because a backup must load all shared code into one executor.
   */
  sharedModulesMax: 8,
  /**
   * Size of an executor's cache of compressed shared module code. It holds about 300 modules with a library,
   * or all shared modules of any one database.
   */
  sharedCodeBytesMax: 32 * MIB,
  /**
   * Maximum shared module code that one database can add to the cluster, since no quota covers it. Above it,
   * that database's oldest unused code is removed.
   */
  broughtCodeBytesMax: 64 * MIB,
  /** Minimum time that shared module code is kept after its last use, because an archive or backup may restore a database that needs it. */
  sharedCodeKeptMs: 30 * 86_400_000,
  /** Maximum length of a procedure's printed output, which is returned with its result. */
  procedurePrintedLengthMax: 16 * KIB,
  /** Maximum length of a `ProcedureError`'s data as JSON. Unlike results, errors are decoded on the main thread. */
  errorDataLengthMax: 256 * KIB,
  /** Maximum nesting depth of a `ProcedureError`'s data. MessagePack libraries commonly stop at 100 levels. */
  errorDataDepthMax: 32,
  /**
   * Maximum nesting depth of a procedure's input, a job's data or a cached value. SQLite has the same limit,
   * and much deeper JSON overflows the stack of parsers.
   */
  jsonDepthMax: 1_000,
  /**
   * Maximum length of a job's data as JSON, because the data is rewritten at every state change. It also
   * bounds the total data of the jobs taken in one call.
   */
  jobDataLengthMax: 256 * KIB,
  /** Maximum length of a job's name or unique key. Both are stored in indexes. */
  jobNameLengthMax: 200,
  /** Maximum number of jobs added in one call. Adding this many blocks other writes for about 50 ms. */
  jobsPerCallMax: 1_000,
  /** Maximum number of jobs that a worker can take in one call, which bounds the size of the response. */
  jobsTakenMax: 100,
  /** Default maximum size of all values in a database's cache, chosen so that a small database can spare it. `cache.limit` overrides it. */
  cacheSizeMax: 64 * MIB,
  /** Maximum length of a cached value as JSON. The whole value is written to the Raft log of every node. */
  cacheValueLengthMax: 512 * KIB,
  /** Maximum length of a cache key. Keys are stored in indexes. */
  cacheKeyLengthMax: 500,
  /** Maximum number of long polls for jobs on one node. It matches the connection limit. */
  jobWaitsMax: 4_096,
  /** Maximum duration of a long poll for jobs. It stays below the 60 s timeout that is common in proxies. */
  jobWaitMsMax: 30_000,
  /** Maximum number of live query subscriptions on one node. Each takes about 1 KiB of memory. */
  liveSubscriptionsMax: 65_536,
  /** Maximum number of live query subscriptions to one database on one node, so that one tenant cannot take them all. */
  liveSubscriptionsPerDatabaseMax: 16_384,
  /** Maximum number of live query subscriptions of one user or token on one node. The admin token is exempt. */
  liveSubscriptionsPerClientMax: 2_048,
  /** Maximum memory of the distinct live queries on one node, without their results. `--memory` can lower it. */
  liveQueriesBytesMax: 64 * MIB,
  /** Maximum number of pages that are tracked for one live query. A query that reads more reruns after every write. */
  livePagesMax: 8_192,
  /** Maximum CPU time for reruns of live queries, in percent of a core for each of `--readers`. Beyond it, updates are less frequent. */
  liveCpuPercentMax: 25,
  /** Maximum time that a node serves live queries without catching up with a leader. It then ends them, so that clients move. */
  liveStaleMsMax: 10_000,
  /** Minimum interval of a timer. Each run is a write that costs the leader a few milliseconds. */
  timerMsMin: 1_000,
  /** Maximum interval of a timer: one year. */
  timerMsMax: 31_536_000_000,
  /** Maximum length of a timer's cron expression or time zone. A list of all 60 minutes has 169 characters. */
  cronLengthMax: 256,
  /** Maximum number of timers that one module can define. */
  timersPerModuleMax: 100,
  /** Maximum number of databases whose timers run concurrently. This many timer writes can delay client writes by about 0.1 s. */
  timersAtOnceMax: 32,
  /**
   * Maximum number of additional timer runs that have taken over a second, usually because they wait for
   * another writer. Each uses a few KiB.
   */
  slowTimersMax: 512,
  /** Maximum length of the error message that a timer stores from its last run. */
  timerErrorLengthMax: 1_000,
  /**
   * Size of one part of a multipart upload to the archive, which is also the unit of retry. S3 allows up to
   * 10,000 parts of at least 5 MiB.
   */
  archivePieceBytesMax: 8 * MIB,
  /**
   * Maximum number of attempts per object store request. Transient errors clear within seconds, and the
   * archiver tries again later in any case.
   */
  archiveAttemptsMax: 5,
  /** Delay before the first retry of an object store request. The delay triples with each further retry. */
  archivePauseMsMin: 200,
  /** Timeout for an object store response, in addition to the transfer time allowed for a slow link. The AWS tools wait 60 s. */
  archiveAnswerMsMax: 30_000,
  /**
   * Maximum number of databases uploaded to the archive concurrently. Each upload uses a few MiB and mostly
   * waits for the object store. `--memory` can lower it.
   */
  archiveUploadsMax: 16,
  /**
   * Maximum number of concurrent downloads from the archive per node. Each needs disk space for its database
   * and 32 MiB of memory. `--memory` can lower it.
   */
  archiveFetchesMax: 8,
  /**
   * Maximum number of databases whose latest archive position the leader caches, at a few hundred bytes each.
   * For others, it queries the object store.
   */
  archivesKnownMax: 10_000,
  /** Maximum length of a token's claims as JSON. The claims accompany every procedure call. */
  claimsLengthMax: 8 * KIB,
  /** Maximum size of an identity provider's key set. A key with its certificate takes about 2 KiB. */
  jwksBytesMax: 256 * KIB,
  /** Time limit for fetching an identity provider's keys. Requests may be waiting for them. */
  jwksFetchMsMax: 5_000,
  /** Minimum interval between fetches of a provider's keys, so that forged tokens cannot flood the provider. */
  jwksPauseMs: 5_000,
  /** Maximum age of a provider's cached keys. It bounds how long a node accepts a withdrawn key. */
  jwksFreshMs: 600_000,
  /** Maximum age of a provider's cached keys while they cannot be reloaded, so that users can work during an outage. */
  jwksOutageMsMax: 86_400_000,
  /** Maximum size of a response that is stored under an idempotency key. */
  idempotencyAnswerBytesMax: 1 * MIB,
  /** Maximum length of an idempotency key. Keys are stored in the database. */
  idempotencyKeyLengthMax: 256,
  /**
   * Retention of an idempotency key, counted in hours that had keyed writes. It guarantees a full day even if
   * the clock jumps forward twice.
   */
  idempotencyKeyHours: 26,
  /** Number of writes with an idempotency key between two cleanups of expired keys. */
  idempotencyWritesPerRemoval: 16,
  /** Maximum number of expired idempotency keys removed per cleanup. It exceeds the number added between cleanups. */
  idempotencyKeysPerRemoval: 128,
  /**
   * Maximum number of idempotency keys per database name for requests other than SQL writes. Each takes about
   * 500 bytes, which no quota covers.
   */
  requestKeysMax: 1_000,

  /** Maximum body size of a dqlite protocol frame. It fits the largest value, the longest statement and 1 MiB of overhead. */
  dqliteFrameBytesMax: 69 * MIB,
  /** Maximum number of dqlite protocol connections per node. An idle connection uses about 20 KiB. */
  dqliteConnectionCountMax: 4_096,
  /** Maximum number of prepared statements per connection, which bounds the memory that one client can hold. */
  preparedStatementsMax: 4_096,
  /**
   * Maximum number of databases that a MySQL schema query reads, at a few milliseconds each. If there are
   * more, it reads only the current database.
   */
  mysqlSchemaDatabasesMax: 200,
  /** Maximum total length of the prepared statements of one connection, which are held in memory. */
  preparedCharactersMax: 16 * MIB,

  /** Maximum payload size of a MySQL packet. It fits the largest value, the longest statement and 1 MiB of overhead. */
  mysqlPayloadBytesMax: 69 * MIB,
  /** Maximum size of a MySQL packet before authentication. It fits a user name, a token and connection attributes. */
  mysqlLoginBytesMax: 64 * KIB,

  /**
   * Maximum size of the headers, and of the body, of a line protocol request. Splitting 1 MiB of SQL into
   * statements delays heartbeats by 40 ms.
   */
  lineBytesMax: 1 * MIB,

  /** Maximum number of open libSQL (Hrana) streams per node, over HTTP and WebSocket together. Each uses a few KiB. */
  hranaStreamsMax: 4_096,
  /** Idle time after which a libSQL (Hrana) stream over HTTP is considered abandoned and closed. */
  hranaStreamIdleMsMax: 60_000,
  /** Maximum size of a libSQL (Hrana) WebSocket message before authentication, so that unauthenticated clients can hold little memory. */
  hranaHelloBytesMax: 256 * KIB,
  /** Time within which a libSQL (Hrana) WebSocket client must authenticate. */
  hranaHelloMsMax: 10_000,
  /** Maximum number of pending requests per libSQL (Hrana) WebSocket. At this limit, the node stops reading from the socket. */
  hranaRequestsWaitingMax: 64,
  /** Maximum number of SQL strings that one libSQL (Hrana) stream can store for reuse. */
  hranaStoredTextsMax: 256,
  /** Maximum length of an SQL string that a libSQL (Hrana) stream stores for reuse, as in the libSQL server. */
  hranaStoredTextLengthMax: 5 * KIB,

  /** Maximum number of clients that mount databases. Above it, the client that has been inactive longest is dropped. */
  pagesClientsMax: 1_024,
  /**
   * Maximum number of read views per mounting client, enough for the transactions of a few connections. Each
   * view prevents Raft log compaction.
   */
  pagesViewsOfClientMax: 8,
  /** Time that a mounting client's read view is kept after its last read. The protocol does not signal the end of a read transaction. */
  pagesViewIdleMsMax: 60_000,
  /** Time without a heartbeat after which a client loses its writable mount. Clients send three heartbeats in this period. */
  pagesHoldMs: 15_000,

  /** Maximum number of grants in a token. A node reads all of them when the token is presented. */
  tokenGrantsMax: 100,
  /** Maximum length of the note that describes a token. */
  tokenNoteLengthMax: 200,

  /** Maximum number of branches of a current state that can be in creation at one time. A node copies them sequentially. */
  branchesAtOnceMax: 64,
  /** Maximum length of a database name, which is also used as a file name. */
  databaseNameLengthMax: 64,
  /** Maximum number of databases. A snapshot lists them all in one frame between nodes, at up to 150 bytes each. */
  databaseCountMax: 150_000,
  /**
   * Number of databases processed per event loop turn when a long list is described, encoded, sent to a spare
   * or opened for a snapshot. This many take a few milliseconds.
   */
  databasesListedPerTurn: 1_000,
} as const;

assert(
  LIMITS.entryBytesMax + 64 * KIB <= LIMITS.peerFrameBytesMax,
  "The largest entry must fit into a peer frame",
);
assert(
  LIMITS.requestBodyBytesMax + 64 * KIB <= LIMITS.peerFrameBytesMax,
  "The largest forwarded write must fit into a peer frame",
);
assert(LIMITS.peerFrameBytesMax <= LIMITS.peerQueueBytesMax, "One frame must fit into the queue of a peer");
assert(
  LIMITS.transactionBytesMax <= LIMITS.uncommittedBytesMax,
  "The largest transaction must fit within the limit on uncommitted bytes",
);

assert(
  LIMITS.idempotencyAnswerBytesMax < LIMITS.valueBytesMax,
  "A stored response must fit in an SQLite value",
);

assert(
  LIMITS.idempotencyWritesPerRemoval < LIMITS.idempotencyKeysPerRemoval,
  "Expired idempotency keys must be removed faster than new ones are added",
);

/**
 * Valid database names. A name is also used in file names and URLs, so it contains no characters that are
 * special there.
 */
export const DATABASE_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;
