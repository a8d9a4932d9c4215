import { KIB, MIB } from "./units.ts";

/** Limits on the dqlite, MySQL, line, libSQL and gRPSQLite protocols. */
export const PROTOCOL_LIMITS = {
  /** Maximum body size of a dqlite protocol frame. It fits the largest value, the longest statement and 1 MiB of overhead. */
  dqliteFrameBytesMax: 69 * MIB,
  /** Maximum number of dqlite protocol connections per node. An idle connection uses about 20 KiB. */
  dqliteConnectionCountMax: 4_096,
  /** Maximum number of prepared statements per connection. It is MySQL's default, which driver caches rely on. */
  preparedStatementsMax: 16_382,
  /** Maximum total length of the prepared statements of one connection, which are held in memory. */
  preparedCharactersMax: 16 * MIB,

  /** Maximum payload size of a MySQL packet. It fits the largest value, the longest statement and 1 MiB of overhead. */
  mysqlPayloadBytesMax: 69 * MIB,
  /** Maximum effective `net_write_timeout`, because a client that stops reading holds its result in memory or on disk. */
  mysqlWriteMsMax: 3_600_000,
  /** Maximum size of a MySQL packet before authentication. It fits a user name, a token and connection attributes. */
  mysqlLoginBytesMax: 64 * KIB,

  /**
   * Maximum size of the headers, and of the body, of a line protocol request. Splitting 1 MiB of SQL into
   * statements delays heartbeats by 40 ms.
   */
  lineBytesMax: 1 * MIB,

  /** Maximum number of open libSQL (Hrana) streams per node, over HTTP and WebSocket together. Idle ones that their baton can revive make room for new ones. After those, a token's oldest `v3/cursor` transaction that has not written is rolled back. Each uses a few KiB. */
  hranaStreamsMax: 4_096,
  /** Idle time after which a libSQL (Hrana) stream over HTTP is considered abandoned and closed. */
  hranaStreamIdleMsMax: 60_000,
  /** Maximum size of a WebSocket message before authentication, so that unauthenticated clients can hold little memory. */
  hranaHelloBytesMax: 256 * KIB,
  /** Time within which a WebSocket client must authenticate. */
  hranaHelloMsMax: 10_000,
  /** Maximum number of pending requests per libSQL (Hrana) WebSocket. At this limit, the node stops reading from the socket. */
  hranaRequestsWaitingMax: 64,
  /** Maximum number of SQL strings that one libSQL (Hrana) stream can store for reuse. */
  hranaStoredTextsMax: 256,
  /** Maximum length of an SQL string that a libSQL (Hrana) stream stores for reuse, as in the libSQL server. */
  hranaStoredTextLengthMax: 5 * KIB,
  /** How long nodes keep the changes that an embedded replica needs after its last sync, within half of the Raft log's limit. */
  replicaHistoryMs: 7 * 24 * 3_600_000,
  /** Maximum number of pages in one response to an embedded replica. libSQL's client requests this many. */
  replicaFramesMax: 128,
  /** The page size of a database that has embedded replicas. libSQL's client supports no other size. */
  replicaPageBytes: 4 * KIB,
  /** Maximum number of embedded replica generations stored per database. Each covers about 16 MiB of changes. */
  replicaGenerationsMax: 1_000,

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

  /** Maximum size of the pages in one call of `walraft mount`. Larger transactions are sent in parts, so that they delay no other request. */
  mountPartBytesMax: 1 * MIB,
  /** Maximum time between two parts of a transaction of `walraft mount`. An unfinished transaction prevents Raft log compaction. */
  mountPartPauseMsMax: 60_000,
  /** Maximum size of a file that `walraft mount --files` replicates. Shortening it is one transaction, which needs up to 1/64 of its size in memory. */
  mountFileBytesMax: 16 * 1024 * MIB,
  /** Maximum length of a path that `walraft mount --files` replicates, as in Linux's system calls. */
  mountPathBytesMax: 4_095,
  /** Maximum number of files, directories and links that `walraft mount --files` replicates. Each takes about 1 KiB of the mount's memory. */
  mountPathsMax: 500_000,
  /** Maximum number of replicated paths that one rename or upload changes. The mount cannot renew its lease while it reads them. */
  mountChangedPathsMax: 10_000,
  /** Maximum number of databases that `status` names because their commits cannot wait. Each renewal of the lease carries their paths. */
  mountUnprotectedShownMax: 10,
  /** Time without a renewal after which `walraft mount` loses its databases. It outlasts an election, and bounds the time of a takeover. */
  mountLeaseMs: 10_000,
  /** Maximum number of databases per `walraft mount`, all of which are checked before the lease begins. */
  mountDatabasesMax: 64,
  /** Maximum size of the paths and patterns of `walraft mount --files`, which a standby sends with each poll. */
  mountRecordBytesMax: 32 * KIB,
  /** Maximum number of standbys that `status` and the metrics list for a mounted database. Further ones still work. */
  mountStandbysMax: 16,
} as const;
