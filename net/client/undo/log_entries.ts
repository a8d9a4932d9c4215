/** Reads a database's log entries, what each one changed, and the states between them. */
import { LIMITS } from "../../../core/base/limits.ts";
import type { Call, Json } from "../calls/attempt.ts";
import { callLimits, fixedLimits } from "../calls/call_limits.ts";
import { runLongCall } from "../calls/long_call.ts";
import { Database } from "../database.ts";
import { type QueryTarget, toQueryCall } from "../query_calls.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import { toRows } from "../values/results.ts";
import type { CallOptions, SqlRowArray } from "../values/row_types.ts";
import { ROLLBACK, UndoRefused } from "./refusal.ts";
import type { ReadAt } from "./schema.ts";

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

/** A change in the feed's form `stored`, with its values still in JSON. */
export interface StoredChange {
  readonly op: "insert" | "update" | "delete";
  readonly table: string;
  readonly key: Json;
  readonly old: Json | null;
  readonly new: Json | null;
  readonly rowid?: Json;
}

/** The change feed cannot return an entry's rows, although the entry is in the history. */
export class UnreadableRows extends UndoRefused {}

/** A node that is down must not delay the search for older history by the whole timeout. */
const OTHER_NODE_MS_MAX = 10_000;
/** The number of requests for separate entries that run concurrently. */
export const CONCURRENT_REQUESTS = 8;

/** Nodes differ in how much history they have, so all requests go to the one that reaches back furthest. */
export class History {
  readonly #database: Database;
  readonly #target: QueryTarget;
  readonly #options: CallOptions;
  /** The chosen node. Until another one has more entries, it is the leader. */
  #url: string | undefined;

  constructor(database: Database, options: CallOptions = {}) {
    this.#database = database;
    this.#target = Database.targetOf(database);
    this.#options = options;
  }

  readonly read: ReadAt = async (asOf, sql, params = []) => {
    const options = { ...this.#options, asOf, rows: "arrays" } as const;
    const response = await runLongCall(this.#target.runner, (toNodeMs) => ({
      ...toQueryCall(this.#target, { sql, params }, options, toNodeMs),
      purpose: "leader",
      preferred: this.#url,
    }));
    return toRows<SqlRowArray>(response, options);
  };

  /** Returns an index that includes every acknowledged write. */
  async currentIndex(): Promise<number> {
    const options = { ...this.#options, level: "linearizable" } as const;
    return (await this.#database.query("PRAGMA schema_version", [], options)).index;
  }

  /**
   * Returns the newest entries from `firstIndex` through `lastIndex`, newest first. The other nodes are asked too if
   * the chosen one's history may end within that range.
   */
  async entries(firstIndex: number, lastIndex: number | undefined, count: number): Promise<LogEntry[]> {
    const route = `history?entries=${count}${lastIndex === undefined ? "" : `&last_index=${lastIndex}`}`;
    let others: readonly string[] = [];
    let entries = entriesIn(
      await this.#get(route, {
        onNode: (url, { topology }) => others = topology.urls.filter((other) => other !== url),
      }),
    );
    for (const preferred of others) {
      if (entries.length === count || (entries.at(-1)?.index ?? Infinity) <= firstIndex) break;
      const limits = fixedLimits(OTHER_NODE_MS_MAX, this.#options.signal);
      let responder: string | undefined;
      const found = await this.#get(route, { ...limits, preferred, onNode: (url) => responder = url })
        .then(entriesIn, () => []);
      if ((found.at(-1)?.index ?? Infinity) >= (entries.at(-1)?.index ?? Infinity)) continue;
      [entries, this.#url] = [found, responder];
    }
    return entries.filter(({ index }) => index >= firstIndex);
  }

  /** Yields the entries of a range in pages, newest first. */
  async *pages(firstIndex: number, lastIndex: number | undefined): AsyncGenerator<LogEntry[]> {
    while (lastIndex === undefined || lastIndex >= firstIndex) {
      const count = Math.min(LIMITS.historyEntriesMax, (lastIndex ?? Infinity) - firstIndex + 1);
      const page = await this.entries(firstIndex, lastIndex, count);
      yield page;
      if (page.length < count) return;
      lastIndex = page.at(-1)!.index - 1;
    }
  }

  /** Returns undefined if the entry has left the history. */
  async summary(index: number): Promise<EntrySummary | undefined> {
    const query = { after: `${index - 1}`, until: `${index}`, detail: "summary" };
    const { reset, tables = [], omitted = [] } = await this.#feed(new URLSearchParams(query));
    if (reset !== undefined && reset !== "schema") return undefined;
    return { changesTables: reset === "schema", tables, omitted } as EntrySummary;
  }

  /** Yields an entry's changes to some tables. */
  async *changes(index: number, tables: readonly string[]): AsyncGenerator<readonly StoredChange[]> {
    const query = new URLSearchParams({ until: `${index}`, limit: `${LIMITS.changesMax}`, detail: "stored" });
    for (const table of tables) query.append("table", table);
    for (let [after, hasMore] = [`${index - 1}`, true]; hasMore;) {
      query.set("after", after);
      const { reset, changes, position, more } = await this.#feed(query);
      if (reset === "too_large" || reset === "schema") {
        const reason = reset === "schema" ? "was redefined" : "has a row that is too large to read";
        throw new UnreadableRows(`${tables.join(" or ")} ${reason}`, ROLLBACK);
      }
      if (reset !== undefined) throw notInHistory();
      yield changes as StoredChange[];
      [after, hasMore] = [position as string, more === true];
    }
  }

  #feed(query: URLSearchParams): Promise<Json> {
    const timeoutMs = this.#options.timeoutMs ?? this.#target.defaults.timeoutMs;
    return this.#get(`changes?${query}&timeout_ms=${toNodeTimeoutMs(timeoutMs)}`);
  }

  #get(route: string, overrides: Partial<Call> = {}): Promise<Json> {
    const { runner, path, defaults } = this.#target;
    return runner.run({
      method: "GET",
      path: `${path}/${route}`,
      marksReals: true,
      isWrite: false,
      repeat: "always",
      purpose: "leader",
      preferred: this.#url,
      ...callLimits(this.#options, defaults.timeoutMs),
      ...overrides,
    });
  }
}

function entriesIn({ changes }: Json): LogEntry[] {
  return (changes as (Pick<LogEntry, "index" | "bytes"> & { time: string; transactions: number | null })[])
    .map(({ index, bytes, time, transactions }) => ({
      index,
      bytes,
      time: new Date(time),
      transactions: transactions ?? undefined,
    }))
    .reverse();
}

export function notInHistory(): UndoRefused {
  return new UndoRefused(
    "the history has no change to this database at that index; it may have expired, or precede a restore or rollback. " +
      "A change from before the token was created requires an older token or an admin token",
  );
}
