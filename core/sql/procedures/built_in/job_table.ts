import { NodeError } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { SystemTable, SystemTables } from "./built_in.ts";

/** From minus this. A worker looks for jobs of each. */
export const PRIORITY_MAX = 10;

/**
 * The jobs of a database. `due_ms` says when somebody may take a job: when it is its turn, or, while one runs, when the lease of
 * its worker ends. So what was lost is taken again by the same search as what is new. A job that has failed for good has none.
 *
 * `is_new` is 0 unless the job was added after it was last taken, which can happen to a unique job while it runs. In that case a value
 * above 1 is the time at which the replacement is due. Versions that do not know this treat it as 1.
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

/** Searches among the jobs that fit one pattern. Each reads a few rows for each priority that occurs among them. */
export interface JobScope {
  /** The first parameter of each query. */
  readonly value: string;
  readonly queries: ScopeQueries;
}

interface ScopeQueries {
  /** The highest priority that is lower than the second parameter. */
  readonly priority: string;
  /** Parameters: value, priority, now, count. */
  readonly due: string;
  /** Counts these. The same parameters. */
  readonly ready: string;
  /** What a call has taken. Parameters: value, priority, now, the latest end of its lease, lease. */
  readonly taken: string;
  /** Gives `due_ms` of the next one. Parameters: value, priority. */
  readonly next: string;
  /** Parameters: value, priority, the id to begin after, count. */
  readonly failed: string;
  /** Parameters: value, the id to begin after, count, state or null. It reads all that it passes by. */
  readonly all: string;
}

/** The columns of a job that its worker is given. */
const TAKEN = "id, name, attempt, retries, lease, is_new, due_ms, taken_ms, data";
/** Those that a list has. */
const LISTED = "id, name, state, priority, due_ms, attempt, retries, added_ms, taken_ms, unique_key, error";

/** One for each of the constraints that begin with `priority`; SQLite must not choose another index, whatever ANALYZE has seen. */
const EVERY = queriesOf("?1 = '*'", 1);
const OF_TOPIC = queriesOf("topic = ?1", 2);
const OF_NAME = queriesOf("name = ?1", 3);

/** A plain `LIMIT ?` would have SQLite compile the query again for each run: it plans with the value. */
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

/** From the index alone. Names with the most failed jobs first, then those with the most jobs. Parameter: count. */
export const COUNT_JOBS = `SELECT name, count(*) AS total, count(*) - count(due_ms) AS failed
  FROM ${TABLE} INDEXED BY sqlite_autoindex_${TABLE}_3 GROUP BY name ORDER BY failed DESC, total DESC, name LIMIT +?`;
/** Those that a worker has, among the next whose time comes: leases are short. Parameters: priority, now, how many are looked at. */
export const COUNT_RUNNING = `SELECT name, count(*) AS running FROM (
    SELECT name, taken_ms FROM ${TABLE} INDEXED BY sqlite_autoindex_${TABLE}_1
    WHERE priority = ? AND due_ms > ? ORDER BY due_ms LIMIT +?
  ) WHERE taken_ms IS NOT NULL GROUP BY name`;

/** The priorities of the jobs that fit, highest first. Most queues have one. */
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
 * What a pattern stands for: all names, those that begin with the same word and a dot, or one name. There is an index for each of
 * these, and none for others: a worker would read the whole queue to find its jobs.
 *
 * @throws NodeError
 */
export function scopeOf(pattern: unknown): JobScope {
  if (pattern === "*") return { value: "*", queries: EVERY };
  if (typeof pattern === "string" && pattern.length <= LIMITS.jobNameLengthMax) {
    const topic = /^([^.*]+\.)\*$/.exec(pattern)?.[1];
    if (topic !== undefined) return { value: topic, queries: OF_TOPIC };
    if (isJobName(pattern)) return { value: pattern, queries: OF_NAME };
  }
  const message = `Cannot look for jobs called ${JSON.stringify(pattern)}: ` +
    "say a whole name, the first word of names as in mail.*, or * for all";
  throw new NodeError("bad_request", message, { field: "names" });
}

export function isJobName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && name.length <= LIMITS.jobNameLengthMax &&
    !/[*\p{Cc}]/u.test(name);
}
