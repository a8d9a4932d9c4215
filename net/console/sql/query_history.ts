/** What ran in this browser, for each database of each cluster. It never leaves the browser. */

export interface HistoryEntry {
  readonly sql: string;
  /** In milliseconds since 1970. */
  readonly atMs: number;
}

const ENTRIES_MAX = 200;
/** A browser keeps some MB for all pages of a node. */
const CHARACTERS_MAX = 200_000;

/** The newest first. What runs again moves to the top. */
export function withEntry(history: readonly HistoryEntry[], entry: HistoryEntry): HistoryEntry[] {
  let characters = 0;
  return [entry, ...history.filter(({ sql }) => sql !== entry.sql)].slice(0, ENTRIES_MAX).filter(
    ({ sql }) => {
      characters += sql.length;
      return characters <= CHARACTERS_MAX;
    },
  );
}

/** One place of the browser's storage, with a value in JSON. */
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

  /** Where the browser keeps nothing, such as in a private window, the page works all the same. */
  write(value: T): void {
    try {
      localStorage.setItem(this.key, JSON.stringify(value));
    } catch {
      return;
    }
  }
}
