/** Keeps the result of a function current by subscribing to each query that the function runs. */
import type { SqlStatement, SqlValue } from "../../client/mod.ts";
import type { ReadRows } from "./table_reader.ts";

type Rows = readonly (readonly SqlValue[])[];

interface LiveReadsDeps<T> {
  readonly load: (read: ReadRows) => Promise<T>;
  /** Runs a query once. */
  readonly read: ReadRows;
  /** Returns a query's results until `signal` is aborted. */
  readonly live: (statement: SqlStatement, signal: AbortSignal) => AsyncIterable<Rows>;
  readonly onValue: (value: T) => void;
  /** Called if a subscription or a reload fails. No more values follow until `resume` is called. */
  readonly onError: (error: unknown) => void;
}

interface Query {
  readonly statement: SqlStatement;
  rows: Rows;
  subscription?: AbortController | undefined;
}

export class LiveReads<T> {
  readonly #deps: LiveReadsDeps<T>;
  /** The queries of the last load, by statement. */
  #queries = new Map<string, Query>();
  #isLive = false;
  #isLoading = false;
  #isStale = false;

  constructor(deps: LiveReadsDeps<T>) {
    this.#deps = deps;
  }

  /** Runs the function. A query that also ran in the previous load returns its latest known rows. */
  async load(): Promise<T> {
    const used = new Map<string, Query>();
    const value = await this.#deps.load(async (statement) => {
      const key = textOf(statement);
      const query = this.#queries.get(key) ?? { statement, rows: await this.#deps.read(statement) };
      used.set(key, query);
      return query.rows;
    });
    for (const [key, query] of this.#queries) if (!used.has(key)) query.subscription?.abort();
    this.#queries = used;
    if (this.#isLive) this.resume();
    return value;
  }

  resume(): void {
    this.#isLive = true;
    for (const query of this.#queries.values()) {
      if (query.subscription === undefined) void this.#follow(query);
    }
  }

  pause(): void {
    this.#isLive = false;
    for (const query of this.#queries.values()) {
      query.subscription?.abort();
      query.subscription = undefined;
    }
  }

  async #follow(query: Query): Promise<void> {
    const { signal } = query.subscription = new AbortController();
    try {
      for await (const rows of this.#deps.live(query.statement, signal)) {
        if (textOf(rows) === textOf(query.rows)) continue;
        query.rows = rows;
        void this.#reload();
      }
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
    }
  }

  async #reload(): Promise<void> {
    this.#isStale = true;
    if (this.#isLoading) return;
    this.#isLoading = true;
    try {
      while (this.#isStale) {
        this.#isStale = false;
        this.#deps.onValue(await this.load());
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#isLoading = false;
  }

  #fail(error: unknown): void {
    this.pause();
    this.#deps.onError(error);
  }
}

/** Serializes SQL values so that different values give different strings. */
export function textOf(values: unknown): string {
  return JSON.stringify(values, (_, value) => {
    if (value instanceof Uint8Array) return { blob: value.join() };
    return typeof value === "bigint" || typeof value === "number" ? { [typeof value]: String(value) } : value;
  });
}
