/** Finds the log entries that changed the schema or the most rows, since a mistake is usually among them. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { Database } from "../database.ts";
import type { CallOptions } from "../values/row_types.ts";
import {
  CONCURRENT_REQUESTS,
  type EntrySummary,
  History,
  type LogEntry,
  type TableCounts,
} from "./log_entries.ts";
import { type ObjectChange, SchemaChanges } from "./schema_changes.ts";

export interface ChangeSearch {
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  readonly firstIndex?: number | undefined;
  readonly lastIndex?: number | undefined;
  /** Only the rows of these tables count. Default: all tables. */
  readonly tables?: readonly string[] | undefined;
}

export interface RecentChange extends LogEntry, EntrySummary {
  readonly objects: readonly ObjectChange[];
}

export interface RecentChanges {
  /** The entries that changed the schema, newest first, and then those that changed rows, largest first. */
  readonly changes: readonly RecentChange[];
  /** The number of entries in the range. */
  readonly entryCount: number;
  /** Whether every entry in the range was examined. */
  readonly isComplete: boolean;
}

/** Each examined entry costs a request. The entries that wrote the most pages come first. */
const EXAMINED_MAX = 500;

export async function findChanges(
  database: Database,
  search: ChangeSearch,
  options: CallOptions = {},
): Promise<RecentChanges> {
  const { since = new Date(0), until, firstIndex = 0, lastIndex } = search;
  const history = new History(database, options);
  const schemaChanges = new SchemaChanges(history.read);
  let [largest, entryCount] = [[] as LogEntry[], 0];
  for await (const page of history.pages(firstIndex, lastIndex)) {
    const found = page.filter(({ time }) => time >= since && (until === undefined || time <= until));
    entryCount += found.length;
    largest = [...largest, ...found].sort((a, b) => b.bytes - a.bytes).slice(0, EXAMINED_MAX);
    await schemaChanges.search(found);
    if (page.some(({ time }) => time < since)) break;
  }
  const wanted = search.tables?.map(foldCase);
  const isWanted = (table: string): boolean =>
    wanted?.includes(foldCase(table)) ?? !table.startsWith("sqlite_");
  const changes: RecentChange[] = [];
  const examine = async (entry: LogEntry): Promise<void> => {
    const summary = await history.summary(entry.index);
    if (summary === undefined) return;
    const objects = schemaChanges.found.get(entry);
    const names = [...[...objects ?? [], ...summary.tables].map(({ table }) => table), ...summary.omitted];
    const isUnnamed = summary.changesTables && objects === undefined;
    if (isUnnamed || names.some(isWanted)) changes.push({ ...entry, ...summary, objects: objects ?? [] });
  };
  const examined = [...new Set([...schemaChanges.found.keys(), ...largest])];
  for (let at = 0; at < examined.length; at += CONCURRENT_REQUESTS) {
    await Promise.all(examined.slice(at, at + CONCURRENT_REQUESTS).map(examine));
  }
  const sizeOf = (change: RecentChange): number =>
    changesSchema(change)
      ? Number.MAX_SAFE_INTEGER
      : rowCount(change.tables.filter(({ table }) => isWanted(table)));
  changes.sort((a, b) => sizeOf(b) - sizeOf(a) || b.index - a.index);
  return { changes, entryCount, isComplete: examined.length === entryCount && schemaChanges.isComplete };
}

export function changesSchema({ changesTables, objects }: RecentChange): boolean {
  return changesTables || objects.length > 0;
}

export function rowCount(tables: readonly TableCounts[]): number {
  return tables.reduce((sum, { inserted, updated, deleted }) => sum + inserted + updated + deleted, 0);
}

/** The number of schema objects that a description names. */
const OBJECTS_MAX = 10;

/** Returns text such as `dropped table note` or `customer -1, ticket +2 ~3`. */
export function describeChange({ changesTables, objects, tables, omitted }: RecentChange): string {
  const named = objects.slice(0, OBJECTS_MAX).map(({ action, type, name }) => `${action} ${type} ${name}`);
  if (objects.length > named.length) named.push(`${objects.length - named.length} more objects`);
  const rows = tables.map(({ table, inserted, updated, deleted }) =>
    [table, inserted && `+${inserted}`, deleted && `-${deleted}`, updated && `~${updated}`].filter(Boolean)
      .join(" ")
  );
  return [...named, ...rows].join(", ") ||
    (changesTables ? "schema change" : omitted.filter((table) => !table.startsWith("sqlite_")).join(", "));
}
