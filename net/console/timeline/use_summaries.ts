import { useMemo, useState } from "preact/hooks";
import type { Database } from "../../client/mod.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import {
  AUTOMATIC_BYTES_MAX,
  type Summaries,
  summarizeEntries,
  type Summary,
  type TimelineEntry,
} from "./change_summary.ts";

export interface SummaryProgress {
  readonly summaries: Summaries;
  readonly isComparing: boolean;
  /** Starts another pass over the entries that have no summary. */
  readonly compareMore: () => void;
}

/**
 * Computes summaries for the entries. One pass runs whenever the list changes, and further passes run on
 * request.
 * @param databaseBytes undefined if the size is unknown, as for a dropped database
 */
export function useSummaries(
  database: Database,
  entries: readonly TimelineEntry[],
  databaseBytes: number = Infinity,
): SummaryProgress {
  // Past states never change, so summaries remain valid when the list is reloaded.
  const summaries = useMemo(() => new Map<string, Summary>(), [database]);
  const [, setCount] = useState(0);
  const [requested, setRequested] = useState<readonly TimelineEntry[]>();
  const isAllowed = databaseBytes <= AUTOMATIC_BYTES_MAX || requested === entries;
  const pass = useLoaded(async (signal) => {
    if (!isAllowed) return;
    const found = summarizeEntries({
      entries,
      known: summaries,
      databaseBytes,
      compare: (sides) => database.diff({ ...sides, limit: 0, signal }),
      signal,
    });
    for await (const [key, summary] of found) setCount(summaries.set(key, summary).size);
  }, [database, entries]);
  const compareMore = () => {
    setRequested(entries);
    pass.reload();
  };
  return { summaries, isComparing: isAllowed && pass.isLoading, compareMore };
}
