import { KIB, MIB } from "./units.ts";

/** Limits on procedures, jobs, the cache, live queries and timers. */
export const PROCEDURE_LIMITS = {
  /**
   * Maximum time that a procedure can compute, excluding its SQL statements. It blocks other writes to its database while
   * it runs. A single JavaScript built-in cannot be interrupted, so only the request's timeout ends it.
   */
  procedureMsMax: 1_000,
  /** Maximum memory for one module in one database. A statement's result counts three times: as bytes, as text and as objects. */
  procedureMemoryBytesMax: 64 * MIB,
  /**
   * Memory size above which a procedure runtime is replaced after a call, because WebAssembly memory never
   * shrinks. A runtime with a large library needs about 20 MiB.
   */
  procedureMemoryKeptBytesMax: 32 * MIB,
  /** Maximum size of a statement's result inside a procedure, where it must fit in the procedure's memory. */
  procedureAnswerBytesMax: 8 * MIB,
  /** Maximum number of procedure runtimes per executor. Further modules and databases take turns in them. */
  procedureMemoriesMax: 32,
  /**
   * Maximum memory that an executor keeps for procedures between calls. It is part of the memory for open
   * databases, and at most half of that.
   */
  procedureKeptBytesMax: 256 * MIB,
  /** Maximum growth of a module's memory for which its variables are saved when another module needs its runtime. Copying more would slow down every call. */
  procedureSavedGrowthBytesMax: 1 * MIB,
  /** Maximum memory of a newly loaded module that databases can share. With its saved growth, it must fit in a new runtime. */
  moduleImageBytesMax: 9 * MIB,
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
  /**
   * Maximum time that workers get to renew their leases after the database could not accept writes. It bounds the delay
   * for the jobs of a crashed worker.
   */
  leaseGraceMsMax: 30_000,
  /** Maximum length of the error that a job can record in a database that has reached its size quota. */
  jobErrorOverQuotaLengthMax: 100,
  /** Maximum length of a cache key. Keys are stored in indexes. */
  cacheKeyLengthMax: 500,
  /** Maximum number of long polls for jobs on one node. It matches the connection limit. */
  jobWaitsMax: 4_096,
  /** Maximum duration of a long poll for jobs. It stays below the 60 s timeout that is common in proxies. */
  jobWaitMsMax: 30_000,
  /**
   * Maximum number of distinct selections of databases and jobs that workers wait for on one node. Each costs a query
   * whenever one of its databases changes. One token may use half of them.
   */
  jobSelectionsMax: 256,
  /** Maximum number of live query subscriptions on one node. Each takes about 1 KiB of memory. */
  liveSubscriptionsMax: 65_536,
  /** Maximum number of live query subscriptions to one database on one node, so that one tenant cannot take them all. */
  liveSubscriptionsPerDatabaseMax: 16_384,
  /** Maximum number of live query subscriptions of one user or token on one node. The admin token is exempt. */
  liveSubscriptionsPerClientMax: 2_048,
  /** Maximum memory of the distinct live queries on one node, without their results. `--memory` can lower it. */
  liveQueriesBytesMax: 64 * MIB,
  /** Maximum memory of one client's live queries on one node, in percent of `liveQueriesBytesMax`. It covers SQL, parameters and claims. */
  liveClientMemoryPercentMax: 10,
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
} as const;
