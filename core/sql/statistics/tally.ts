import { parseCall } from "../../sql_text/call_statement.ts";
import { CONSOLE_MARK, MOUNT_MARK } from "../../sql_text/statement_options.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { ErrorSummary } from "./error_summary.ts";
import { normalizedText, type Quoting, TRUNCATED } from "./normalized_text.ts";

/** `net/server/api/statistics_schemas.ts` defines each figure. */
export interface Totals {
  calls: number;
  errors: number;
  totalMs: Milliseconds;
  rows: number;
  pagesRead: number;
  pagesWritten: number;
  fullScanRows: number;
  autoIndexRows: number;
}

/** The sum of one or more runs of a statement. Tallies travel between processes and between nodes. */
export interface Tally extends Totals {
  /** The procedure that ran the statement, if any, followed by a space and the normalized text. */
  readonly key: string;
  maxMs: Milliseconds;
  /** The number of runs in each time bucket. A single run needs no histogram. */
  buckets: Record<number, number> | undefined;
  /** The latest error. */
  error: ErrorSummary | undefined;
}

export interface StatementIdentity {
  readonly kind: "statement" | "procedure";
  readonly sql: string;
  readonly truncated: boolean;
  readonly internal: boolean;
  readonly procedure: string | null;
}

/** A bucket's middle is within 19% of every time in it. Other nodes depend on these two values. */
const BUCKETS_PER_DOUBLING = 2;
const SHORTEST_MS = 0.001;
/** Limits the distinct statements of one job, and so the main thread's work for its result. */
const TALLIES_MAX = 200;
const OTHERS = ` (other statements)${TRUNCATED}`;
/** Longer than the name of any real procedure. */
const CALL_LENGTH_MAX = 200;
/** Matches the keys of statements that the node, drivers and tools send for their own purposes. */
const HOUSEKEEPING =
  /^ (?:\/\* (?:console|mount) \*\/|(?:EXPLAIN|PRAGMA|SAVEPOINT|RELEASE|ROLLBACK)\b|CALL (?:modules\.(?:tidy|omit_responses)|timers\.fire|writes\.(?:answer|oldest))$|(?:SELECT|WITH)\b(?! walraft_rows\b|.*\bINTO\b).*\b(?:sqlite_|pragma_|_walraft|walraft_new))/i;
/** Matches calls that manage or inspect modules, timers and jobs. */
const MANAGEMENT = /^ CALL (?:(?:modules|timers|writes)\.\w+|jobs\.(?:next|count|list))$/;

/** Returns the key of a statement that no procedure ran. */
export function keyOf(sql: string, quoting: Quoting, readLengthMax?: number): string {
  const call = parseCall(sql);
  const mark = [CONSOLE_MARK, MOUNT_MARK].find((each) => sql.startsWith(each)) ?? "";
  if (call === undefined) return ` ${mark}${normalizedText(sql, quoting, readLengthMax)}`;
  return ` CALL ${call.module}.${call.procedure}`.slice(0, CALL_LENGTH_MAX);
}

export function isHousekeeping(key: string): boolean {
  return HOUSEKEEPING.test(key);
}

export function isInProcedure({ key }: Tally): boolean {
  return key[0] !== " ";
}

export function identityOf(key: string): StatementIdentity {
  const at = key.indexOf(" ");
  const called = /^ CALL (\w+\.\w+)$/.exec(key)?.[1];
  return {
    kind: called === undefined ? "statement" : "procedure",
    sql: key.slice(at + 1),
    truncated: key.endsWith(TRUNCATED),
    internal: isHousekeeping(key) || MANAGEMENT.test(key),
    procedure: called ?? (key.slice(0, at) || null),
  };
}

export function newTally(key: string, calls = 0, ms: Milliseconds = 0, error?: ErrorSummary): Tally {
  return {
    key,
    calls,
    errors: error === undefined ? 0 : 1,
    totalMs: ms,
    maxMs: ms,
    rows: 0,
    pagesRead: 0,
    pagesWritten: 0,
    fullScanRows: 0,
    autoIndexRows: 0,
    buckets: undefined,
    error,
  };
}

export function addTotals(sum: Totals, more: Totals): void {
  sum.calls += more.calls;
  sum.errors += more.errors;
  sum.totalMs += more.totalMs;
  sum.rows += more.rows;
  sum.pagesRead += more.pagesRead;
  sum.pagesWritten += more.pagesWritten;
  sum.fullScanRows += more.fullScanRows;
  sum.autoIndexRows += more.autoIndexRows;
}

export function addTally(sum: Tally, more: Tally): void {
  if (sum.calls + more.calls > 1) addTimes(sum.buckets ??= addTimes({}, sum), more);
  addTotals(sum, more);
  sum.maxMs = Math.max(sum.maxMs, more.maxMs);
  sum.error = more.error ?? sum.error;
}

function addTimes(sum: Record<number, number>, { buckets, calls, maxMs }: Tally): Record<number, number> {
  if (buckets) { for (const at in buckets) sum[at] = (sum[at] ?? 0) + buckets[at]!; }
  else if (calls > 0) {
    const at = Math.floor(Math.log2(Math.max(1, maxMs / SHORTEST_MS)) * BUCKETS_PER_DOUBLING);
    sum[at] = (sum[at] ?? 0) + calls;
  }
  return sum;
}

/** Whether two runs have the same statement and the same error, if any. */
export function isAlike(a: Pick<Tally, "key" | "error">, b: Pick<Tally, "key" | "error">): boolean {
  return a.key === b.key && (a.error?.message === b.error?.message || a.key === OTHERS);
}

/** Adds a tally to a job's list, which takes ownership of it. A procedure's statements leave space for its call. */
export function collect(list: Tally[], tally: Tally): void {
  for (const known of list) if (isAlike(known, tally)) return addTally(known, tally);
  const isInner = isInProcedure(tally);
  if (list.length < (isInner ? TALLIES_MAX / 2 : TALLIES_MAX) || tally.key === OTHERS) list.push(tally);
  else if (!isInner) collect(list, { ...tally, key: OTHERS });
}

export function p99Of({ buckets, calls, maxMs }: Tally): Milliseconds {
  let left = Math.ceil(0.99 * calls);
  if (left === calls) return maxMs;
  const [at = Infinity] = Object.entries(buckets ?? {}).find(([, count]) => (left -= count) <= 0) ?? [];
  return Math.min(maxMs, SHORTEST_MS * 2 ** ((Number(at) + 0.5) / BUCKETS_PER_DOUBLING));
}
