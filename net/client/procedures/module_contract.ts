/**
 * Implements the interface between a stored module and a node. This file is bundled with user code, so later
 * node versions must keep supporting it. Any change to the interface needs a new contract number (see `ModuleFacts`).
 */
import { pack, unpack } from "../../common/packed_json.ts";
import { CALLER, unknownCaller } from "./current_user.ts";
import { describe } from "./globals/describe.ts";
import { LIBRARY_VERSION } from "./library_version.ts";
import type { ProcedureError } from "./procedure_error.ts";
import type { Module, ModuleOptions } from "./procedure_types.ts";
import { isInternal, onlyReads } from "./procedures.ts";
import { type RunStatement, sessionDatabase } from "./session_database.ts";

/**
 * Takes a procedure name, its JSON input and its JSON caller. Returns `=` followed by the JSON result, or `!` followed by the
 * JSON error.
 */
export type ModuleCall = (name: string, input: string, caller?: string) => string;

/**
 * Computes optional module metadata. The implementation is larger than most modules, so it is bundled only
 * when a module needs it.
 */
export type MoreFacts = (options: ModuleOptions) => object;

/** @param needsContract2 whether the module's code contains `currentUser` or `ProcedureError` */
export function answering(
  module: Module,
  runStatement: RunStatement,
  more?: MoreFacts,
  needsContract2 = false,
): ModuleCall {
  const { procedures, options } = module ?? {};
  if (typeof procedures !== "object" || typeof options !== "object") {
    throw new TypeError("The file does not export a module; add export default procedures({ … })");
  }
  let currentCaller: string | undefined;
  const db = { ...sessionDatabase(runStatement), [CALLER]: () => currentCaller };
  return (name, input, caller) => {
    currentCaller = caller;
    try {
      if (name === "") return `=${JSON.stringify(factsOf(module, needsContract2, more))}`;
      const procedure = Object.hasOwn(procedures, name) ? procedures[name] : undefined;
      if (procedure === undefined) throw new Error("The module has no such procedure");
      // The contract requires this for an unknown caller; see `callerText`.
      if (caller === undefined && isInternal(procedure)) unknownCaller();
      const result = procedure.call(procedures, db, unpack(JSON.parse(input)) as never);
      // TypeScript rejects async procedures at compile time, but not all modules are type-checked.
      if (typeof (result as { then?: unknown } | undefined | null)?.then === "function") {
        throw new TypeError("A procedure cannot use async or await");
      }
      return `=${JSON.stringify(pack(result, "result")) ?? "null"}`;
    } catch (error) {
      return `!${JSON.stringify(thrownOf(error))}`;
    }
  };
}

function factsOf(
  { procedures, options }: Module,
  needsContract2: boolean,
  more: MoreFacts = () => ({}),
): object {
  const internal = Object.keys(procedures).filter((name) => isInternal(procedures[name]!));
  return {
    // Declare the oldest contract that is sufficient.
    contract: needsContract2 || internal.length > 0 ? 2 : 1,
    library: LIBRARY_VERSION,
    procedures: Object.keys(procedures),
    reads: Object.keys(procedures).filter((name) => onlyReads(procedures[name]!)),
    ...(internal.length > 0 && { internal }),
    // The node validates the option names. Listing the valid names here would make `walraft deploy` bundle
    // `more_facts.ts` with every module.
    option_names: Object.entries(options).filter(([, value]) => value !== undefined).map(([name]) => name),
    ...more(options),
  };
}

function thrownOf(thrown: unknown): object {
  if (!(thrown instanceof Error)) {
    const { code, toString } = Object(thrown) as { code?: unknown; toString?: unknown };
    const text = typeof toString === "function" ? String(thrown) : undefined;
    const message = text === undefined || (typeof thrown === "object" && text.includes("[object "))
      ? describe(thrown)
      : text;
    return { message, ...((typeof code === "string" || typeof code === "number") && { code }) };
  }
  const { name, message, code, statement, walraftData } = thrown as Partial<
    ProcedureError & { statement: unknown }
  >;
  return { name, message, stack: stackOf(thrown), code, statement, data_json: walraftData };
}

/** Removes the frames that QuickJS adds for the constructors of a subclass, so that the `throw` comes first. */
function stackOf(error: Error): string | undefined {
  let { stack } = error;
  const classes: string[] = [];
  for (let at = error.constructor; at?.prototype instanceof Error; at = Object.getPrototypeOf(at)) {
    classes.unshift(`    at ${at.name || "<anonymous>"} (`);
  }
  for (const frame of classes) {
    if (typeof stack === "string" && stack.startsWith(frame)) stack = stack.slice(stack.indexOf("\n") + 1);
  }
  return stack;
}
