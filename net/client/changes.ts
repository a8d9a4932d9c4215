/** Implements `Database.changes`. */
import { callLimits } from "./calls/call_limits.ts";
import type { BodyParser, Json } from "./calls/attempt.ts";
import { Consumers } from "./consumers.ts";
import type { QueryTarget } from "./query_calls.ts";
import { toNodeTimeoutMs } from "./values/call_arguments.ts";
import { decodeRowObject } from "./values/json_values.ts";
import { knownOptions } from "./values/option_checks.ts";
import type { CallOptions, QueryOptions, SqlRow } from "./values/row_types.ts";
import { invalidArgument, isWalraftError } from "./walraft_error.ts";

/** Maps table names to row types. */
export type AnyTables = { readonly [table: string]: SqlRow };

export interface ChangesOptions<Tables = AnyTables> extends CallOptions, Pick<QueryOptions, "integers"> {
  /**
   * A stored `position`, or a log index. A position from another cluster causes a reset. With 0, the feed starts with every existing row as an insert.
   * Default: the current index.
   */
  readonly after?: string | number | undefined;
  /** The `history` that came with `after`. Only a log index, or a position that does not end in `@HISTORY`, needs it. */
  readonly history?: string | undefined;
  /**
   * Reads as a named consumer, whose position the cluster stores. A batch is acknowledged when you ask for the
   * next one, so every change is delivered at least once. The stored position applies unless `after` is newer.
   */
  readonly consumer?: string | undefined;
  /** Ends the feed at this log index. */
  readonly until?: number | undefined;
  /** If false, the feed ends once it has caught up, and connection errors are thrown. Default: true. */
  readonly follow?: boolean | undefined;
  /** Default: all tables. */
  readonly tables?: readonly (keyof Tables & string)[] | undefined;
  /** The maximum number of changes per batch. Default: 1,000. */
  readonly limit?: number | undefined;
}

interface InHistory {
  /** Identifies the Raft log that the position refers to. The position includes it. */
  readonly history?: string | undefined;
}

interface ChangeOf<Op, Table, Old, New> extends InHistory {
  readonly op: Op;
  readonly table: Table;
  /** The row's primary key, or its `rowid` if it has none. An update never changes the key. */
  readonly key: SqlRow;
  readonly old: Old;
  readonly new: New;
  /** As `after`, this continues with the next change. Store it atomically with your work, or see `ChangeBatch`. */
  readonly position: string;
}

export type RowChange<Tables = AnyTables> = {
  [Table in keyof Tables & string]:
    | ChangeOf<"insert", Table, null, Tables[Table]>
    | ChangeOf<"update", Table, Tables[Table], Tables[Table]>
    | ChangeOf<"delete", Table, Tables[Table], null>;
}[keyof Tables & string];

/** The feed has a gap. Replace your data with the state at `index`; the later changes follow. */
export interface ChangeReset extends InHistory {
  readonly op: "reset";
  /**
   * `schema`: a table was created, dropped or altered. `replaced`: the database was restored, rolled back or
   * re-created. `expired`: no node has the history anymore, or the position is from before the token was created.
   * `too_large`: a change does not fit in a response.
   */
  readonly reason: "schema" | "replaced" | "expired" | "too_large";
  readonly index: number;
  readonly position: string;
}

export type Change<Tables = AnyTables> = RowChange<Tables> | ChangeReset;

export interface ChangeBatch<Tables = AnyTables> extends InHistory {
  /** May be empty. A reset is always alone in its batch. */
  readonly changes: readonly Change<Tables>[];
  /**
   * The position that repeats exactly these changes. If you cannot store a position atomically with your work,
   * store this one before you handle the batch, and `position` afterward. Undefined only if there are no row changes.
   */
  readonly start?: string | undefined;
  /** The position after the whole batch. */
  readonly position: string;
  readonly index: number;
  /** If false, the changes so far add up to the database's exact state at `index`. */
  readonly more: boolean;
}

const OPTIONS = [
  "after",
  "history",
  "consumer",
  "until",
  "follow",
  "tables",
  "limit",
  "integers",
  "timeoutMs",
  "signal",
];
const WAIT_MS = 20_000;
/** During a long poll, the client checks after this time that the node is still alive. */
const PATIENCE_MS = 5_000;
const OUTAGE_PAUSE_MS = 1_000;
/** Each batch costs a consumer one replicated write, so a consumer that has caught up lets changes accumulate. */
const CONSUMER_PAUSE_MS = 200;

/** A database's row changes. Iteration ends without an error when the signal aborts. */
export class ChangeFeed<Tables = AnyTables> implements AsyncIterable<Change<Tables>> {
  readonly #target: QueryTarget;
  readonly #options: ChangesOptions<Tables>;
  #parser: BodyParser | undefined;

  constructor(target: QueryTarget, options: ChangesOptions<Tables>) {
    knownOptions("changes", options, OPTIONS);
    if (options.tables !== undefined && (!Array.isArray(options.tables) || options.tables.length === 0)) {
      throw invalidArgument("Cannot call changes: tables must be an array of one or more names, or omitted");
    }
    this.#target = target;
    this.#options = options;
  }

  /** @internal Lets the command read the text of each response. */
  static useParser(feed: ChangeFeed, parser: BodyParser): void {
    feed.#parser = parser;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Change<Tables>, void, undefined> {
    for await (const { changes } of this.batches()) {
      for (const change of changes) {
        if (this.#options.signal?.aborted) return;
        yield change;
      }
    }
  }

  /**
   * Yields the changes in batches, one per response. Empty batches advance the position while only other tables
   * change.
   */
  async *batches(): AsyncGenerator<ChangeBatch<Tables>, void, undefined> {
    const { after, consumer, until, follow = true, signal = new AbortController().signal } = this.#options;
    let { position, history = this.#options.history } = splitPosition(after);
    let lastIndex = until;
    let repeatsLeft = consumer === undefined ? 0 : after === undefined ? 1 : 2;
    // The first request does not wait, so that the starting position is known before a node can fail. Only that
    // request reports an unreachable cluster.
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const batch = await this.#next({ after: position, history }, follow && !isFirst);
      if (batch === undefined) continue;
      // A partial position continues an earlier difference. A consumer may first repeat two: one up to its stored
      // position, and an unacknowledged one. Only other responses show the current index.
      const isCurrent = /^\d*$/.test(position ?? "") && repeatsLeft <= 0;
      if (!follow && isCurrent) lastIndex ??= batch.index;
      const next = splitPosition(batch.position);
      // A reset into another history can have the same position.
      if (next.position !== position || batch.changes.length > 0) yield batch;
      ({ position, history } = next);
      if (batch.more) continue;
      repeatsLeft--;
      if (batch.index >= (lastIndex ?? Infinity)) {
        if (consumer === undefined || signal.aborted) return;
        return void await new Consumers(this.#target).acknowledge(consumer, batch.index, { signal });
      }
      if (consumer !== undefined && follow) {
        await this.#target.runner.runtime.sleep(CONSUMER_PAUSE_MS, signal);
      }
    }
  }

  /** Returns undefined if the request was aborted or should be repeated. */
  async #next(
    from: Pick<ChangesOptions, "after" | "history">,
    isFollowing: boolean,
  ): Promise<ChangeBatch<Tables> | undefined> {
    const { signal = new AbortController().signal } = this.#options;
    try {
      return await this.#request(from, isFollowing);
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!isFollowing || !isWalraftError(error) || error.retry === "never") throw error;
      await this.#target.runner.runtime.sleep(OUTAGE_PAUSE_MS, signal);
      return undefined;
    }
  }

  /** @param parameters they override the feed's options */
  async #request(
    parameters: Pick<ChangesOptions, "after" | "history" | "consumer" | "until">,
    waits: boolean,
  ): Promise<ChangeBatch<Tables>> {
    const { runner, path, defaults } = this.#target;
    const { until, tables = [], limit, integers, timeoutMs = defaults.timeoutMs } = this.#options;
    const waitMs = waits ? WAIT_MS : 0;
    const given = {
      until,
      limit,
      wait_ms: waitMs,
      consumer: this.#options.consumer,
      timeout_ms: toNodeTimeoutMs(timeoutMs),
      ...parameters,
    };
    const query = new URLSearchParams(tables.map((table) => ["table", table]));
    for (const [name, value] of Object.entries(given)) {
      if (value !== undefined) query.set(name, String(value));
    }
    const response = await runner.run({
      method: "GET",
      path: `${path}/changes?${query}`,
      marksReals: integers === "bigint",
      parser: this.#parser,
      isWrite: false,
      repeat: "always",
      purpose: "any",
      ...callLimits(this.#options, defaults.timeoutMs),
      timeoutMs: timeoutMs + waitMs,
      patienceMs: PATIENCE_MS,
      waits,
    });
    return toBatch(response, integers === "bigint") as unknown as ChangeBatch<
      Tables
    >;
  }
}

/** The client yields positions as `POSITION@HISTORY`, but HTTP has a field for each part. */
function splitPosition(
  given: string | number | undefined,
): { position: string | undefined; history: string | undefined } {
  const text = given === undefined ? undefined : String(given);
  const at = text?.indexOf("@") ?? -1;
  if (text === undefined || at < 0) return { position: text, history: undefined };
  return { position: text.slice(0, at), history: text.slice(at + 1) };
}

function toBatch(response: Json, asBigint: boolean): ChangeBatch {
  const { index, more } = response as unknown as ChangeBatch;
  const history = typeof response.history === "string" && { history: response.history };
  const withHistory = (position: unknown): string => `${position}${history ? `@${history.history}` : ""}`;
  const position = withHistory(response.position);
  const start = response.start === undefined ? undefined : withHistory(response.start);
  const reason = response.reset as ChangeReset["reason"] | undefined;
  if (reason !== undefined) {
    return {
      changes: [{ op: "reset", reason, index, position, ...history }],
      position,
      ...history,
      index,
      more,
    };
  }
  // The changes are decoded in place, because copying them would take as long as parsing them.
  const changes = response.changes as Json[];
  for (const change of changes) {
    for (const row of [change.key, change.old, change.new]) {
      if (row !== null) decodeRowObject(row as Json, asBigint);
    }
    Object.assign(change, { position: withHistory(change.position) }, history);
  }
  return { changes: changes as unknown as RowChange[], start, position, ...history, index, more };
}
