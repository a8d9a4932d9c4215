/** Implements `Database.query` and `Database.queryInto`. */
import { callLimits } from "./calls/call_limits.ts";
import type { Call } from "./calls/attempt.ts";
import type { ChunkSink } from "./calls/transport/transport.ts";
import type { CallRunner } from "./calls/call_runner.ts";
import type { CallTrace } from "./calls/call_trace.ts";
import type { DatabaseDefaults } from "./database.ts";
import { toPointInTime } from "./values/call_arguments.ts";
import { toStatementJson } from "./values/json_values.ts";
import { toColumns, toNumber, toRows } from "./values/results.ts";
import type { QueryOptions, QueryResult, ReadLevel, SqlStatement } from "./values/row_types.ts";
import { runLongCall, type ToNodeMs } from "./calls/long_call.ts";
import { onAbort } from "./calls/signals.ts";

/** The key of a `Database`'s target. Modules that `database.ts` imports use it instead of `Database.targetOf`. */
export const QUERY_TARGET: unique symbol = Symbol("query target");

export interface QueryTarget {
  readonly database: string;
  readonly runner: CallRunner;
  readonly defaults: DatabaseDefaults;
  /** The database's URL path. */
  readonly path: string;
}

export async function query<Row extends object>(
  target: QueryTarget,
  statement: SqlStatement,
  options: QueryOptions,
  trace: CallTrace,
): Promise<QueryResult<Row>> {
  const response = await runLongCall(
    target.runner,
    (toNodeMs) => toQueryCall(target, statement, options, toNodeMs, trace),
  );
  return {
    rows: toRows<Row>(response, options),
    columns: toColumns(response),
    types: (response.types ?? []) as (string | null)[],
    index: toNumber(response.index),
    level: (response.level ?? levelOf(target, options) ?? "linearizable") as ReadLevel,
    ageMs: typeof response.age_ms === "number" ? response.age_ms : undefined,
    timeMs: toNumber(response.time_ms),
  };
}

export async function queryInto(
  target: QueryTarget,
  statement: SqlStatement,
  options: QueryOptions,
  openSink: () => ChunkSink,
  trace: CallTrace,
): Promise<void> {
  // The runner would take a failure of the sink for a network error, and retry the query on another node.
  const ended = new AbortController();
  const { signal } = options;
  const cancel = (): void => ended.abort(signal?.reason);
  if (signal?.aborted) cancel();
  const stopListening = onAbort(signal, cancel);
  let failure: { readonly error: unknown } | undefined;
  const fail = (error: unknown): never => {
    failure = { error };
    ended.abort();
    throw error;
  };
  const openWatchedSink = (): ChunkSink => {
    try {
      const sink = openSink();
      return (chunk) => new Promise<void>((resolve) => resolve(sink(chunk))).catch(fail);
    } catch (error) {
      return fail(error);
    }
  };
  try {
    await runLongCall(target.runner, (toNodeMs) => ({
      ...toQueryCall(target, statement, { ...options, signal: ended.signal }, toNodeMs, trace),
      openSink: openWatchedSink,
    }));
  } catch (error) {
    throw failure === undefined ? error : failure.error;
  } finally {
    stopListening();
  }
}

const levelOf = ({ defaults }: QueryTarget, { level, asOf }: QueryOptions) =>
  level ?? (asOf === undefined ? defaults.level : "as_of");

/** A new string would have to be compared and copied character by character on every call. */
let latest = { path: "", queryPath: "/query" };

function queryPathOf(path: string): string {
  if (latest.path !== path) latest = { path, queryPath: `${path}/query` };
  return latest.queryPath;
}

export function toQueryCall(
  target: QueryTarget,
  statement: SqlStatement,
  options: QueryOptions,
  toNodeMs: ToNodeMs,
  trace?: CallTrace,
): Call {
  const { defaults, path } = target;
  const level = levelOf(target, options);
  const { index } = options;
  const { sql, params } = toStatementJson(statement, "params");
  const maxAgeMs = options.maxAgeMs === undefined ? undefined : Math.round(options.maxAgeMs);
  const asOf = options.asOf === undefined ? undefined : toPointInTime(options.asOf);
  const bodyOf = (own: Pick<QueryOptions, "level" | "index">): NonNullable<Call["body"]> => (remainingMs) =>
    JSON.stringify({
      sql,
      params,
      rows: "arrays",
      level: own.level ?? level,
      index: own.index ?? index,
      max_age_ms: maxAgeMs,
      as_of: asOf,
      timeout_ms: toNodeMs(remainingMs),
    });
  const isRepeatable = typeof sql === "string" && !sql.includes("\0") && index === undefined &&
    asOf === undefined &&
    (level === undefined || level === "linearizable" || level === "stale");
  const { timeoutMs, ownTimeoutMs, signal } = callLimits(options, defaults.timeoutMs);
  return {
    method: "POST",
    path: queryPathOf(path),
    body: bodyOf({}),
    runsSql: true,
    sendsTimeout: true,
    query: isRepeatable ? { sql, level, maxAgeMs, params, options, toNodeMs } : undefined,
    atIndex: level === "index" && index === undefined
      ? (index) => ({ body: bodyOf(index === undefined ? { level: "linearizable" } : { index }) })
      : undefined,
    marksReals: options.integers === "bigint",
    isWrite: false,
    repeat: "always",
    purpose: level === undefined || level === "linearizable" ? "leader" : "any",
    timeoutMs,
    ownTimeoutMs,
    signal,
    trace,
  };
}
