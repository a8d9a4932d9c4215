/** The query history, kept per cluster and database. It never leaves the browser. */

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

/** A JSON value stored under one `localStorage` key. */
export class Kept<T> {
  constructor(readonly key: string, readonly otherwise: T) {}

  read(): T {
    try {
      const text = localStorage.getItem(this.key);
      return text === null ? this.otherwise : JSON.parse(text) as T;
    } catch {
      return this.otherwise;
    }
  }

  /** Ignores errors, so that the page still works when storage is unavailable, as in a private window. */
  write(value: T): void {
    try {
      localStorage.setItem(this.key, JSON.stringify(value));
    } catch {
      return;
    }
  }
}
