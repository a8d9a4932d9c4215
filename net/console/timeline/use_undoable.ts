import type { Database } from "../../client/mod.ts";
import { History } from "../../client/undo/log_entries.ts";
import { useLoaded } from "../parts/use_loaded.ts";

/** Each examined log entry costs a request. The undo dialog examines larger groups. */
const EXAMINED_MAX = 8;

/**
 * Returns whether a timeline entry may contain a change that can be undone, or undefined until that is known. An entry
 * that only creates, alters or drops tables contains none.
 * @param lastIndex undefined to skip the check
 */
export function useUndoable(
  database: Database,
  firstIndex: number,
  lastIndex: number | undefined,
): boolean | undefined {
  const { value, error, isLoading } = useLoaded(async (signal) => {
    if (lastIndex === undefined) return undefined;
    const history = new History(database, { signal });
    const entries = await history.entries(firstIndex, lastIndex, EXAMINED_MAX + 1);
    if (entries.length > EXAMINED_MAX) return true;
    const summaries = await Promise.all(entries.map(({ index }) => history.summary(index)));
    const hasRows = summaries.some((summary) =>
      summary === undefined || summary.tables.length > 0 ||
      summary.omitted.some((table) => !table.startsWith("sqlite_"))
    );
    return hasRows || !summaries.some((summary) => summary?.changesTables);
  }, [database, firstIndex, lastIndex]);
  // After an error, the dialog tries again and reports it.
  return isLoading ? undefined : error !== undefined || value;
}
