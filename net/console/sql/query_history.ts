/** The query history, kept per cluster and database. */

export interface HistoryEntry {
  readonly sql: string;
  /** Unix time in milliseconds. */
  readonly atMs: number;
}

const ENTRIES_MAX = 200;
/** Browsers allow only a few megabytes of storage per origin. */
const CHARACTERS_MAX = 200_000;

/** Adds an entry at the front of the history, removing any earlier entry with the same SQL. */
export function withEntry(history: readonly HistoryEntry[], entry: HistoryEntry): HistoryEntry[] {
  let characters = 0;
  return [entry, ...history.filter(({ sql }) => sql !== entry.sql)].slice(0, ENTRIES_MAX).filter(
    ({ sql }) => {
      characters += sql.length;
      return characters <= CHARACTERS_MAX;
    },
  );
}
