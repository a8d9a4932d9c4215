/**
 * Implements the interface between a stored module and a node. This file is bundled with user code, so later
 * node versions must keep supporting it. Any change to the interface needs a new `CONTRACT` number.
 */
import { pack, unpack } from "../../common/packed_json.ts";
import { describe } from "./globals/describe.ts";
import { LIBRARY_VERSION } from "./library_version.ts";
import type { Module, ModuleOptions } from "./procedure_types.ts";
import { onlyReads } from "./procedures.ts";
import { type Ask, sessionDatabase } from "./session_database.ts";

const CONTRACT = 1;

/**
 * Takes a procedure name and its JSON input. Returns `=` followed by the JSON result, or `!` followed by the
 * JSON error.
 */
export type ModuleCall = (name: string, input: string) => string;

/**
 * Computes optional module metadata. The implementation is larger than most modules, so it is bundled only
 * when a module needs it.
 */
export type MoreFacts = (options: ModuleOptions) => object;

export function answering(module: Module, ask: Ask, more?: MoreFacts): ModuleCall {
  const { procedures, options } = module ?? {};
  if (typeof procedures !== "object" || typeof options !== "object") {
    throw new TypeError("The file does not export a module; add export default procedures({ … })");
  }
  const db = sessionDatabase(ask);
  return (name, input) => {
    try {
      if (name === "") return `=${JSON.stringify(factsOf(module, more))}`;
      const procedure = Object.hasOwn(procedures, name) ? procedures[name] : undefined;
      if (procedure === undefined) throw new Error("The module has no such procedure");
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

function factsOf({ procedures, options }: Module, more: MoreFacts = () => ({})): object {
  return {
    contract: CONTRACT,
    library: LIBRARY_VERSION,
    procedures: Object.keys(procedures),
    reads: Object.keys(procedures).filter((name) => onlyReads(procedures[name]!)),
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
  const { name, message, stack, code, statement } = thrown as Error & { code?: unknown; statement?: unknown };
  return { name, message, stack, code, statement };
}
