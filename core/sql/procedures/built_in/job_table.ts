import { NodeError } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { SystemTable, SystemTables } from "./built_in.ts";

/**
 * Priorities range from -PRIORITY_MAX to PRIORITY_MAX. The range is small because workers search each
 * priority separately.
 */
export const PRIORITY_MAX = 10;

/**
 * The per-database job queue.
 *
 * `due_ms` is the time at which a worker may take the job. It holds the scheduled time of a waiting job, or
 * the lease expiry of a running job. One query therefore finds both new and abandoned jobs. `due_ms` is NULL
 * if the job has failed permanently.
 *
 * `is_new` is nonzero if no worker has taken the job since it was last added. A running job can have this
 * flag, because adding a unique job again creates a replacement in the same row. A value above 1 is the due
 * time of the replacement.
 */
export const JOB_TABLE: SystemTable = {
  name: "sqlite_walraft_jobs",
  definition: `(
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL,
    state TEXT AS (CASE WHEN due_ms IS NULL THEN 'failed' WHEN taken_ms IS NULL THEN 'waiting' ELSE 'running' END),
    priority INTEGER NOT NULL,
    due_ms INTEGER,
    attempt INTEGER NOT NULL,
    retries INTEGER NOT NULL,
    lease INTEGER NOT NULL,
    added_ms INTEGER NOT NULL,
    taken_ms INTEGER,
    unique_key TEXT,
    is_new INTEGER NOT NULL,
    error TEXT,
    data TEXT NOT NULL,
    topic TEXT AS (substr(name, 1, instr(name, '.'))),
    UNIQUE (priority, due_ms, id),
    UNIQUE (topic, priority, due_ms, id),
    UNIQUE (name, priority, due_ms, id),
    UNIQUE (unique_key, name)
  )`,
};
const { name: TABLE } = JOB_TABLE;

/** Queries over the jobs that match one pattern. Each reads a few rows per distinct priority. */
export interface JobScope {
  /** The first parameter of each query. */
  readonly value: string;
  readonly queries: ScopeQueries;
}

interface ScopeQueries {
  /** Finds the highest priority below the second parameter. */
  readonly priority: string;
  /** Selects due jobs. Parameters: value, priority, now, count. */
  readonly due: string;
  /** Counts due jobs. Takes the same parameters as `due`. */
  readonly ready: string;
  /** Selects the jobs that one call took. Parameters: value, priority, now, latest lease expiry, lease. */
  readonly taken: string;
  /** Finds the earliest `due_ms`. Parameters: value, priority. */
  readonly next: string;
  /** Selects failed jobs. Parameters: value, priority, the id to start after, count. */
  readonly failed: string;
  /**
   * Lists jobs in id order, scanning past those that do not match. Parameters: value, the id to start after,
   * count, state or null.
   */
  readonly all: string;
}

/** The columns read when a worker takes a job. */
const TAKEN = "id, name, attempt, retries, lease, is_new, due_ms, taken_ms, data";
/** The columns returned by `jobs.list`. */
const LISTED = "id, name, state, priority, due_ms, attempt, retries, added_ms, taken_ms, unique_key, error";

/**
 * The queries for each kind of pattern. Each set is pinned to an index that includes `priority`, so that
 * ANALYZE cannot change the query plan.
 */
const EVERY = queriesOf("?1 = '*'", 1);
const OF_TOPIC = queriesOf("topic = ?1", 2);
const OF_NAME = queriesOf("name = ?1", 3);

/**
 * Builds the queries for one kind of pattern. They use `LIMIT +?` instead of `LIMIT ?`. With a plain
 * parameter, SQLite would use the value for query planning and recompile the query on every run.
 */
function queriesOf(fits: string, index: number): ScopeQueries {
  const ofScope = `FROM ${TABLE} AS job INDEXED BY sqlite_autoindex_${TABLE}_${index} WHERE ${fits}`;
  const isDue = "priority = ?2 AND due_ms <= ?3";
  return {
    priority: `SELECT max(priority) AS priority ${ofScope} AND priority < ?2`,
    due: `SELECT ${TAKEN} ${ofScope} AND ${isDue} ORDER BY due_ms, id LIMIT +?4`,
    ready: `SELECT count(*) AS count FROM (SELECT 1 ${ofScope} AND ${isDue} LIMIT +?4)`,
    taken: `SELECT ${TAKEN} ${ofScope} AND priority = ?2 AND due_ms > ?3 AND due_ms <= ?4 AND lease = ?5`,
    next: `SELECT min(due_ms) AS due_ms ${ofScope} AND priority = ?2 AND due_ms > 0`,
    failed:
      `SELECT ${LISTED} ${ofScope} AND priority = ?2 AND due_ms IS NULL AND id > ?3 ORDER BY id LIMIT +?4`,
    all:
      `SELECT ${LISTED} FROM ${TABLE} WHERE ${fits} AND id > ?2 AND (?4 IS NULL OR state = ?4) ORDER BY id LIMIT +?3`,
  };
}

/**
 * Counts jobs by name, using only the index. Results are sorted by the number of failed jobs and then by the
 * total. Parameter: count.
 */
export const COUNT_JOBS = `SELECT name, count(*) AS total, count(*) - count(due_ms) AS failed
  FROM ${TABLE} INDEXED BY sqlite_autoindex_${TABLE}_3 GROUP BY name ORDER BY failed DESC, total DESC, name LIMIT +?`;
/**
 * Counts running jobs. A running job is due when its lease expires, and leases are short. The query therefore
 * scans only the jobs with the earliest due times. Parameters: priority, now, rows to scan.
 */
export const COUNT_RUNNING = `SELECT name, count(*) AS running FROM (
    SELECT name, taken_ms FROM ${TABLE} INDEXED BY sqlite_autoindex_${TABLE}_1
    WHERE priority = ? AND due_ms > ? ORDER BY due_ms LIMIT +?
  ) WHERE taken_ms IS NOT NULL GROUP BY name`;

/** Yields the distinct priorities of the matching jobs, highest first. Most queues use only one. */
export function* prioritiesOf(
  tables: SystemTables,
  { value, queries }: JobScope,
): Generator<number, void, undefined> {
  for (let below = PRIORITY_MAX + 1;;) {
    const priority = tables.all(queries.priority, value, below)[0]?.priority;
    if (typeof priority !== "number") return;
    yield below = priority;
    if (priority === -PRIORITY_MAX) return;
  }
}

/**
 * Parses a pattern, which is `*`, a topic such as `mail.*`, or an exact name. Only these forms can use an
 * index. Any other form would make a worker scan the whole queue.
 * @throws NodeError
 */
export function scopeOf(pattern: unknown): JobScope {
  if (pattern === "*") return { value: "*", queries: EVERY };
  if (typeof pattern === "string" && pattern.length <= LIMITS.jobNameLengthMax) {
    const topic = /^([^.*]+\.)\*$/.exec(pattern)?.[1];
    if (topic !== undefined) return { value: topic, queries: OF_TOPIC };
    if (isJobName(pattern)) return { value: pattern, queries: OF_NAME };
  }
  const message = `Cannot search for jobs named ${JSON.stringify(pattern)}: ` +
    "use a full name, a first word followed by .* (as in mail.*), or * for all jobs";
  throw new NodeError("bad_request", message, { field: "names" });
}

export function isJobName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && name.length <= LIMITS.jobNameLengthMax &&
    !/[*\p{Cc}]/u.test(name);
}
