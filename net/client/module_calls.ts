/** Exposes a module's procedures as methods: `db.module<typeof orders>("orders").buy({ item: 7 })`. */
import type { CallRunner } from "./calls/call_runner.ts";
import type { DatabaseDefaults } from "./database.ts";
import type { Module, ModuleCalls, ProcedureDatabase } from "./procedures/procedure_types.ts";
import { toNodeTimeoutMs, toPointInTime } from "./values/call_arguments.ts";
import { checkOptions } from "./values/method_options.ts";
import { pack, unpack } from "../common/packed_json.ts";
import type { QueryOptions, WriteOptions } from "./values/row_types.ts";
import { invalidArgument } from "./walraft_error.ts";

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

/** @param call sends the JSON-encoded input to a procedure */
export function moduleCalls<Deployed>(
  call: (procedure: string, input: string) => Promise<CallAnswer>,
  { onPrinted }: PrintOptions,
): ModuleCalls<Deployed> {
  const run = async (procedure: string, input: unknown): Promise<unknown> => {
    const { result, printed } = await call(procedure, toInputText(procedure, input, "input"));
    if (typeof printed === "string") onPrinted?.(printed);
    return unpack(result);
  };
  const methods = new Map<string, (input?: unknown) => Promise<unknown>>();
  return new Proxy({}, {
    get(_, name) {
      // `await` looks up a `then` property on every object, so that name must not be treated as a procedure.
      if (typeof name === "symbol" || name === "then") return undefined;
      const method = methods.get(name) ?? ((input?: unknown) => run(name, input));
      methods.set(name, method);
      return method;
    },
  }) as ModuleCalls<Deployed>;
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

export interface DatabaseCallDeps {
  readonly runner: CallRunner;
  readonly defaults: DatabaseDefaults;
  /** The database's URL path. */
  readonly path: string;
}

/** Implements `Database.module`. */
export function databaseCalls<Deployed>(
  { runner, defaults, path }: DatabaseCallDeps,
  module: string,
  options: ModuleCallOptions,
): ModuleCalls<Deployed> {
  checkOptions("module", options);
  const { idempotencyKey: chosen, signal, timeoutMs = defaults.timeoutMs } = options;
  const level = levelOf(options, runner);
  const isRead = level !== "";
  const makesKey = !isRead && chosen === undefined && defaults.idempotencyKeys;
  return moduleCalls(async (procedure, input) => {
    const key = makesKey ? runner.runtime.newIdempotencyKey() : chosen === false ? undefined : chosen;
    const name = [module, procedure].map(encodeURIComponent).join("/");
    const response = await runner.run({
      method: "POST",
      path: `${path}/call/${name}?timeout_ms=${toNodeTimeoutMs(timeoutMs)}${level}`,
      body: () => input,
      isWrite: !isRead,
      idempotencyKey: key,
      repeat: isRead || key !== undefined ? "always" : "if_refused",
      purpose: isRead ? "any" : "leader",
      timeoutMs,
      signal,
    });
    return response as unknown as CallAnswer;
  }, options);
}

/** Returns the query string parameters for the read level, or "" if none is set. */
function levelOf({ level, index, maxAgeMs, asOf }: ModuleCallOptions, { seenIndex }: CallRunner): string {
  const fields = {
    level,
    index: index ?? (level === "index" ? seenIndex : undefined),
    max_age_ms: maxAgeMs === undefined ? undefined : Math.round(maxAgeMs),
    as_of: asOf === undefined ? undefined : toPointInTime(asOf),
  };
  return Object.entries(fields).filter(([, value]) => value !== undefined)
    .map(([name, value]) => `&${name}=${encodeURIComponent(value!)}`).join("");
}
