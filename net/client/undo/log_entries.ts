/** Reads a database's log entries, and what each one changed. */
import { LIMITS } from "../../../core/base/limits.ts";
import type { Json } from "../calls/attempt.ts";
import { callLimits } from "../calls/call_limits.ts";
import { Database } from "../database.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import type { CallOptions } from "../values/row_types.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";

export interface LogEntry {
  readonly index: number;
  readonly time: Date;
  /** Undefined if it is unknown. */
  readonly transactions: number | undefined;
  /** The size of the changed pages. */
  readonly bytes: number;
}

export interface TableCounts {
  readonly table: string;
  readonly inserted: number;
  readonly updated: number;
  readonly deleted: number;
}

export interface EntrySummary {
  /** Whether a table was created, dropped or altered. The lists are then empty. */
  readonly changesTables: boolean;
  readonly tables: readonly TableCounts[];
  /** The changed tables that the change feed omits. */
  readonly omitted: readonly string[];
}

/** Returns the newest entries through `lastIndex`, newest first. */
export async function readEntries(
  database: Database,
  lastIndex: number | undefined,
  count: number,
  options: CallOptions,
): Promise<LogEntry[]> {
  const query = `entries=${count}${lastIndex === undefined ? "" : `&last_index=${lastIndex}`}`;
  const { changes } = await get(database, `history?${query}`, options);
  return (changes as (Pick<LogEntry, "index" | "bytes"> & { time: string; transactions: number | null })[])
    .map(({ index, bytes, time, transactions }) => ({
      index,
      bytes,
      time: new Date(time),
      transactions: transactions ?? undefined,
    }))
    .reverse();
}

/** Returns undefined if the entry has left the history. */
export async function readSummary(
  database: Database,
  index: number,
  options: CallOptions,
): Promise<EntrySummary | undefined> {
  const query = { after: `${index - 1}`, until: `${index}`, detail: "summary" };
  const { reset, tables = [], omitted = [] } = await readFeed(database, new URLSearchParams(query), options);
  if (reset !== undefined && reset !== "schema") return undefined;
  return { changesTables: reset === "schema", tables, omitted } as EntrySummary;
}

/** Yields the entry's changes to one table, in the change feed's form `stored`. */
export async function* readChanges(
  database: Database,
  index: number,
  table: string,
  options: CallOptions,
): AsyncGenerator<readonly Json[]> {
  const query = new URLSearchParams({
    table,
    until: `${index}`,
    limit: `${LIMITS.changesMax}`,
    detail: "stored",
  });
  for (let [after, hasMore] = [`${index - 1}`, true]; hasMore;) {
    query.set("after", after);
    const { reset, changes, position, more } = await readFeed(database, query, options);
    if (reset === "too_large") throw new UndoRefused(`a row of ${table} is too large to read`, ROLLBACK);
    if (reset !== undefined) throw notInHistory();
    yield changes as Json[];
    [after, hasMore] = [position as string, more === true];
  }
}

export function notInHistory(): UndoRefused {
  return new UndoRefused(
    "the history has no change to this database at that index; it may have expired, or precede a restore or rollback. " +
      "A change from before the token was created requires an older token or an admin token",
  );
}

function readFeed(database: Database, query: URLSearchParams, options: CallOptions): Promise<Json> {
  const timeoutMs = options.timeoutMs ?? Database.targetOf(database).defaults.timeoutMs;
  return get(database, `changes?${query}&timeout_ms=${toNodeTimeoutMs(timeoutMs)}`, options);
}

function get(database: Database, route: string, options: CallOptions): Promise<Json> {
  const { runner, path, defaults } = Database.targetOf(database);
  return runner.run({
    method: "GET",
    path: `${path}/${route}`,
    marksReals: true,
    isWrite: false,
    repeat: "always",
    // Nodes differ in how much history they have, so every request goes to the same one.
    purpose: "leader",
    ...callLimits(options, defaults.timeoutMs),
  });
}
