import { NodeError } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { FIELD_LENGTH_MAX, suggestName } from "../../../base/json/unknown_fields.ts";
import type { SystemTables } from "./built_in.ts";
import { isJobName, PRIORITY_MAX } from "./job_table.ts";

/** A job to be added, with defaults applied. */
export interface NewJob {
  readonly name: string;
  /** The payload, as JSON. */
  readonly data: string;
  readonly priority: number;
  readonly dueMs: number;
  readonly retries: number;
  readonly uniqueKey: string | null;
}

/** Identifies a worker's hold on a job. `lease` changes each time the job is taken. */
export interface HeldJob {
  readonly id: number;
  readonly lease: number;
}

export interface Fields {
  readonly [field: string]: unknown;
}

/**
 * The default retry count. The retries span enough time to survive a three-hour outage of a service such as a
 * mail server.
 */
const RETRIES = 10;
const RETRIES_MAX = 1_000;
/** The latest timestamp that a JavaScript Date can represent. */
const TIME_MAX = 8.64e15;
/** The years 1973 to 2286 in milliseconds. A time in seconds is lower, and one in microseconds is higher. */
const PLAUSIBLE_MS_MIN = 1e11;
const PLAUSIBLE_MS_MAX = 1e13;
/** The year 2001 in seconds, which is January 12, 1970 in milliseconds. */
const PLAUSIBLE_SECONDS_MIN = 1e9;
const ZONED_TIME = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:?\d\d)$/;

const NEW_JOB = ["name", "data", "priority", "delay_ms", "run_at", "retries", "unique"];
export const HELD_JOB: readonly string[] = ["id", "lease"];
/**
 * Fields that `jobs.take` and `jobs.list` add to a job. These fields are also accepted as input, so that a
 * caller can pass a job back unchanged.
 */
const RETURNED = [
  "name",
  "data",
  "attempt",
  "state",
  "priority",
  "due_ms",
  "retries",
  "added_ms",
  "taken_ms",
  "unique_key",
  "error",
];

/**
 * Returns the input's fields.
 * @param known the fields that the call accepts
 * @param path the position of a nested object in the input, such as `jobs[2].`
 * @throws NodeError if the input is not an object or has an unknown field
 */
export function fieldsOf(
  input: unknown,
  known: readonly string[],
  path = "",
): Fields {
  // PHP and Lua encode an empty object as an empty array.
  if (input === null || (Array.isArray(input) && input.length === 0)) return {};
  if (typeof input !== "object" || Array.isArray(input)) {
    const expected = known.length === 0 ? "empty" : `an object with any of these fields: ${known.join(", ")}`;
    throw wrong(path.slice(0, -1) || "input", `must be ${expected}`);
  }
  const isReturnedJob = known.includes("id") && "id" in input && "name" in input;
  const unknown = Object.keys(input).find((name) =>
    !known.includes(name) && !(isReturnedJob && RETURNED.includes(name))
  );
  if (unknown !== undefined) {
    throw wrong(
      path + unknown.slice(0, FIELD_LENGTH_MAX),
      `is an unknown field; ${suggestName(unknown, known)}`,
    );
  }
  return input as Fields;
}

/** Whether the input is `{ "jobs": […] }`. */
export function hasJobList(input: unknown): boolean {
  return (input as Fields | null)?.jobs !== undefined;
}

/** @throws NodeError */
export function newJobsOf(tables: SystemTables, input: unknown): NewJob[] {
  return jobsOf(input, NEW_JOB).map((fields) => toNewJob(tables, fields));
}

/**
 * Returns the jobs listed in `{ "jobs": […] }`. Any other input is treated as a single job.
 * @param known the fields of each job
 * @param shared the fields that apply to all jobs
 * @throws NodeError
 */
export function jobsOf(
  input: unknown,
  known: readonly string[],
  shared: readonly string[] = [],
): Fields[] {
  if (!hasJobList(input)) return [fieldsOf(input, [...known, ...shared, "jobs"])];
  const { jobs } = fieldsOf(input, ["jobs", ...shared]);
  if (!Array.isArray(jobs)) throw wrong("jobs", "must be a list");
  if (jobs.length <= LIMITS.jobsPerCallMax) {
    return jobs.map((job, i) => fieldsOf(job, known, `jobs[${i}].`));
  }
  const limit = { name: "jobs_per_call", value: LIMITS.jobsPerCallMax };
  const message =
    `Cannot process ${jobs.length} jobs in one call: the limit is ${limit.value}; split them across several calls`;
  throw new NodeError("bad_request", message, { limit });
}

/** @throws NodeError */
function toNewJob(tables: SystemTables, fields: Fields): NewJob {
  const { name, data = null, unique } = fields;
  if (!isJobName(name)) {
    const rule = `a name must have 1 to ${LIMITS.jobNameLengthMax} characters, with no * or line breaks`;
    throw wrong("name", `is ${JSON.stringify(name)}: ${rule}`);
  }
  const text = JSON.stringify(data);
  if (text.length > LIMITS.jobDataLengthMax) {
    const limit = { name: "job_data_length", value: LIMITS.jobDataLengthMax };
    const message =
      `Cannot add the job ${name}: its data has ${text.length} characters as JSON, and the limit is ${limit.value}; ` +
      "store the data in a table and put its key in the job";
    throw new NodeError("bad_request", message, { limit });
  }
  const delayMs = numberOf(fields, "delay_ms", 0, 0, TIME_MAX);
  const isUnique = typeof unique === "string" && unique !== "" && unique.length <= LIMITS.jobNameLengthMax;
  if (unique !== undefined && unique !== null && !isUnique) {
    throw wrong("unique", `must be a string of 1 to ${LIMITS.jobNameLengthMax} characters`);
  }
  return {
    name,
    data: text,
    priority: numberOf(fields, "priority", 0, -PRIORITY_MAX, PRIORITY_MAX),
    dueMs: timeOf(tables, fields, "run_at") + delayMs,
    retries: numberOf(fields, "retries", RETRIES, 0, RETRIES_MAX),
    uniqueKey: isUnique ? unique : null,
  };
}

/** Reads a time given as milliseconds since 1970 or as an ISO 8601 string. */
function timeOf(tables: SystemTables, fields: Fields, field: string): number {
  const value = fields[field];
  if (typeof value === "number" && value !== 0 && (value < PLAUSIBLE_MS_MIN || value > PLAUSIBLE_MS_MAX)) {
    throw wrong(
      field,
      `is ${value}, which is not a plausible time in milliseconds since 1970; multiply seconds by 1000, ` +
        "send a string such as 2026-11-21T10:00:00Z, or use delay_ms for a duration",
    );
  }
  if (typeof value !== "string") return numberOf(fields, field, tables.nowMs, 0, TIME_MAX);
  // Check the date as well, because SQLite would interpret February 31 as a day in March.
  const read = `SELECT CAST(round(1000 * unixepoch(?1, 'subsec')) AS INTEGER) AS ms
    WHERE date(substr(?1, 1, 10), '+0 days') = substr(?1, 1, 10)`;
  const ms = ZONED_TIME.test(value) ? tables.all(read, value)[0]?.ms : null;
  if (typeof ms === "number") {
    if (ms < PLAUSIBLE_SECONDS_MIN || ms >= PLAUSIBLE_MS_MIN) return ms;
    throw wrong(
      field,
      `is "${value}", which looks like seconds that were read as milliseconds; multiply them by 1000`,
    );
  }
  throw wrong(
    field,
    `is "${value}": it must be a valid date and time with a time zone, as in 2026-11-21T10:00:00Z`,
  );
}

/** @throws NodeError */
export function toHeldJob(fields: Fields): HeldJob {
  return { id: parseId(fields), lease: numberOf(fields, "lease", undefined, 1) };
}

/** @throws NodeError */
export function parseId(fields: Fields): number {
  return numberOf(fields, "id", undefined, 1);
}

/**
 * Reads an integer field. Values in milliseconds are rounded.
 * @returns the value, or `preset` if the field is missing
 * @throws NodeError
 */
export function numberOf(
  fields: Fields,
  field: string,
  preset: number | undefined,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): number {
  const given = fields[field] ?? preset;
  // Round durations, which may be fractional if the caller added random jitter. A positive duration is always
  // raised to at least `min`.
  const isTime = typeof given === "number" && given > 0 && /_ms$|^run_at$/.test(field);
  const value = isTime ? Math.max(Math.round(given), min) : given;
  if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  throw wrong(field, `must be a whole number ${range}, not ${JSON.stringify(value) ?? "missing"}`);
}

/**
 * Reads a boolean field. Also accepts 0 and 1, because SQL represents booleans that way.
 * @throws NodeError
 */
export function flagOf(fields: Fields, field: string): boolean {
  const value = fields[field] ?? false;
  // These strings have always been read as false.
  if (value === "" || value === "0" || value === "false") return false;
  if (typeof value === "boolean" || value === 0 || value === 1) return Boolean(value);
  throw wrong(field, `must be true or false, not ${JSON.stringify(value)}`);
}

/** @param reason the text that follows the field name in the message */
export function wrong(field: string, reason: string): NodeError {
  return new NodeError("bad_request", `Cannot use the input of this call: "${field}" ${reason}`, { field });
}
