/** Exposes a module's procedures as methods: `db.module<typeof orders>("orders").buy({ item: 7 })`. */
import { callLimits } from "./calls/call_limits.ts";
import { callText } from "../../core/sql_text/call_statement.ts";
import { reported } from "./call_reports.ts";
import type { CallTrace } from "./calls/call_trace.ts";
import type { QueryTarget } from "./query_calls.ts";
import { type LiveTarget, subscribe } from "./live/live_query.ts";
import type { WatchableModule, WatchOptions } from "./live/live_types.ts";
import type { Module, ModuleCalls, ProcedureDatabase } from "./procedures/procedure_types.ts";
import { toPointInTime } from "./values/call_arguments.ts";
import { checkOptions } from "./values/method_options.ts";
import { pack, unpack } from "../common/packed_json.ts";
import type { QueryOptions, WriteOptions } from "./values/row_types.ts";
import { invalidArgument } from "./walraft_error.ts";
import { runLongCall } from "./calls/long_call.ts";

/** The module type used when no type argument is given. */
export type UnknownModule = Module<
  { readonly [name: string]: (db: ProcedureDatabase, input?: unknown) => unknown }
>;

export interface PrintOptions {
  /** Receives the procedure's `console.log` output, which is otherwise discarded. */
  readonly onPrinted?: (lines: string) => void;
}

/**
 * Options for every call made through a module handle. If `level` or `asOf` is set, the handle can call only
 * read-only procedures (see `reads`). Those calls run on any node and use no idempotency key. If you set
 * `idempotencyKey`, use the handle for only one call.
 */
export interface ModuleCallOptions
  extends
    PrintOptions,
    Pick<WriteOptions, "timeoutMs" | "signal" | "idempotencyKey">,
    Pick<QueryOptions, "level" | "index" | "maxAgeMs" | "asOf"> {}

/** A node's response to a procedure call. */
export interface CallAnswer {
  readonly result: unknown;
  readonly printed?: string | null;
}

/**
 * @param call sends the JSON-encoded input to a procedure
 * @param watch implements each procedure's `watch` method, if there is one
 */
export function moduleCalls<Deployed>(
  call: (procedure: string, input: string) => Promise<CallAnswer>,
  options: PrintOptions,
  watch?: (procedure: string, given: readonly unknown[]) => () => void,
): ModuleCalls<Deployed> {
  const toMethod = (procedure: string) => {
    const method = async (input?: unknown): Promise<unknown> =>
      toResult(await call(procedure, toInputText(procedure, input, "input")), options);
    return Object.assign(method, watch && { watch: (...given: unknown[]) => watch(procedure, given) });
  };
  const methods = new Map<string, (input?: unknown) => Promise<unknown>>();
  return new Proxy(
    {},
    {
      get(assigned, name) {
        // A test may have replaced a method.
        if (Object.hasOwn(assigned, name)) return Reflect.get(assigned, name);
        // `await` looks up a `then` property on every object, so that name must not be treated as a procedure.
        if (typeof name === "symbol" || name === "then") return undefined;
        const method = methods.get(name) ?? toMethod(name);
        methods.set(name, method);
        return method;
      },
    },
  ) as ModuleCalls<Deployed>;
}

function toResult({ result, printed }: CallAnswer, { onPrinted }: PrintOptions): unknown {
  if (typeof printed === "string") onPrinted?.(printed);
  return unpack(result);
}

/**
 * Encodes a procedure's input as tagged JSON.
 *
 * @param root the input's name in error messages
 * @throws WalraftError invalid_argument
 */
export function toInputText(procedure: string, input: unknown, root: string): string {
  try {
    return JSON.stringify(pack(input, root)) ?? "null";
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw invalidArgument(`Cannot call ${procedure}: ${reason}`, cause);
  }
}

export interface DatabaseCallDeps extends QueryTarget {
  readonly live: LiveTarget;
}

/** Implements `Database.module`. */
export function databaseCalls<Deployed>(
  target: DatabaseCallDeps,
  module: string,
  options: ModuleCallOptions,
): WatchableModule<Deployed> {
  const { runner, defaults, path, live } = target;
  checkOptions("module", options);
  const { idempotencyKey: chosen, timeoutMs = defaults.timeoutMs } = options;
  const isRead = levelOf(options) !== "";
  const usesOwnIndex = options.level === "index" && options.index === undefined;
  const makesKey = !isRead && chosen === undefined && defaults.idempotencyKeys;
  const send = async (procedure: string, input: string, trace: CallTrace): Promise<CallAnswer> => {
    const key = makesKey ? runner.runtime.newIdempotencyKey() : chosen === false ? undefined : chosen;
    const name = [module, procedure].map(encodeURIComponent).join("/");
    const pathOf = (timeoutMs: number, own: ModuleCallOptions): string =>
      `${path}/call/${name}?timeout_ms=${timeoutMs}${levelOf({ ...options, ...own })}`;
    const response = await runLongCall(runner, (toNodeMs) => ({
      method: "POST",
      path: pathOf(toNodeMs(timeoutMs), {}),
      runsSql: true,
      atIndex: usesOwnIndex
        ? (index) => ({
          path: pathOf(toNodeMs(timeoutMs), index === undefined ? { level: "linearizable" } : { index }),
        })
        : undefined,
      body: () => input,
      isWrite: !isRead,
      idempotencyKey: key,
      repeat: isRead || key !== undefined ? "always" : "if_refused",
      purpose: isRead ? "any" : "leader",
      ...callLimits(options, defaults.timeoutMs),
      trace,
    }));
    return response as unknown as CallAnswer;
  };
  const call = (procedure: string, input: string): Promise<CallAnswer> => {
    const statement = { sql: callText(module, procedure), params: [input] };
    return reported(target, [statement], options, (trace) => send(procedure, input, trace));
  };
  const watch = (procedure: string, given: readonly unknown[]) =>
    watchCall(live, `${module}.${procedure}`, options, given);
  return moduleCalls<Deployed>(call, options, watch) as WatchableModule<Deployed>;
}

/** @param given the arguments of `watch`, whose input is optional */
function watchCall(
  target: LiveTarget,
  call: string,
  handleOptions: ModuleCallOptions,
  given: readonly unknown[],
): () => void {
  const [input, listener, rest = {}] = typeof given[0] === "function" ? [undefined, ...given] : given;
  if (typeof listener !== "function" || typeof rest !== "object" || rest === null) {
    throw invalidArgument(`Cannot watch ${call}: use watch(input, listener, { onError })`);
  }
  if (handleOptions.asOf !== undefined) {
    throw invalidArgument(`Cannot watch ${call}: a result from the past never changes; remove asOf`);
  }
  checkOptions("watch", rest);
  const { onError = (error) => void Promise.reject(error), signal }: WatchOptions = rest;
  return subscribe(target, {
    fields: { call, input: toInputText(call, input, "input") },
    onResult: (event) => listener(toResult(event as unknown as CallAnswer, handleOptions)),
    onEnd: (error) => error && onError(error),
  }, [signal, handleOptions.signal]);
}

/** Returns the query string parameters for the read level, or "" if none is set. */
function levelOf({ level, index, maxAgeMs, asOf }: ModuleCallOptions): string {
  const fields = {
    level,
    index,
    max_age_ms: maxAgeMs === undefined ? undefined : Math.round(maxAgeMs),
    as_of: asOf === undefined ? undefined : toPointInTime(asOf),
  };
  return Object.entries(fields).filter(([, value]) => value !== undefined)
    .map(([name, value]) => `&${name}=${encodeURIComponent(value!)}`).join("");
}
