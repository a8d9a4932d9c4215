import { readStoredJson } from "../../../base/json/call_json.ts";
import { NodeError } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { SqlParameter } from "../../values.ts";
import type { BuiltInModule, OwnRow, SystemTables } from "./built_in.ts";
import {
  type Fields,
  fieldsOf,
  flagOf,
  hasJobList,
  HELD_JOB,
  type HeldJob,
  jobsOf,
  type NewJob,
  newJobsOf,
  numberOf,
  parseId,
  toHeldJob,
  wrong,
} from "./job_input.ts";
import { changeEach, listed, matchesById } from "./job_filter.ts";
import { FILTER } from "./job_filter_fields.ts";
import { COUNT_JOBS, COUNT_RUNNING, JOB_TABLE, type JobScope, prioritiesOf, scopeOf } from "./job_table.ts";

const { name: TABLE } = JOB_TABLE;

/** The default lease duration. A live worker extends its lease before it expires. */
const LEASE_MS = 30_000;
const LEASE_MS_MAX = 24 * 3_600_000;
/** The backoff between attempts is 1 s, 4 s, 16 s and so on, up to one hour. */
const FIRST_BACKOFF_MS = 1_000;
const BACKOFF_GROWTH = 4;
const BACKOFF_MS_MAX = 3_600_000;
const DELAY_MS_MAX = 100 * 365 * 24 * 3_600_000;
const ERROR_LENGTH_MAX = 2_000;
const PATTERNS_MAX = 16;
const LOST_WORKER = "Its worker was lost: the lease expired before the job was finished or extended";
/**
 * The SET clause that releases a running job. The SQL parameter is the job's next due time. If a replacement
 * job was added during the run, the later of the two due times applies.
 */
const RELEASE = "taken_ms = NULL, due_ms = max(?, is_new), is_new = min(is_new, 1)";
/** The fields of `jobs.take`. `jobs.next` accepts them too, so that one input works for both calls. */
const TAKE = ["names", "count", "lease_ms", "lease", "again"];

/** Limits the scan for running jobs, which would otherwise be slow when there are many delayed jobs. */
const RUNNING_SCAN_MAX = 10_000;

/** The counts for one job name. */
interface JobsOfName {
  readonly name: string;
  readonly waiting: number;
  readonly running: number;
  readonly failed: number;
}

/**
 * A job queue with at-least-once delivery. A worker holds a job until its lease expires, after which another
 * worker may take it.
 */
export const JOBS: BuiltInModule = {
  add: {
    summary: "Adds a job, or several as a list in `jobs`",
    run(tables, input) {
      const jobs = newJobsOf(tables, input);
      if (jobs.length > 0) tables.open(JOB_TABLE);
      const ids = jobs.map((job) => addJob(tables, job));
      tables.count("addedJobs", jobs.length);
      return hasJobList(input) ? { ids } : { id: ids[0] };
    },
  },
  take: {
    summary: "Leases due jobs, each with an `id` and a `lease`",
    isRetryable: true,
    drains: () => true,
    run: takeJobs,
  },
  next: {
    summary: "Reports how many jobs are due, without taking them",
    reads: true,
    run(tables, input) {
      const fields = fieldsOf(input, TAKE);
      const scopes = scopesOf(fields);
      const count = countOf(fields);
      let ready = 0;
      for (const scope of scopes) {
        for (const priority of prioritiesOf(tables, scope)) {
          const { queries, value } = scope;
          const [found] = tables.all(queries.ready, value, priority, tables.nowMs, count - ready);
          ready += Number(found?.count ?? 0);
          if (ready === count) return { ready, next_ms: 0 };
        }
      }
      return { ready, next_ms: nextMs(tables, scopes) };
    },
  },
  extend: {
    summary: "Renews the leases of one job or a list in `jobs`, and reports those that were lost",
    isRetryable: true,
    drains: () => true,
    run(tables, input) {
      const jobs = jobsOf(input, HELD_JOB, ["lease_ms"]).map(toHeldJob);
      const dueMs = tables.nowMs + leaseMsOf(input as Fields);
      const lost = jobs.filter((job) => !changeHeld(tables, job, "due_ms = ?", dueMs));
      const held = JSON.stringify(jobs.filter((job) => !lost.includes(job)).map(({ id }) => id));
      const [oldest] = tables.all(
        `SELECT min(taken_ms) AS ms FROM ${TABLE} WHERE id IN (SELECT value FROM json_each(?))`,
        held,
      );
      tables.count("jobRunMs", tables.nowMs - Number(oldest?.ms ?? tables.nowMs));
      return { lost: lost.map(({ id }) => id) };
    },
  },
  done: {
    summary: "Completes and removes a job",
    isRetryable: true,
    drains: () => true,
    run: finishJob,
  },
  fail: {
    summary: "Records a failed attempt",
    isRetryable: true,
    drains: (input) => (errorText(input as Fields)?.length ?? 0) <= LIMITS.jobErrorOverQuotaLengthMax,
    run: failJob,
  },
  retry: {
    summary:
      "Returns a leased job. Without `lease`, requeues failed jobs by `id` or `names`, or releases the job `id` if `state` is `running`",
    isRetryable: true,
    drains: () => true,
    run(tables, input) {
      const isHandedBack = (input as Fields | null)?.lease !== undefined;
      const fields = fieldsOf(input, [
        ...(isHandedBack ? HELD_JOB : [...FILTER, "lease"]),
        "delay_ms",
      ]);
      const dueMs = tables.nowMs + numberOf(fields, "delay_ms", 0, 0, DELAY_MS_MAX);
      if (isHandedBack) {
        const job = toHeldJob(fields);
        const isHeld = changeHeld(tables, job, `${RELEASE}, attempt = attempt - 1`, dueMs);
        if (!isHeld) checkIsRetry(tables, job);
        return { count: 1, has_more: false };
      }
      if (fields.state === "running" && (fields.id ?? null) !== null) {
        // Without the lease, the old worker can no longer end the job.
        const release =
          `UPDATE ${TABLE} SET taken_ms = NULL, due_ms = max(?, is_new), is_new = 1, lease = 0 WHERE id = ?`;
        return changeEach(tables, fields, (id) => tables.run(release, dueMs, id));
      }
      const change = `UPDATE ${TABLE} SET is_new = 1, due_ms = ? WHERE id = ? AND taken_ms IS NULL`;
      if (fields.id === undefined && (fields.state ?? "failed") !== "failed") {
        throw wrong(
          "state",
          `is ${JSON.stringify(fields.state)}, but only failed jobs can be retried by name; use their ids`,
        );
      }
      const filter = fields.id === undefined ? { ...fields, state: "failed" } : fields;
      return changeEach(tables, filter, (id) => tables.run(change, dueMs, id));
    },
  },
  remove: {
    summary: "Removes the jobs that match all given filters",
    drains: () => true,
    run(tables, input) {
      const removed = changeEach(
        tables,
        fieldsOf(
          input,
          (input as Fields | null)?.id === undefined ? FILTER : [...FILTER, "lease"],
        ),
        (id) => tables.run(`DELETE FROM ${TABLE} WHERE id = ?`, id),
      );
      tables.close(JOB_TABLE);
      return removed;
    },
  },
  count: {
    summary: "Counts waiting, running and failed jobs by name",
    reads: true,
    run: countJobs,
  },
  list: {
    summary: "Lists the jobs that match all given filters",
    reads: true,
    run(tables, input) {
      const fields = fieldsOf(input, [...FILTER, "count"]);
      if (fields.id === undefined) return listed(tables, fields);
      if (!matchesById(tables, fields)) return [];
      return tables.all(`SELECT * FROM ${TABLE} WHERE id = ?`, parseId(fields))
        .map(({ topic: _, lease: __, is_new: ___, data, ...job }) => ({
          ...job,
          data: JSON.parse(data as string),
        }));
    },
  },
};

function addJob(tables: SystemTables, job: NewJob): number {
  const { name, data, priority, dueMs, retries, uniqueKey } = job;
  const known = uniqueKey === null ? undefined : tables.all(
    `SELECT id, state, due_ms FROM ${TABLE} WHERE unique_key = ? AND name = ?`,
    uniqueKey,
    name,
  )[0];
  if (known === undefined) {
    tables.run(
      `INSERT INTO ${TABLE}(name, priority, due_ms, attempt, retries, lease, added_ms, unique_key, is_new, data)
        VALUES (?, ?, ?, 0, ?, 0, ?, ?, 1, ?)`,
      name,
      priority,
      dueMs,
      retries,
      tables.nowMs,
      uniqueKey,
      data,
    );
    return Number(tables.all("SELECT last_insert_rowid() AS id")[0]!.id);
  }
  const id = known.id as number;
  if (known.state === "failed") {
    const values = [data, priority, dueMs, retries, tables.nowMs, id];
    const revive = "data = ?, priority = ?, due_ms = ?, retries = ?, added_ms = ?, error = NULL, is_new = 1";
    tables.run(`UPDATE ${TABLE} SET ${revive} WHERE id = ?`, ...values);
    return id;
  }
  const { nowMs } = tables;
  const isRunning = known.state === "running";
  // Keep the old due time in two cases. A running job must keep its lease. A job that is already due must
  // keep its place in the queue, or frequent replacements could starve it.
  const keepsTime = isRunning || (dueMs === nowMs && Number(known.due_ms) <= nowMs);
  const columns = "(data, priority, retries, due_ms, is_new)";
  tables.run(
    `UPDATE ${TABLE} SET ${columns} = (?1, ?2, ?3, ?4, ?5) WHERE id = ?6 AND ${columns} != (?1, ?2, ?3, ?4, ?5)`,
    data,
    priority,
    retries,
    keepsTime ? Number(known.due_ms) : dueMs,
    isRunning && dueMs > nowMs ? dueMs : 1,
    id,
  );
  return id;
}

function takeJobs(tables: SystemTables, input: unknown): unknown {
  const fields = fieldsOf(input, TAKE);
  const scopes = scopesOf(fields);
  const count = countOf(fields);
  const leaseMs = leaseMsOf(fields);
  const givenLease = fields.lease === undefined ? undefined : numberOf(fields, "lease", undefined, 1);
  // Only the typed client sends `again`. Older versions of that client throw on malformed JSON tags, which
  // would crash the worker. Escape such tags for that client.
  const escapes = fields.again !== undefined;
  if (flagOf(fields, "again") && givenLease !== undefined) {
    const jobs = takenBefore(tables, scopes, givenLease, leaseMs);
    if (jobs.length > 0) return { jobs, next_ms: 0 };
  }
  const jobs: unknown[] = [];
  let space: number = LIMITS.jobDataLengthMax;
  for (const scope of scopes) {
    for (const job of dueJobs(tables, scope, count - jobs.length)) {
      const { id, name, is_new: isNew, attempt, retries, lease, data, due_ms: dueMs, taken_ms: takenMs } =
        job as unknown as TakenRow;
      const graceEndMs = takenMs === null ? 0 : graceEndOf(tables, takenMs, dueMs, leaseMs);
      if (graceEndMs > tables.nowMs) {
        tables.run(`UPDATE ${TABLE} SET due_ms = ? WHERE id = ?`, graceEndMs, id);
        continue;
      }
      if (isNew === 0 && attempt > retries) {
        giveUp(tables, id, LOST_WORKER);
        continue;
      }
      if (takenMs !== null && isNew > tables.nowMs) {
        tables.run(`UPDATE ${TABLE} SET ${RELEASE} WHERE id = ?`, tables.nowMs, id);
        tables.count("failedJobs");
        continue;
      }
      const value = readData(data, escapes);
      if (value instanceof NodeError) {
        giveUp(tables, id, `Its data ${value.message}`);
        continue;
      }
      space -= data.length;
      if (space < 0 && jobs.length > 0) return { jobs, next_ms: 0 };
      const taken = {
        id,
        lease: givenLease ?? Math.max(lease + 1, tables.nowMs),
        name,
        data: value,
        attempt: isNew === 0 ? attempt + 1 : 1,
      };
      tables.run(
        `UPDATE ${TABLE} SET taken_ms = ?, due_ms = ?, lease = ?, attempt = ?, is_new = 0 WHERE id = ?`,
        tables.nowMs,
        tables.nowMs + leaseMs,
        taken.lease,
        taken.attempt,
        id,
      );
      jobs.push(taken);
      if (takenMs !== null) tables.count("failedJobs");
      tables.count("takenJobs");
      tables.count("jobWaitMs", tables.nowMs - dueMs);
    }
    if (jobs.length === count) return { jobs, next_ms: 0 };
  }
  return { jobs, next_ms: nextMs(tables, scopes) };
}

/**
 * Returns the time until which a worker may still renew an expired lease, because the database was stalled. A stall of less
 * than a third of a lease does not count, because workers renew earlier.
 * @param leaseMs the caller's lease duration, which stands in for the unknown one of the job's worker
 */
function graceEndOf(
  { stalls = [], nowMs }: SystemTables,
  takenMs: number,
  dueMs: number,
  leaseMs: number,
): number {
  const ends = stalls
    .map(({ fromMs, untilMs = nowMs }) => ({ fromMs, untilMs }))
    .filter(({ fromMs, untilMs }) =>
      takenMs < Math.floor(untilMs) && dueMs > fromMs && untilMs - fromMs >= leaseMs / 3
    )
    .map(({ fromMs, untilMs }) => untilMs + Math.min(untilMs - fromMs, leaseMs / 2, LIMITS.leaseGraceMsMax));
  return Math.floor(ends.reduce((a, b) => Math.max(a, b), 0));
}

/**
 * Parses a job's data, which an earlier version may have stored in an unreadable form. A NodeError is
 * returned instead of thrown, so that an unreadable job does not block the rest of the queue.
 */
function readData(text: string, escapes: boolean): unknown {
  try {
    return readStoredJson(text, escapes);
  } catch (error) {
    if (error instanceof NodeError) return error;
    throw error;
  }
}

/**
 * Returns the jobs that were already taken under this lease. A client needs them when it retries after a lost
 * response.
 */
function takenBefore(
  tables: SystemTables,
  scopes: readonly JobScope[],
  lease: number,
  leaseMs: number,
): unknown[] {
  // Search up to twice the lease duration ahead, because this leader's clock may be behind the clock of the
  // leader that granted the lease.
  const untilMs = tables.nowMs + 2 * leaseMs;
  const jobs = scopes.flatMap((scope) =>
    [...prioritiesOf(tables, scope)].flatMap((priority) =>
      tables.all(scope.queries.taken, scope.value, priority, tables.nowMs, untilMs, lease)
    )
  );
  return jobs.map(({ id, name, attempt, data }) => ({
    id,
    lease,
    name,
    data: readStoredJson(data as string, true),
    attempt,
  }));
}

function* dueJobs(tables: SystemTables, scope: JobScope, count: number): Generator<OwnRow, void, undefined> {
  const { value, queries } = scope;
  let left = count;
  for (const priority of prioritiesOf(tables, scope)) {
    const jobs = tables.all(queries.due, value, priority, tables.nowMs, left);
    yield* jobs;
    left -= jobs.length;
    if (left === 0) return;
  }
}

interface TakenRow {
  readonly id: number;
  readonly name: string;
  readonly is_new: number;
  readonly attempt: number;
  readonly retries: number;
  readonly lease: number;
  readonly due_ms: number;
  /** Non-null if the job's previous worker let its lease expire. */
  readonly taken_ms: number | null;
  readonly data: string;
}

function giveUp(tables: SystemTables, id: number, error: string): void {
  tables.run(`UPDATE ${TABLE} SET due_ms = NULL, taken_ms = NULL, error = ? WHERE id = ?`, error, id);
  tables.count("failedJobs");
  tables.count("givenUpJobs");
}

/** @returns the milliseconds until a matching job becomes available, or null if there is none */
function nextMs(tables: SystemTables, scopes: readonly JobScope[]): number | null {
  const times: number[] = [];
  for (const scope of scopes) {
    for (const priority of prioritiesOf(tables, scope)) {
      const [first] = tables.all(scope.queries.next, scope.value, priority);
      if (typeof first?.due_ms === "number") times.push(first.due_ms);
    }
  }
  return times.length === 0 ? null : Math.max(0, times.reduce((a, b) => Math.min(a, b)) - tables.nowMs);
}

function finishJob(tables: SystemTables, input: unknown): null {
  const job = toHeldJob(fieldsOf(input, HELD_JOB));
  const [known] = tables.all(`SELECT lease, taken_ms, is_new FROM ${TABLE} WHERE id = ?`, job.id);
  if (known !== undefined && known.lease !== job.lease) throw lostLease(job);
  if (known === undefined || known.taken_ms === null) tables.forbidOtherWrites(lostLease(job));
  if (known === undefined) return null;
  const isDone = known.is_new === 0
    ? tables.run(`DELETE FROM ${TABLE} WHERE id = ?`, job.id) > 0
    : changeHeld(tables, job, `${RELEASE}, error = NULL`, tables.nowMs);
  if (isDone) tables.count("doneJobs");
  return null;
}

function errorText({ error = null }: Fields): string | null {
  return error === null || typeof error === "string" ? error : JSON.stringify(error);
}

function failJob(tables: SystemTables, input: unknown): unknown {
  const fields = fieldsOf(input, [...HELD_JOB, "error", "delay_ms", "final"]);
  const job = toHeldJob(fields);
  const final = flagOf(fields, "final");
  const text = errorText(fields);
  const [known] = tables.all(`SELECT attempt, retries, is_new FROM ${TABLE} WHERE id = ?`, job.id);
  if (known === undefined) throw lostLease(job);
  const attempt = Number(known.attempt);
  const isLast = known.is_new === 0 && (final === true || attempt > Number(known.retries));
  const pauseMs = Math.min(FIRST_BACKOFF_MS * BACKOFF_GROWTH ** (attempt - 1), BACKOFF_MS_MAX);
  const delayMs = isLast ? null : numberOf(fields, "delay_ms", pauseMs, 0, DELAY_MS_MAX);
  const dueMs = delayMs === null ? null : tables.nowMs + delayMs;
  const values = [dueMs, text?.slice(0, ERROR_LENGTH_MAX) ?? null];
  const isHeld = changeHeld(tables, job, `${RELEASE}, error = ?`, ...values);
  if (isHeld) tables.count("failedJobs");
  else checkIsRetry(tables, job);
  if (isHeld && isLast) tables.count("givenUpJobs");
  return { next_ms: delayMs === null ? null : Math.max(delayMs, Number(known.is_new) - tables.nowMs) };
}

/** @returns whether the caller still held the job */
function changeHeld(
  tables: SystemTables,
  { id, lease }: HeldJob,
  change: string,
  ...values: SqlParameter[]
): boolean {
  const sql = `UPDATE ${TABLE} SET ${change} WHERE id = ? AND lease = ? AND taken_ms IS NOT NULL`;
  return tables.run(sql, ...values, id, lease) > 0;
}

/**
 * Checks that this call is a retry, meaning that an earlier attempt already released the job. The check fails
 * if a worker has taken the job since then.
 * @throws NodeError
 */
function checkIsRetry(tables: SystemTables, job: HeldJob): void {
  const same = `SELECT 1 FROM ${TABLE} WHERE id = ? AND lease = ? AND taken_ms IS NULL`;
  if (tables.all(same, job.id, job.lease).length === 0) throw lostLease(job);
  tables.forbidOtherWrites(lostLease(job));
}

function lostLease({ id }: HeldJob): NodeError {
  const message = `Cannot end the job ${id}: its lease has ended, and another worker may have run it; ` +
    "renew leases with jobs.extend, or take jobs with a longer lease";
  return new NodeError("not_found", message);
}

/** Parses one pattern or a list of patterns. Earlier patterns take precedence. */
function scopesOf({ names }: Fields): JobScope[] {
  if (!Array.isArray(names)) return [scopeOf(names)];
  if (names.length > 0 && names.length <= PATTERNS_MAX) return names.map(scopeOf);
  throw wrong("names", `has ${names.length} patterns, but must have 1 to ${PATTERNS_MAX}`);
}

function countOf(fields: Fields): number {
  return numberOf(fields, "count", 1, 1, LIMITS.jobsTakenMax);
}

function leaseMsOf(fields: Fields): number {
  return numberOf(fields, "lease_ms", LEASE_MS, 1, LEASE_MS_MAX);
}

/** Counts jobs by name. A job whose lease has expired counts as waiting. */
function countJobs(tables: SystemTables, input: unknown): readonly JobsOfName[] {
  fieldsOf(input, []);
  const running = new Map<string, number>();
  for (const priority of prioritiesOf(tables, scopeOf("*"))) {
    for (const row of tables.all(COUNT_RUNNING, priority, tables.nowMs, RUNNING_SCAN_MAX)) {
      const name = row.name as string;
      running.set(name, (running.get(name) ?? 0) + Number(row.running));
    }
  }
  return tables.all(COUNT_JOBS, LIMITS.jobsPerCallMax).map(({ name, total, failed }) => {
    const ofName = { running: running.get(name as string) ?? 0, failed: Number(failed) };
    return { name: name as string, waiting: Number(total) - ofName.running - ofName.failed, ...ofName };
  });
}
