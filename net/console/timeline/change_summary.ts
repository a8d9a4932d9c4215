/** Summarizes timeline entries by the rows that they changed. */
import type { AsOf, Diff, PastChange } from "../../client/mod.ts";
import { formatCount } from "../parts/format.ts";
import { toAsOf } from "./selected_time.ts";

/**
 * The largest database that is compared automatically. A comparison reads both states in full, so larger
 * databases are compared only on request.
 */
export const AUTOMATIC_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Descriptions of what an entry changed, such as `task −6`. The list is empty if no rows or schema objects
 * changed, for example when a timer had nothing to do. The summary is null if the comparison failed.
 */
export type Summary = readonly string[] | null;

export interface TimelineEntry {
  readonly change: PastChange;
  /** The preceding change. It is undefined for the oldest entry, which has nothing to be compared with. */
  readonly before: PastChange | undefined;
  /**
   * Identifies the entry by the states before and after it. One state is not enough, because the history
   * merges entries as they age.
   */
  readonly key: string;
}

export type Summaries = ReadonlyMap<string, Summary>;

/**
 * Returns the entries newest first.
 * @param changes sorted oldest first
 */
export function toEntries(changes: readonly PastChange[]): TimelineEntry[] {
  return changes.map((change, i) => {
    const before = changes[i - 1];
    return { change, before, key: JSON.stringify([before && toAsOf(before), toAsOf(change)]) };
  }).reverse();
}

const SIGNS = [["added", "+"], ["removed", "−"]] as const;

/** Lists schema changes first, then the tables that lost the most rows. */
export function summarize({ from, to, schema, tables }: Diff): Summary {
  // Return no summary if archive files were corrupt, because different states could then look equal.
  if (from.damagedFiles.length + to.damagedFiles.length > 0) return null;
  const objects = schema.map(({ type, name, before, after }) =>
    `${before === null ? "created" : after === null ? "dropped" : "altered"} ${
      type === "table" ? "" : `${type} `
    }${name}`
  );
  const rows = tables.toSorted((a, b) => b.removed - a.removed).map((table) => {
    const counts = SIGNS.filter(([kind]) => table[kind] > 0).map(([kind, sign]) =>
      sign + formatCount(table[kind])
    );
    if (table.changed > 0) counts.push(`(${formatCount(table.changed)} changed)`);
    return [table.table, ...counts].join(" ");
  });
  return [...objects, ...rows];
}

/** The maximum number of parts of a summary to show. More would not fit in a tooltip or a sentence. */
const PARTS_MAX = 8;

export function formatSummary(parts: readonly string[]): string {
  const omitted = parts.length - PARTS_MAX;
  return parts.slice(0, PARTS_MAX).join(", ") + (omitted > 0 ? ` and ${formatCount(omitted)} more` : "");
}

export function isIdle({ key }: TimelineEntry, summaries: Summaries): boolean {
  return summaries.get(key)?.length === 0;
}

export function isPending({ key, before }: TimelineEntry, summaries: Summaries): boolean {
  return before !== undefined && !summaries.has(key);
}

/**
 * Returns the change to select when the view opens. This is the newest change that is not known to be a
 * no-op. Returns undefined if there is no suitable change; the view then shows the current state.
 */
export function openingChange(
  entries: readonly TimelineEntry[],
  summaries: Summaries,
): PastChange | undefined {
  const entry = entries.find((each) => !isIdle(each, summaries));
  if (entry?.before === undefined) return undefined;
  // If the entry has no summary, select it only if it is the newest entry. Otherwise, all newer entries
  // changed nothing, so this one probably changed nothing either.
  return entry === entries[0] || Array.isArray(summaries.get(entry.key)) ? entry.change : undefined;
}

/** The request limit for one pass. A day of constant writes produces about 100 history entries. */
const REQUESTS_MAX = 100;
/** The maximum number of bytes that one pass may cause the node to read, including downloads from the archive. */
const READ_BYTES_MAX = 512 * 1024 * 1024;
/** This many entries fill the screen. */
const FOUND_MAX = 20;
/** A pass stops after this many failures, because the node or the archive probably has a problem. */
const FAILURES_MAX = 3;

interface SummaryPass {
  readonly entries: readonly TimelineEntry[];
  readonly known: Summaries;
  readonly databaseBytes: number;
  readonly compare: (sides: { readonly fromAsOf: AsOf; readonly asOf: AsOf }) => Promise<Diff>;
  readonly signal: AbortSignal;
}

/**
 * Computes the missing summaries, newest entry first, until a limit is reached. Each entry is compared
 * separately, because comparing a range of entries would hide a row that was inserted and then deleted.
 */
export async function* summarizeEntries(
  { entries, known, databaseBytes, compare, signal }: SummaryPass,
): AsyncGenerator<readonly [key: string, summary: Summary]> {
  const requests = Math.max(1, Math.min(REQUESTS_MAX, Math.floor(READ_BYTES_MAX / (2 * databaseBytes))));
  let [found, failures] = [0, 0];
  for (const { key, before, change } of entries.filter((each) => isPending(each, known)).slice(0, requests)) {
    const sides = { fromAsOf: toAsOf(before as PastChange), asOf: toAsOf(change) };
    // If the comparison fails, the entry is labeled with its size, and selecting it shows the error.
    const summary = await compare(sides).then(summarize, () => null);
    if (signal.aborted) return;
    yield [key, summary];
    if (summary === null) failures++;
    else if (summary.length > 0) found++;
    if (found === FOUND_MAX || failures === FAILURES_MAX) return;
  }
}
