import { KIB, MIB } from "./units.ts";

/** Limits on replication, storage, the archive and the list of databases. */
export const CLUSTER_LIMITS = {
  /**
   * Maximum body size of a Raft log entry, which bounds how long an entry can delay a heartbeat. Larger
   * transactions span several entries.
   */
  entryBytesMax: 4 * MIB,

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
  /**
   * Maximum size of the page patches that the leader keeps for lagging followers, which covers over ten times as
   * much Raft log. Older entries are sent whole. `--memory` can lower it.
   */
  patchesKeptBytesMax: 16 * MIB,
  /**
   * Maximum size of the index that page patches need, at 40 bytes per page that changed since its last checkpoint.
   * Above it, the database with the most such pages is sent whole until its next checkpoint. `--memory` can lower it.
   */
  patchIndexBytesMax: 32 * MIB,
  /** Maximum size of a frame between nodes. It must hold the largest log entry or forwarded write, plus headers. */
  peerFrameBytesMax: 24 * MIB,
  /** Maximum size of the send queue for one peer. Above it, messages are dropped and Raft retransmits them. */
  peerQueueBytesMax: 64 * MIB,
  /** Maximum number of calls in flight to one peer, such as forwarded writes and administrative requests. */
  peerCallsMax: 8_192,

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
  /**
   * A large file is synced each time this much was written. One large sync would fill the device's queue, and
   * delay the Raft log's syncs for long enough to cause an election.
   */
  unsyncedBytesMax: 8 * MIB,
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
  /** The default of `--retain`. A mistake is often noticed only the next morning. */
  retainMsDefault: 24 * 3_600_000,
  /**
   * A log entry is deleted at most this long after it has left `--retain`, unless a reader or a reachable node needs it.
   * Deleted rows then do not linger in a quiet cluster, and a node that was down for minutes needs no snapshot.
   */
  logExpiryMs: 3_600_000,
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
  /**
   * Time without a response, or within one, after which a request to a store or key provider is retried on a new
   * connection. For a store, it grows with the upload's size, with each attempt, and while the store is slow.
   */
  storeSilenceMs: 2_000,
  /** Time that an object store may send nothing while it completes a multipart upload. The AWS tools wait 60 s. */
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

  // Fleets.
  /**
   * The number of clusters that can join a fleet or replace one of its clusters, in the fleet's lifetime. Each needs its own
   * range of log indexes, and an index has at most 15 digits.
   */
  fleetClustersMax: 150,
  /** Concurrent requests to the fleet's store while a cluster claims or checks all its names. */
  fleetRequestsAtOnceMax: 16,
  /** Concurrent searches in the fleet's store for names that a node does not know. Each holds a connection. */
  fleetLookupsMax: 256,
  /** The time that a new leader waits for a running copy of its cluster to reply, before it moves a database. */
  fleetRollCallMs: 3_000,
  /** The interval at which a leader checks that the fleet's store has not gone back in time. */
  fleetAuditMs: 10_000,
  /** Databases that a cluster sends at the same time, and also that it receives. Each holds part of the Raft log. */
  movesAtOnceMax: 64,
  /** The time that a move waits for a transaction to release the write lock. New writes wait meanwhile. */
  moveLockMsMax: 2_000,
  /** The time after which a cluster aborts the move of a sealed database, if `walraft move` has sent nothing. */
  moveAbandonedMs: 2_000,
  /** The longest time that a database stays sealed while its last changes are copied. */
  moveSealedMsMax: 30_000,
  /** The time after which a cluster discards an incomplete copy, if `walraft move` has sent nothing. */
  moveIdleMsMax: 30_000,
  /** The longest time that a request waits for the outcome of a move before it fails with `database_moving`. */
  moveHoldMsMax: 10_000,
  /** The time after which a link to another cluster is closed if it has received nothing. Heartbeats are sent each second. */
  relaySilenceMsMax: 5_000,
} as const;
