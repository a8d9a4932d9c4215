/** Finds the log entries that changed the most rows, since a mistake is usually among them. */
import { LIMITS } from "../../../core/base/limits.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { Database } from "../database.ts";
import type { CallOptions } from "../values/row_types.ts";
import {
  type EntrySummary,
  type LogEntry,
  readEntries,
  readSummary,
  type TableCounts,
} from "./log_entries.ts";

export interface ChangeSearch {
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  readonly firstIndex?: number | undefined;
  readonly lastIndex?: number | undefined;
  /** Only the rows of these tables count. Default: all tables. */
  readonly tables?: readonly string[] | undefined;
}

export type RecentChange = LogEntry & EntrySummary;

export interface RecentChanges {
  /** The entries that changed rows or tables, largest first. */
  readonly changes: readonly RecentChange[];
  /** The number of entries in the range, and of those whose rows were counted. */
  readonly entryCount: number;
  readonly examinedCount: number;
}

/** Each examined entry costs a request. The entries that wrote the most pages come first. */
const EXAMINED_MAX = 500;
const CONCURRENT_REQUESTS = 8;

export async function findChanges(
  database: Database,
  search: ChangeSearch,
  options: CallOptions = {},
): Promise<RecentChanges> {
  const { largest, entryCount } = await findLargest(database, search, options);
  const wanted = search.tables?.map(foldCase);
  const isWanted = (table: string): boolean =>
    wanted?.includes(foldCase(table)) ?? !table.startsWith("sqlite_");
  const changes: RecentChange[] = [];
  const examine = async (entry: LogEntry): Promise<void> => {
    const summary = await readSummary(database, entry.index, options);
    if (summary === undefined) return;
    const { changesTables, tables, omitted } = summary;
    const isMatch = changesTables || tables.some(({ table }) => isWanted(table)) || omitted.some(isWanted);
    if (isMatch) changes.push({ ...entry, ...summary });
  };
  for (let at = 0; at < largest.length; at += CONCURRENT_REQUESTS) {
    await Promise.all(largest.slice(at, at + CONCURRENT_REQUESTS).map(examine));
  }
  const sizeOf = ({ tables }: RecentChange): number =>
    rowCount(tables.filter(({ table }) => isWanted(table)));
  changes.sort((a, b) => sizeOf(b) - sizeOf(a) || b.index - a.index);
  return { changes, entryCount, examinedCount: largest.length };
}

async function findLargest(
  database: Database,
  { since = new Date(0), until, firstIndex = 0, lastIndex }: ChangeSearch,
  options: CallOptions,
): Promise<{ largest: LogEntry[]; entryCount: number }> {
  let [largest, entryCount] = [[] as LogEntry[], 0];
  const isRecent = ({ index, time }: LogEntry): boolean => index >= firstIndex && time >= since;
  for (;;) {
    const page = await readEntries(database, lastIndex, LIMITS.historyEntriesMax, options);
    const found = page.filter((entry) => isRecent(entry) && (until === undefined || entry.time <= until));
    entryCount += found.length;
    largest = [...largest, ...found].sort((a, b) => b.bytes - a.bytes).slice(0, EXAMINED_MAX);
    if (page.length < LIMITS.historyEntriesMax || !isRecent(page.at(-1)!)) return { largest, entryCount };
    lastIndex = page.at(-1)!.index - 1;
  }
}

export function rowCount(tables: readonly TableCounts[]): number {
  return tables.reduce((sum, { inserted, updated, deleted }) => sum + inserted + updated + deleted, 0);
}

/** Returns text such as `customer -1, ticket +2 ~3`. */
export function describeChange({ changesTables, tables, omitted }: EntrySummary): string {
  if (changesTables) return "schema change";
  if (tables.length === 0) return omitted.filter((table) => !table.startsWith("sqlite_")).join(", ");
  return tables.map(({ table, inserted, updated, deleted }) =>
    [table, inserted && `+${inserted}`, deleted && `-${deleted}`, updated && `~${updated}`].filter(Boolean)
      .join(" ")
  ).join(", ");
}
