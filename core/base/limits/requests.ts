import { KIB, MIB } from "./units.ts";

/** Limits on connections, requests, tokens and idempotency keys. */
export const REQUEST_LIMITS = {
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

  /** Maximum timeout that a request can specify for running or waiting. */
  requestMsMax: 600_000,
  /** Maximum timeout of an administrator's statement. It is 24 days, because timers overflow at 2^31 ms. */
  adminRequestMsMax: 24 * 86_400_000,
  /** Timeout of a request that does not specify one. */
  requestMsDefault: 30_000,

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

  /** Maximum length of a token's claims as JSON. The claims accompany every procedure call. */
  claimsLengthMax: 8 * KIB,
  /** Maximum length of a provider token's claims if any `--jwks-grant` has a filter. 200 group IDs take 8 KiB. */
  filteredClaimsLengthMax: 16 * KIB,
  /** Maximum number of values in an array claim that selects databases. Every call searches the resulting grants. */
  claimValuesMax: 100,
  /** Maximum number of claim values that pass a grant's filter. Microsoft Entra ID sends up to 200 groups. */
  filteredClaimValuesMax: 256,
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
  /** Maximum number of one end user's calls in progress on one node. It is a small part of a database's write queue. */
  userCallsMax: 128,
  /** Total input size of an end user's calls in progress on one node at which further calls are rejected. A single call may be larger. */
  userCallBytesMax: 4 * MIB,
  /** Maximum size of a response that is stored under an idempotency key. */
  idempotencyAnswerBytesMax: 1 * MIB,
  /** Maximum number of unfinished erasures, which the leader checks with every member, and of remembered drops. */
  erasuresMax: 1_000,
  /** Maximum number of old responses that one write removes from their keys, so that it holds the write lock briefly. */
  omittedResponsesPerWriteMax: 1_000,
  /** Maximum length of a stored idempotency key. Over HTTP, the maximum is 255. */
  idempotencyKeyLengthMax: 256,
  /**
   * Retention of an idempotency key, counted in hours that had keyed writes. It guarantees a full day even if
   * the clock jumps forward twice.
   */
  idempotencyKeyHours: 26,
  /** Storage for a database's idempotency keys, as a multiple of its size quota. Keys do not count toward the quota. */
  idempotencyQuotaFactor: 2,
  /** Storage for idempotency keys under a small quota. It holds a day of four small writes per second. */
  idempotencyKeyBytesMin: 64 * MIB,
  /** Number of writes with an idempotency key between two cleanups of expired keys. */
  idempotencyWritesPerRemoval: 16,
  /** Maximum number of expired idempotency keys removed per cleanup. It exceeds the number added between cleanups. */
  idempotencyKeysPerRemoval: 128,
  /**
   * Maximum number of idempotency keys per database name for requests other than SQL writes. Each takes about
   * 500 bytes, which no quota covers.
   */
  requestKeysMax: 1_000,

  /** Maximum number of grants in a token. A node reads all of them when the token is presented. */
  tokenGrantsMax: 100,
  /** Maximum length of the note that describes a token. */
  tokenNoteLengthMax: 200,
} as const;
