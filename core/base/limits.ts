import { assert } from "./assert.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * Every bound of the system with its reason. What an operator may change is an option whose default stands here;
 * the rest is fixed.
 */
export const LIMITS = {
  /** HTTP bodies other than database uploads. A batch of 100,000 short statements fits. */
  requestBodyBytesMax: 16 * MIB,
  /** Nesting of JSON and msgpack bodies: the deepest legal request has 5 levels. */
  requestDepthMax: 16,
  /**
   * Values of one JSON or msgpack body. What it costs to read them holds up heartbeats: a third of a second for so many. The
   * largest batch fits with two parameters a statement.
   */
  requestValuesMax: 500_000,
  /** Of a batch in JSON, which is read with pauses: handing it to an executor takes a third of a second for so many. */
  batchValuesMax: 1_000_000,
  /** Request line and headers. Browsers and proxies stay under 16 KiB. */
  requestHeadBytesMax: 32 * KIB,
  /** Time for request line and headers to arrive, and again for the body between two reads. */
  requestHeadMsMax: 10_000,
  requestBodyMsMax: 60_000,
  /** Requests under way of all clients together; without it, each connection could hold a full body. */
  requestBodiesBytesMax: 256 * MIB,
  /** The same of clients that have not shown who they are: a thousand logins that come at once. */
  strangersBytesMax: 64 * MIB,
  /** The buffer of a connection. A message that fits into it is taken, however much others have sent. */
  connectionBufferBytes: 16 * KIB,
  /** Prepared statements, and values sent ahead of their statement, of all connections together. */
  keptBytesMax: 256 * MIB,
  /** Answers that clients have not taken yet, together; beyond it new requests are refused. */
  responsesBytesMax: 512 * MIB,
  /** A client must take some bytes of its answer within this. */
  responseWriteMsMax: 30_000,
  /** An uploaded database file. It is streamed, never held; this only stops an endless sender. */
  databaseUploadBytesMax: 1024 * 1024 * MIB,
  /** A connection without a request is closed after this. */
  connectionIdleMsMax: 75_000,
  /** HTTP connections of one node, where it may open that many files; each costs about 40 KiB when idle. */
  connectionCountMax: 4_096,
  /** Files and sockets that clients leave to logs, databases and members; half of all where there are few. */
  filesReserved: 1_024,

  /** Statements that ran when their executor was lost: as many as run at once. Each is compared with all that come. */
  suspectsMax: 256,
  /** After an hour a statement that has ended an executor is a new one. */
  suspectMsMax: 3_600_000,
  /** No member runs a statement for so long that has ended two executors: clients that send it again do so within seconds. */
  statementRefusedMs: 300_000,

  /** Text of one statement: SQLite's own limit is 1,000,000 bytes by default; generated scripts need a bit more. */
  statementBytesMax: 4 * MIB,
  statementsPerBatchMax: 100_000,
  parametersPerStatementMax: 32_766,
  resultRowsMax: 1_000_000,
  /** Encoded bytes of one answer. Larger results are for `backup`, or for several queries. */
  resultBytesMax: 64 * MIB,
  statementMsMax: 30_000,
  /** Rows in one answer of a diff, as objects in an executor: some 50,000 short ones. The rest is counted, or streamed. */
  diffRowBytesMax: 8 * MIB,
  /** Of a longer text or blob a diff shows the beginning, so that a row of the widest table fits into an answer. */
  diffValueBytesMax: 4 * KIB,
  /** Longest a caller may ask a query to run or wait. */
  requestMsMax: 600_000,
  requestMsDefault: 30_000,

  /** Pages one transaction may change, in bytes. It is held in memory once on the leader. */
  transactionBytesMax: 256 * MIB,
  /** Body of one log entry. A larger transaction spans several entries. Bounds the time a heartbeat may wait. */
  entryBytesMax: 4 * MIB,
  /** A transaction over several requests may keep other writers of its database waiting so long between two statements. */
  transactionIdleMsMax: 10_000,
  /** And so long from its beginning to its commit: twice the longest statement. */
  transactionMsMax: 60_000,
  /** Held by the leader for clients of other members; those that have not written yet cost a few KiB. */
  remoteTransactionsMax: 4_096,
  /** So long while nobody waits, or while it only reads: its writer, or what it sees, holds the log. */
  transactionAloneMsMax: 600_000,
  /** Queries that a transaction remembers until it writes: 256 MiB if every connection and stream of a node has one. */
  transactionReadsBytesMax: 32 * KIB,
  /** Their answers are hashed on the main thread: a few milliseconds together. */
  transactionAnswersBytesMax: 4 * MIB,
  /** To run them again, while others wait for the writer: less than it may be idle. */
  transactionRereadMsMax: 5_000,
  /**
   * Values that refer to missing rows, remembered while a batch runs without foreign keys: some 10 MiB. Nobody repairs more by
   * hand.
   */
  foreignKeyViolationsMax: 100_000,
  /** Writes in one batch of group commit. */
  writesPerBatchMax: 512,
  /** Writes that may wait per database; at 10,000 writes/s this is under half a second. */
  writeQueueLengthMax: 4_096,
  writeQueueBytesMax: 64 * MIB,
  /** Writes of all databases that were answered when they were queued: nothing else holds their clients back. */
  queuedWritesMax: 65_536,
  queuedWritesBytesMax: 256 * MIB,
  /** Errors of such writes that a leader remembers, a few hundred bytes each. */
  queuedFailuresMax: 10_000,
  /** Their memory in total: 10,000 typical errors fit, or 500 of the longest. */
  queuedFailuresBytesMax: 16 * MIB,
  /** Characters of an error message, of each string in its details, and of each value in the server log. Errors can quote user data. */
  messageLengthMax: 16 * KIB,
  /** Queries that may wait for an executor. */
  readQueueLengthMax: 8_192,
  /** Statements that one member tells of: more than a person reads, and 50 KiB. */
  activitiesMax: 200,
  /** Links to downloads that were not used yet, 300 bytes each; people click on few at once. */
  downloadLinksMax: 1_000,
  /** From the answer to the browser's request pass milliseconds; what is left is for a slow network. */
  downloadLinkMsMax: 60_000,
  /** Steps of 5 s of which a member keeps the traffic: a quarter of an hour, 10 KiB. */
  trafficStepsMax: 180,
  /** Databases whose calls are counted within a minute: to sort them when somebody asks takes 5 ms. */
  busyDatabasesMax: 10_000,
  /** Of which one member tells: 40 KiB. The others are used less than these. */
  databasesToldMax: 1_000,

  /** Leader: bytes appended but not committed. Without a quorum the log must not grow (etcd: MaxUncommittedEntriesSize). */
  uncommittedBytesMax: 512 * MIB,
  /** Entries of one append message, in bytes; one entry is always sent. */
  appendBytesMax: 1 * MIB,
  /** Append messages under way to one follower. */
  appendsInFlightMax: 64,
  appendBytesInFlightMax: 16 * MIB,
  /** A frame on a peer connection: the largest entry and its headers. */
  peerFrameBytesMax: 24 * MIB,
  /** Bytes that may wait for one peer; beyond that messages are dropped and Raft sends again. */
  peerQueueBytesMax: 64 * MIB,
  /** Peer calls (forwarded writes and administration) under way to one peer. */
  peerCallsMax: 8_192,

  /** Calls of another process that use this node, under way; as many as members may have. */
  channelCallsMax: 8_192,
  /** Transactions, views, uploads and backups that such a process has at once. */
  channelObjectsMax: 8_192,
  /** Bytes that wait because the other process does not read; beyond it calls are refused. The largest answer fits. */
  channelBytesMax: 128 * MIB,

  /** A promise to a leader that holds a lease: so long a member neither votes nor campaigns after a start. */
  leaseMsMax: 500,

  /** Given up when the disk is full: for what is under way, votes, membership, and writes that make databases smaller. */
  diskReserveBytes: 24 * MIB,
  /**
   * On a full disk the log goes file by file: what is in one has to fit into the `.db` files first, with the room of the reserve.
   */
  segmentBytesMax: 16 * MIB,
  /** Segments the largest log is cut into at least: what is removed at once is a small part of it. */
  logSegmentsMin: 16,
  /** Small databases whose checkpoints start with one tick: up to 640 a second. One that is asked for waits for as many. */
  checkpointsPerRoundMax: 64,
  /** Databases of which one tick asks whether their checkpoint is due: 0.2 ms. With 20,000 changed ones, each is asked every 4 s. */
  checkpointLooksPerTickMax: 512,
  /** Pages of a snapshot in one answer: a millisecond of reading and comparing on the leader's main thread. */
  snapshotChunkBytesMax: 256 * KIB,
  /** Databases of one chunk that are fetched at once, 4 MiB at most: each mostly waits for the leader and for syncs. */
  snapshotDatabasesAtOnceMax: 16,
  /** Members that are sent a snapshot at once; each holds views of all databases. */
  snapshotSessionsMax: 4,
  /** Damaged places that are being repaired or wait for it. */
  repairsKnownMax: 1_024,
  /** Explicit checkpoints that may wait on one node; each is for one file. */
  checkpointsWaitingMax: 64,
  /** Moments remembered for reads at a time: one each 1.3 s for a window of a day, 16 bytes each. */
  historyTimesMax: 65_536,
  /** Zeros written ahead of the log's end: some 60 syncs of 16 KiB; larger makes the sync that carries them slower. */
  logFillAheadBytes: 1 * MIB,
  /** Newest entries kept in memory: what may be in flight to a follower, which all of them read. Older ones are on disk. */
  logCacheBytesMax: 16 * MIB,
  /** Segment files one thread keeps open for reading: the log as it usually is, without opening a file. */
  logFilesOpenMax: 16,

  /** Memory SQLite may allocate in one instance. A sort beyond it goes to temporary files or fails. */
  engineHeapBytesMax: 512 * MIB,
  /** Temporary files of one instance: sorts, statement journals, the copy VACUUM makes. They lie in memory. */
  temporaryBytesMax: 512 * MIB,
  /** One text or blob inside SQLite; what is larger could not be returned anyway. */
  valueBytesMax: 64 * MIB,
  /** Larger databases that another build of SQLite has written wait for a REINDEX: this size takes 0.2 to 0.5 s. */
  reindexedAtOnceBytesMax: 4 * MIB,
  /** The writer's WAL is moved out of the way when it is larger, between two batches. About 2,000 pages. */
  walBytesMax: 8 * MIB,
  /** SQLite's own default. The pinned build does not check it, and loses its stack at about 3,500. */
  expressionDepthMax: 1_000,
  /** SQLite's parser: nested parentheses, subqueries, function calls. */
  parserDepthMax: 1_000,
  /**
   * Of LIKE and GLOB, which compare the whole pattern at each position: up to half a minute for each megabyte of a text, in one
   * operation. They run in executors only, and one that does not stop at its time limit is killed.
   */
  likePatternBytesMax: 10_000,
  /** Of MySQL's REGEXP, for each character of a text: `(a{100}){100}` has 10,000. */
  patternStepsMax: 10_000,
  /** Instructions of one compiled statement, 24 bytes each. */
  statementOperationsMax: 5_000_000,
  /** Compiled statements kept by one connection, and the longest text of one. */
  cachedStatementCountMax: 128,
  cachedStatementLengthMax: 16 * KIB,
  /** A procedure holds the writer of its database: so long it may compute, its statements not counted. */
  procedureMsMax: 1_000,
  /** Of all procedures of a database. An answer of a statement is there three times: as bytes, as text and as objects. */
  procedureMemoryBytesMax: 64 * MIB,
  /** WebAssembly gives no memory back: one that has grown to more is replaced after the call. With a large library it has 20 MiB. */
  procedureMemoryKeptBytesMax: 32 * MIB,
  procedureAnswerBytesMax: 8 * MIB,
  /** Memories that one executor keeps; the oldest goes, and its modules are loaded again when they are called. */
  procedureMemoriesMax: 16,
  /** QuickJS needs some hundred bytes for a call of a function; more than this its WebAssembly has not. */
  procedureStackBytesMax: 256 * KIB,
  /** To load a library of 500 KB takes 0.1 s, and many times that on a busy machine. */
  moduleLoadMsMax: 5_000,
  /** The code of a module. */
  moduleLengthMax: 1 * MIB,
  /** It has the source of the module and of its libraries, too. */
  moduleMapLengthMax: 4 * MIB,
  /** Compressed code up to this size lies in each database that has the module; longer code lies in the cluster once. */
  ownCodeBytesMax: 16 * KIB,
  /** Modules of one database that share their code. Further ones have a copy: a backup needs all shared code in one executor. */
  sharedModulesMax: 8,
  /** Such code that an executor keeps, compressed: some 300 modules with a library, and the largest ones of any one database. */
  sharedCodeBytesMax: 32 * MIB,
  /** Such code that one database has brought to the cluster, where no quota counts it. Beyond this, its oldest unused code goes. */
  broughtCodeBytesMax: 64 * MIB,
  /** So long at least it stays when no database has it any more: archives and backups may bring such a database back. */
  sharedCodeKeptMs: 30 * 86_400_000,
  /** What a procedure prints travels with its answer. */
  procedurePrintedLengthMax: 16 * KIB,
  /** Nesting of a procedure's input, a job's data or a cached value. SQLite has the same limit; much more overflows the stack of readers. */
  jsonDepthMax: 1_000,
  /** Of one job, as JSON: it is written anew whenever its state changes. What is taken at once has no more together. */
  jobDataLengthMax: 256 * KIB,
  /** Names of jobs, and what makes one unique, are parts of indexes. */
  jobNameLengthMax: 200,
  /** To add so many takes some 50 ms, in which others wait. */
  jobsPerCallMax: 1_000,
  /** Each may bring a quarter of a MiB. */
  jobsTakenMax: 100,
  /** All values of a database's cache, unless `cache.limit` says otherwise: what a small database can do without. */
  cacheSizeMax: 64 * MIB,
  /** One of them, as JSON: it is written whole, into the log of each member. */
  cacheValueLengthMax: 512 * KIB,
  /** Keys are parts of indexes. */
  cacheKeyLengthMax: 500,
  /** Calls that wait for jobs on one node: as many as it has connections. */
  jobWaitsMax: 4_096,
  /** Less than proxies let a request wait: 60 s is their usual limit. */
  jobWaitMsMax: 30_000,
  /** Each run is a write, whose own cost is some milliseconds of the leader. */
  timerMsMin: 1_000,
  /** A year. */
  timerMsMax: 31_536_000_000,
  timersPerModuleMax: 100,
  /** Databases whose timers run at once: as many writes may come before those of clients, which wait some 0.1 s then. */
  timersAtOnceMax: 32,
  /** And of those that take longer than a second, mostly because they wait for somebody. Each costs some KiB. */
  slowTimersMax: 512,
  /** What a timer keeps of the error of its last run. */
  timerErrorLengthMax: 1_000,
  /** Of an object of the archive that is sent at once, and again where it fails: S3 takes parts of 5 MiB and more, 10,000 of them. */
  archivePieceBytesMax: 8 * MIB,
  /** What stores refuse for the moment passes within seconds; the archiver tries again later anyway. */
  archiveAttemptsMax: 5,
  /** Before the second attempt; three times as long before each further one. */
  archivePauseMsMin: 200,
  /** For the answer of a store, beside the time that bytes need on a slow line: Amazon's own tools wait a minute. */
  archiveAnswerMsMax: 30_000,
  /** Databases that are written to the archive at once: each takes some MiB, and most of its time it waits for the store. */
  archiveUploadsMax: 16,
  /** States that a node fetches from the archive at once: each takes room for its database on the disk, and 32 MiB of memory. */
  archiveFetchesMax: 8,
  /** Databases of whose archive the leader knows where it ends: some hundred bytes each. For others it asks the store again. */
  archivesKnownMax: 10_000,
  /** An answer that is stored under an idempotency key. */
  idempotencyAnswerBytesMax: 1 * MIB,
  idempotencyKeyLengthMax: 256,
  /** A key is remembered for so many hours in which others came: for a day, although clocks may step forward twice meanwhile. */
  idempotencyKeyHours: 26,
  /** Every so many keyed writes of a session some old keys are removed: more than were added, so that their number falls. */
  idempotencyWritesPerRemoval: 16,
  idempotencyKeysPerRemoval: 128,
  /** Keys of requests other than SQL writes, for each database name. They take about 500 bytes each, which no quota counts. */
  requestKeysMax: 1_000,

  /** Body of one frame of the dqlite protocol: the largest value and the longest statement, and 1 MiB for the rest. */
  dqliteFrameBytesMax: 69 * MIB,
  /** Connections that speak the dqlite protocol; each costs about 20 KiB when idle. */
  dqliteConnectionCountMax: 4_096,
  /** Statements one connection may hold prepared, and the characters of their texts together. */
  preparedStatementsMax: 4_096,
  /** A query of MySQL's clients on the schema of all databases reads so many: some milliseconds each. With more, it reads its own. */
  mysqlSchemaDatabasesMax: 200,
  preparedCharactersMax: 16 * MIB,

  /** Payload of one packet of MySQL's protocol: the largest value and the longest statement, and 1 MiB for the rest. */
  mysqlPayloadBytesMax: 69 * MIB,
  /** Before its client has shown its password: a name, a token, and what the client says of itself. */
  mysqlLoginBytesMax: 64 * KIB,

  /** Headers of a request in lines, and its body. To cut a MiB of SQL into its statements holds up heartbeats for 40 ms. */
  lineBytesMax: 1 * MIB,

  /** Streams of libSQL's clients on one node: between two requests over HTTP, and of WebSockets. Each is a session, a few KiB. */
  hranaStreamsMax: 4_096,
  /** After this pause a client over HTTP is taken to be gone. */
  hranaStreamIdleMsMax: 60_000,
  /** Of a WebSocket before its client has shown its token: what others may say holds memory only afterwards. */
  hranaHelloBytesMax: 256 * KIB,
  hranaHelloMsMax: 10_000,
  /** Requests of one WebSocket that are not answered yet; then no more are read from it. */
  hranaRequestsWaitingMax: 64,
  /** Texts that one stream may store, and the length of each: as much as libSQL's server takes. */
  hranaStoredTextsMax: 256,
  hranaStoredTextLengthMax: 5 * KIB,

  /** Programs that mount databases. Beyond it, the one that was silent for longest is forgotten. */
  pagesClientsMax: 1_024,
  /** Moments that one such program can look at: transactions of a few connections. Each holds the log. */
  pagesViewsOfClientMax: 8,
  /** The protocol does not say when a transaction that reads has ended. What it sees is kept so long after its last read. */
  pagesViewIdleMsMax: 60_000,
  /** A program that has mounted a database to write loses it after so long without a heartbeat. It sends three in this time. */
  pagesHoldMs: 15_000,

  /** A node reads a token whole when it is shown. */
  tokenGrantsMax: 100,
  tokenNoteLengthMax: 200,

  /** Branches of the present between their entry and their name. A member copies one after the other. */
  branchesAtOnceMax: 64,
  databaseNameLengthMax: 64,
  /** A snapshot names all of them in one frame between members: at most 150 bytes each. */
  databaseCountMax: 150_000,
  /** Of a longer list so many are described, encoded, sent to a spare or opened for a snapshot at once: a few milliseconds. */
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
  "One transaction must be allowed to be uncommitted",
);

assert(
  LIMITS.idempotencyAnswerBytesMax < LIMITS.valueBytesMax,
  "A stored answer must be a value SQLite takes",
);

assert(
  LIMITS.idempotencyWritesPerRemoval < LIMITS.idempotencyKeysPerRemoval,
  "Old idempotency keys must go faster than new ones come",
);

/** Name of a database: also a file name, so nothing that a file system or a URL treats specially. */
export const DATABASE_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;
