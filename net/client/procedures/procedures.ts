import type { Internal, Module, ModuleOptions, ProcedureReader, Procedures } from "./procedure_types.ts";
import type { Checked } from "./rejected_types.ts";

/** Marks read-only procedures. A registered symbol works across multiple copies of the package. */
const READS = Symbol.for("walraft.reads.v1");
const INTERNAL = Symbol.for("walraft.internal.v1");

/**
 * Defines a module of stored procedures. Make the result the default export of the file that you pass to
 * `walraft deploy`.
 */
export function procedures<const Own extends Procedures>(
  own: Own & Checked<Own>,
  options: ModuleOptions<NoInfer<Extract<keyof Own, string>>> = {},
): Module<Own> {
  return { procedures: own, options };
}

/**
 * Marks procedures as read-only, so that any node can run them. Spread the result into `procedures`, as in
 * `...reads({ … })`.
 */
export function reads<
  const Own extends { readonly [name: string]: (db: ProcedureReader, input: never) => unknown },
>(own: Own): Own {
  for (const procedure of Object.values(own)) Object.defineProperty(procedure, READS, { value: true });
  return own;
}

/**
 * Marks procedures as internal. Timers and clients with the `write` permission can call them, but call-only
 * tokens cannot. Spread the result into `procedures`, as in `...internal({ … })`.
 */
export function internal<const Own extends Procedures>(
  own: Own,
): { readonly [Name in keyof Own]: Own[Name] & Internal } {
  for (const procedure of Object.values(own)) Object.defineProperty(procedure, INTERNAL, { value: true });
  return own as never;
}

export function isInternal(procedure: object): boolean {
  return INTERNAL in procedure;
}

export function onlyReads(procedure: object): boolean {
  return READS in procedure;
}
