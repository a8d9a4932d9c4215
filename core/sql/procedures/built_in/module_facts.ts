import type { ProcedureCall } from "../../../sql_text/call_statement.ts";
import type { Caller } from "../../../base/caller.ts";
import { NodeError } from "../../../base/errors.ts";
import { FIELD_LENGTH_MAX, suggestName } from "../../../base/json/unknown_fields.ts";
import type { ModuleMigration } from "./migrations.ts";
import { isCron, type ModuleTimers } from "./timers.ts";

/** A module's description of itself. Optional fields may be absent in modules built by other versions. */
export interface ModuleFacts {
  /**
   * The version of the interface between the module and the node, called the contract. Contract 2 adds the
   * caller, internal procedures, error data and cron timers. Modules without them still declare contract 1.
   */
  readonly contract: number;
  readonly procedures: readonly string[];
  /** The read-only procedures, which any node can run. */
  readonly reads?: readonly string[];
  /** The procedures that call-only tokens cannot call. */
  readonly internal?: readonly string[];
  readonly timers?: ModuleTimers;
  readonly migrations?: readonly ModuleMigration[];
}

/** The newest contract version that this release supports. */
const CONTRACT = 2;
const OPTIONS = ["migrations", "timers"];

/** @throws NodeError when this version cannot run the module */
export function parseFacts(module: string, text: string, warn: (message: string) => void): ModuleFacts {
  const { option_names: optionNames, warnings, ...facts } = parseObject(text);
  const { contract } = facts;
  if (typeof contract === "number" && contract > CONTRACT) {
    throw new NodeError(
      "bad_request",
      `Cannot deploy ${module}: it was built by a newer walraft deploy (contract ${contract}, this node supports ${CONTRACT}); ` +
        "upgrade the nodes, or deploy with the version that they run",
    );
  }
  // Modules built by older versions report neither their options nor warnings.
  const given = isStringArray(optionNames) ? optionNames : [];
  if (isStringArray(warnings)) warnings.forEach(warn);
  const problem = problemOf(facts) ?? unknownNameIn(facts, given);
  if (problem === undefined) return facts as unknown as ModuleFacts;
  throw new NodeError("bad_request", `Cannot deploy ${module}: ${problem}`);
}

function problemOf(
  { contract, procedures, reads = [], internal = [], timers, migrations = [] }: Facts,
): string | undefined {
  if (contract !== 1 && contract !== CONTRACT) return "it was not built by walraft deploy";
  if (!isStringArray(procedures) || procedures.length === 0) {
    return "it has no procedures; export default procedures({ … })";
  }
  if (!isStringArray(reads)) return "its list of read-only procedures is not a list of strings";
  if (!isStringArray(internal)) return "its list of internal procedures is not a list of strings";
  if (contract === 1 && Object.values(timers ?? {}).some(isCron)) return "cron timers require contract 2";
  const areValid = Array.isArray(migrations) && migrations.every(isMigration);
  return areValid ? undefined : 'a migration is not { "text": "…", "statements": [{ "sql": "…" }] }';
}

function unknownNameIn({ procedures, timers }: Facts, options: readonly string[]): string | undefined {
  const problem = (kind: string, names: readonly string[], known: readonly string[]): string | undefined => {
    const name = names.find((each) => !known.includes(each))?.slice(0, FIELD_LENGTH_MAX);
    return name === undefined ? undefined : `${kind} ${JSON.stringify(name)}; ${suggestName(name, known)}`;
  };
  return problem("unknown option", options, OPTIONS) ??
    problem(
      "a timer names the unknown procedure",
      Object.keys(timers ?? {}),
      procedures as readonly string[],
    );
}

function isMigration(value: Facts | null): boolean {
  return typeof value?.text === "string" && Array.isArray(value.statements) &&
    value.statements.every((statement: Facts | null) => typeof statement?.sql === "string");
}

interface Facts {
  readonly [name: string]: unknown;
}

/**
 * The module description stored in the modules table. It is untrusted, because the file may have been edited
 * by hand.
 */
export interface StoredFacts {
  readonly procedures: readonly string[];
  readonly reads: readonly string[];
  readonly [name: string]: unknown;
}

export function parseStoredFacts(text: string): StoredFacts {
  const { procedures, reads, ...others } = parseObject(text);
  return {
    ...others,
    procedures: isStringArray(procedures) ? procedures : [],
    reads: isStringArray(reads) ? reads : [],
  };
}

/** Returns the internal procedures. If the stored list is invalid, every procedure counts as internal. */
export function internalOf({ procedures, internal = [] }: StoredFacts): readonly string[] {
  return isStringArray(internal) ? internal : procedures;
}

/**
 * @throws NodeError forbidden if the procedure is internal and the caller may not run it
 */
export function requireAccess(
  { module, procedure }: ProcedureCall,
  internal: readonly string[],
  caller: Caller | undefined,
): void {
  if (caller?.mayRunInternal === true || !internal.includes(procedure)) return;
  throw new NodeError(
    "forbidden",
    `Cannot call ${module}.${procedure}: the procedure is internal; use a token with the write permission`,
  );
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === "string");
}

function parseObject(text: string): Facts {
  try {
    const value = JSON.parse(text) as unknown;
    return typeof value === "object" && value !== null ? value as Facts : {};
  } catch {
    return {};
  }
}
