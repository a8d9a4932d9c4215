import type { Module, ModuleOptions, ProcedureReader, Procedures } from "./procedure_types.ts";
import type { Checked } from "./rejected_types.ts";

/** On functions that only read. Survives several copies of the package. */
const READS = Symbol.for("walraft.reads.v1");

/** A module: functions that run beside the data. It is what a file for `walraft deploy` exports. */
export function procedures<const Own extends Procedures>(
  own: Own & Checked<Own>,
  options: ModuleOptions<NoInfer<Extract<keyof Own, string>>> = {},
): Module<Own> {
  return { procedures: own, options };
}

/** Procedures that only read: any node runs them. Write `...reads({ … })` among the others. */
export function reads<
  const Own extends { readonly [name: string]: (db: ProcedureReader, input: never) => unknown },
>(own: Own): Own {
  for (const procedure of Object.values(own)) Object.defineProperty(procedure, READS, { value: true });
  return own;
}

export function onlyReads(procedure: object): boolean {
  return READS in procedure;
}
