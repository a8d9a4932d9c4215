import type { ProcedureCall } from "../../sql_text/call_statement.ts";
import { type ErrorDetails, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import type { ResultWriters } from "../results/result_formats.ts";
import type { ResponseTarget } from "../results/result_encoder.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import { rejected } from "../sql_errors.ts";
import { isOrdinary, type SqlSession } from "../sql_session.ts";
import type { EncodedFields, SqlParameter, SqlParameters, Statement } from "../values.ts";
import { withErrorData } from "./built_in/error_data.ts";
import {
  SCRIPT_FILE_NAME,
  type ScriptEngine,
  ScriptError,
  type ScriptHost,
  ScriptStopped,
} from "./script_engine.ts";

/** The row that CALL returns: the procedure's result as JSON, and its printed output or null. */
export type ProcedureResponse = readonly [result: string, printed: string | null];

export interface ProcedureRunDeps {
  readonly session: SqlSession;
  readonly clock: Clock;
  readonly writers: ResultWriters;
  readonly onPrinted?: ScriptEngine["onPrinted"];
  readonly isLowered?: ScriptEngine["isLowered"];
}

/** Runs one of a procedure's statements in the open transaction. */
export type RunStatement = (statement: Statement, target: ResponseTarget) => EncodedFields;

/** Describes a procedure call or the initial load of a module. */
export interface RunningScript {
  readonly title: string;
  /** Absent while the module is loading. */
  readonly call?: ProcedureCall;
  /** The time limit for JavaScript execution, excluding time spent in SQL statements. */
  readonly limit: { readonly name: string; readonly value: Milliseconds };
  readonly runStatement: RunStatement;
  /** Maps a stack trace to the author's source files. */
  readonly toSource: (stack: string) => string;
}

type Thrown = NonNullable<ErrorDetails["thrown"]>;

/** An error as reported by a module's code. */
interface ThrownError {
  readonly name?: string;
  readonly message: string;
  readonly code?: string | number;
  readonly stack?: string;
  /** Set for a `ProcedureError`: its data as tagged JSON, or "" if it has none. */
  readonly data_json?: string;
  /** Set if a SQL statement caused the error. Statement errors are numbered sequentially within each call. */
  readonly statement?: number;
}

export const RESPONSE_LIMITS = {
  rowsMax: LIMITS.resultRowsMax,
  bytesMax: LIMITS.procedureAnswerBytesMax,
  bytesName: "procedure_answer_bytes",
};
const UTF8 = new TextDecoder();
/** How many recent statement errors are kept. A procedure can rethrow any of these errors unchanged. */
const ERRORS_KEPT = 64;
/**
 * Matches errors about undefined globals such as `fetch`. These globals are deliberately missing, because
 * procedures must not wait for I/O or timers.
 */
const MISSING = /^'?(fetch|WebSocket|XMLHttpRequest|setTimeout|setInterval|setImmediate)'? is not defined$/;

/** Tracks the statements, time limit, printed output and outcome of one procedure call or module load. */
export class ProcedureRun implements ScriptHost {
  readonly #script: RunningScript;
  readonly #deps: ProcedureRunDeps;
  /** The most recent statement errors, by error number. */
  readonly #errors = new Map<number, NodeError>();
  #errorCount = 0;
  readonly #lines: string[] = [];
  #printedLength = 0;
  /** The script's deadline. It is extended by the time spent in SQL statements. */
  #endMs: Milliseconds;
  /** Set when a statement has killed the session or ended the transaction. */
  #failure: { readonly error: unknown } | undefined;

  constructor(script: RunningScript, deps: ProcedureRunDeps) {
    this.#script = script;
    this.#deps = deps;
    this.#endMs = deps.clock.nowMs() + script.limit.value;
  }

  /**
   * @param run returns the module's output: `=` followed by the result, or `!` followed by the error, both as
   * JSON
   */
  answer(run: () => string): ProcedureResponse {
    const text = this.guard(run);
    if (text.startsWith("=")) return [text.slice(1), this.#takePrinted() ?? null];
    const { statement, message, ...thrown } = toThrown(text);
    const cause = statement === undefined ? undefined : this.#errors.get(statement);
    if (cause === undefined) {
      const failure = withErrorData({ message, thrown }, this.#script.call);
      throw this.#failed(failure.message, failure.thrown);
    }
    const own = this.#details({ stack: thrown.stack ?? "" });
    const words = `${this.#script.title}: ${cause.message}${placeIn(own)}`;
    throw new NodeError(cause.code, words, { ...cause.details, ...own }, { cause });
  }

  #failed(message: string, thrown: Thrown): NodeError {
    const [, missing] =
      MISSING.exec(message.replace(/^(ReferenceError|Unhandled promise rejection): /, "")) ?? [];
    const isOverBudget = this.#deps.isLowered && message.endsWith("out of memory");
    const hint = missing === undefined
      ? (isOverBudget ? "; process less data per call, or raise the node's --memory" : "")
      : ": procedures cannot wait for I/O or timers; add a job and do this in a worker";
    const details = this.#details(thrown);
    const text = `${this.#script.title} failed: ${message}${hint}${placeIn(details)}`;
    return new NodeError("procedure_failed", text, details);
  }

  /** @throws NodeError or SqliteError. If a statement killed the session, throws that statement's error. */
  guard<T>(run: () => T): T {
    try {
      const result = run();
      if (this.#failure === undefined) return result;
    } catch (error) {
      if (this.#failure !== undefined) throw this.#failure.error;
      if (error instanceof ScriptStopped) throw this.#stopped(error);
      if (error instanceof ScriptError) throw this.#failed(error.message, { stack: error.scriptStack ?? "" });
      throw this.#failed(`the JavaScript engine crashed (${messageOf(error)})`, {});
    }
    throw this.#failure.error;
  }

  #stopped({ scriptStack }: ScriptStopped): Error {
    if (this.#deps.session.isStopped) return new SqliteError(ResultCode.interrupt, "interrupted", undefined);
    const { title, limit } = this.#script;
    const message =
      `${title} was stopped: it ran for more than ${limit.value} ms, not counting its statements`;
    return new NodeError("statement_timeout", message, { limit, ...this.#details({ stack: scriptStack }) });
  }

  /** Builds error details from the stack trace and printed output, where available. */
  #details({ stack, ...others }: Thrown): Pick<ErrorDetails, "thrown" | "printed"> {
    const thrown = stack ? { ...others, stack: this.#script.toSource(stack) } : others;
    const printed = this.#takePrinted();
    return {
      ...(Object.keys(thrown).length > 0 && { thrown }),
      ...(printed !== undefined && { printed }),
    };
  }

  shouldStop(): boolean {
    const { session, clock } = this.#deps;
    return this.#failure !== undefined || session.shouldStop() || clock.nowMs() > this.#endMs;
  }

  print(line: string): void {
    const space = LIMITS.procedurePrintedLengthMax - this.#printedLength;
    this.#printedLength += line.length + 1;
    if (space > 0) this.#lines.push(line.slice(0, space));
  }

  /** Returns and clears the printed output, for inclusion in the response or error. */
  #takePrinted(): string | undefined {
    if (this.#lines.length === 0) return undefined;
    const cut = this.#printedLength - 1 - LIMITS.procedurePrintedLengthMax;
    const printed = this.#lines.splice(0).join("\n") + (cut > 0 ? `\n… and ${cut} more characters` : "");
    this.#deps.onPrinted?.(this.#script.title, printed);
    return printed;
  }

  ask(sql: string, values: string): string {
    // After a fatal error, the script runs for a few more steps before it is interrupted. Ignore any
    // statements that it sends during that time.
    if (this.#failure !== undefined) return "{}";
    const { session, clock, writers } = this.#deps;
    const { connection } = session;
    const beganMs = clock.nowMs();
    const isInTransaction = !connection.isAutocommit();
    try {
      const statement = { sql, parameters: parseValues(values) };
      const target = { writer: writers.get("json", "objects"), format: "json", limits: RESPONSE_LIMITS };
      return `{${UTF8.decode(this.#script.runStatement(statement, target).bytes)}}`;
    } catch (error) {
      if (connection.failure !== undefined || !isOrdinary(error)) return this.#end(error);
      const known = error instanceof SqliteError ? session.toNodeError(error) : error as NodeError;
      // SQLite rolled back the transaction. If the procedure continued, each later statement would commit on
      // its own.
      if (isInTransaction && connection.isAutocommit()) {
        return this.#end(new NodeError(known.code, `${this.#script.title}: ${known.message}`, known.details));
      }
      const number = this.#errorCount++;
      this.#errors.set(number, known);
      this.#errors.delete(number - ERRORS_KEPT);
      const { code, message, details } = known;
      return JSON.stringify({ error: { code, message, details, statement: number } });
    } finally {
      this.#endMs += clock.nowMs() - beganMs;
    }
  }

  #end(error: unknown): string {
    this.#failure = { error };
    return "{}";
  }
}

/** The statement that implements the `crypto` global for stored modules. */
const RANDOM_BYTES = "SELECT hex(randomblob(?)) AS hex";
/**
 * The Web Crypto size limit for `getRandomValues`. It is enforced here because `RANDOM_BYTES` runs without a
 * deadline while a module is loading.
 */
const RANDOM_BYTES_MAX = 65_536;

/**
 * Returns the statement runner for a module that is still loading. Such a module has no database and may only
 * request random bytes. ID generators need those bytes to seed themselves on import.
 */
export function whileLoading(session: SqlSession): RunStatement {
  return ({ sql, parameters }) => {
    if (sql !== RANDOM_BYTES) {
      throw rejected("a module has no database while it is loading; run statements inside its procedures");
    }
    const [count] = Object.values(parameters ?? []);
    if (typeof count !== "number" || count > RANDOM_BYTES_MAX) {
      throw rejected(`a loading module requested ${count} random bytes; the limit is ${RANDOM_BYTES_MAX}`);
    }
    const hex = session.internal(sql, [count], (row) => UTF8.decode(row.columnText(0)));
    return { format: "json", count: 1, bytes: new TextEncoder().encode(`"rows":[{"hex":"${hex}"}]`) };
  };
}

/** @throws NodeError if the values are malformed. The bundled library always sends well-formed values. */
function parseValues(values: string): SqlParameters {
  try {
    return toParameters(JSON.parse(values));
  } catch {
    throw rejected("its values must be a JSON array or object, with each value encoded as in the HTTP API");
  }
}

/** Converts an array of values or an object of named values. */
export function toParameters(values: unknown): SqlParameters {
  if (Array.isArray(values)) return values.map(toParameter);
  return Object.fromEntries(Object.entries(values ?? {}).map(([name, value]) => [name, toParameter(value)]));
}

/** Decodes a value from the API's JSON encoding. Invalid values are rejected later, when they are bound. */
function toParameter(value: unknown): SqlParameter {
  if (typeof value !== "object" || value === null) return value as SqlParameter;
  const { int64, base64, real } = value as { int64?: string; base64?: string; real?: string | number };
  if (int64 !== undefined) return BigInt(int64);
  if (base64 !== undefined) return Uint8Array.fromBase64(base64);
  return { real: Number(real) };
}

/** @param text the module's output, which is untrusted */
function toThrown(text: string): ThrownError {
  let thrown: { readonly [field in keyof ThrownError]: unknown };
  try {
    thrown = JSON.parse(text.slice(1)) as typeof thrown;
  } catch {
    thrown = { message: undefined };
  }
  if (!text.startsWith("!") || typeof thrown?.message !== "string") {
    return {
      message: "The function walraft returned neither = followed by a result nor ! followed by an error",
    };
  }
  const { name, message, code, stack, statement, data_json } = thrown;
  return {
    message,
    ...(typeof name === "string" && { name }),
    ...((typeof code === "string" || typeof code === "number") && { code }),
    ...(typeof stack === "string" && { stack }),
    ...(typeof data_json === "string" && { data_json }),
    ...(typeof statement === "number" && { statement }),
  };
}

/** Matches the path of the library bundled with a module, wherever the author installed it. */
const LIBRARY = /\bnet\/(?:client|common)\/|\bcore\/base\/base64\.ts/;

/**
 * Returns the error's location in the author's code, or "" if unknown. The location is included in the error
 * message because some protocols cannot carry error details.
 */
function placeIn({ thrown }: Pick<ErrorDetails, "thrown">): string {
  const places = (thrown?.stack ?? "").matchAll(/([^\s()]+:\d+):\d+\)?$/gm).map(([, place]) => place!);
  const place = places.find((each) => !each.startsWith(`${SCRIPT_FILE_NAME}:`) && !LIBRARY.test(each));
  return place === undefined ? "" : ` (${place})`;
}
