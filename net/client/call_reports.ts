/** Implements the client option `onCall`. */
import { warnOnce } from "../common/warn_once.ts";
import { CallTrace, type HttpReason } from "./calls/call_trace.ts";
import type { Runtime } from "./calls/runtime.ts";
import type { SqlParameters, SqlStatement } from "./values/row_types.ts";

/** A finished call that carried SQL. */
export interface CallReport {
  readonly database: string;
  /** The statement. The statements of a batch are separated by a semicolon and a newline. */
  readonly sql: string;
  /** The parameters of each statement. Present only with the client option `reportParams`. */
  readonly params?: readonly SqlParameters[];
  /** Whether the call was part of an interactive transaction. */
  readonly inTransaction: boolean;
  /** The time until the result or the error, including retries, in milliseconds. */
  readonly durationMs: number;
  /** The number of requests, or 0 if the call failed before it was sent. */
  readonly attempts: number;
  /** The URL of the node that received the last request. */
  readonly node: string | undefined;
  /** How the last request was sent. Absent if there was none. */
  readonly transport?: "socket" | "http";
  /** Why the last request used HTTP. */
  readonly httpReason?: HttpReason;
  /** The number of rows that the call returned. */
  readonly rowCount: number;
  /** The number of rows that the call inserted, updated or deleted. */
  readonly changes: number;
  /** The error that the call throws, or undefined if it succeeded. */
  readonly error: Error | undefined;
}

export interface ReportOptions {
  readonly onCall?: ((report: CallReport) => unknown) | undefined;
  readonly reportParams?: boolean | undefined;
}

export interface ReportTarget {
  readonly database: string;
  readonly runner: { readonly runtime: Pick<Runtime, "nowMs"> };
  readonly defaults: ReportOptions;
  readonly inTransaction?: boolean;
}

/** A method that calls another one passes its trace under this key, so that the two are reported as one call. */
export const TRACE: unique symbol = Symbol("trace");

interface Traced {
  readonly [TRACE]?: CallTrace;
}

/** The part of any result that a report counts. */
interface Counted {
  readonly rows?: { readonly length: number };
  readonly changes?: number;
  readonly results?: readonly Counted[];
}

/** Runs a call, gives its error the application's stack, and reports it. */
export async function reported<Result>(
  target: ReportTarget,
  statements: readonly SqlStatement[],
  options: object,
  work: (trace: CallTrace) => Promise<Result>,
): Promise<Result> {
  const outer = (options as Traced)[TRACE];
  if (outer !== undefined) return await work(outer);
  const call = new ReportedCall(target, statements, new CallTrace(true));
  let result: Result | undefined;
  try {
    result = await work(call.trace);
    return result;
  } catch (error) {
    throw call.fail(error);
  } finally {
    call.end(result ?? {});
  }
}

export class ReportedCall {
  readonly trace: CallTrace;
  readonly #target: ReportTarget;
  readonly #statements: readonly SqlStatement[];
  readonly #startMs: number;
  #error: Error | undefined;

  constructor(target: ReportTarget, statements: readonly SqlStatement[], trace: CallTrace = new CallTrace()) {
    this.trace = trace;
    this.#target = target;
    this.#statements = statements;
    this.#startMs = target.defaults.onCall === undefined ? 0 : target.runner.runtime.nowMs();
  }

  /** Returns the error to throw. */
  fail(error: unknown): Error {
    this.#error = this.trace.place(error as Error);
    return this.#error;
  }

  end(result: Counted): void {
    const { database, runner, defaults: { onCall, reportParams }, inTransaction = false } = this.#target;
    if (onCall === undefined) return;
    void callHook(onCall, {
      database,
      sql: this.#statements.map(({ sql }) => sql).join(";\n"),
      ...reportParams === true && { params: this.#statements.map(({ params = [] }) => params) },
      inTransaction,
      durationMs: runner.runtime.nowMs() - this.#startMs,
      attempts: this.trace.attempts,
      node: this.trace.node,
      ...transportOf(this.trace),
      ...countsOf(result),
      error: this.#error,
    });
  }
}

function transportOf({ attempts, httpReason }: CallTrace): Pick<CallReport, "transport" | "httpReason"> {
  if (attempts === 0) return {};
  return httpReason === undefined ? { transport: "socket" } : { transport: "http", httpReason };
}

function countsOf(result: Counted): Pick<CallReport, "rowCount" | "changes"> {
  const { results = [result] } = result;
  return {
    rowCount: results.reduce((sum, { rows = [] }) => sum + rows.length, 0),
    changes: results.reduce((sum, { changes = 0 }) => sum + changes, 0),
  };
}

async function callHook(hook: (report: CallReport) => unknown, report: CallReport): Promise<void> {
  try {
    await hook(report);
  } catch (error) {
    warnOnce(`the onCall hook failed: ${error instanceof Error ? error.message : typeof error}`);
  }
}
