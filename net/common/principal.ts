import { BUILT_IN_PERMISSIONS } from "../../core/base/call_statement.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";

/** Each allows what the one before it does. `schema` creates, drops and replaces the database itself, too. */
export const PERMISSIONS = ["read", "write", "schema"] as const;
export type Right = typeof PERMISSIONS[number];

export interface Grant {
  /** A name, or a pattern in which `*` stands for any text. */
  readonly database: string;
  /** `call` runs procedures and does nothing else, whatever they do. Older versions take it for no right at all. */
  readonly right: Right | "call";
  /** Those whose procedures it may call; undefined: all modules of users. Only with `call`. */
  readonly modules?: readonly string[] | undefined;
}

/**
 * - `admin` may do everything.
 * - `monitor` sees the state of the cluster and the names and sizes of databases, nothing in them.
 * - `client` may do what its grants say.
 */
export type Role = "admin" | "monitor" | "client";

/** A client and its rights. Plain data, so that it can travel with a message that another member answers. */
export interface Principal {
  /** Id of its token; undefined for a signed one, which nobody keeps. */
  readonly id: string | undefined;
  readonly role: Role;
  readonly grants: readonly Grant[];
  /** Wall clock; undefined: it stays valid. */
  readonly expiresMs?: Milliseconds | undefined;
  /** When its token was created. It cannot read databases that were dropped before; if undefined, no dropped database at all. */
  readonly createdMs?: Milliseconds | undefined;
}

/** The client that has the token of `--token`, and everybody where there is none. No other token has this id. */
export const ADMIN: Principal = { id: "admin", role: "admin", grants: [] };

export function may({ role, grants }: Principal, right: Right, database: string): boolean {
  if (role === "admin") return true;
  if (database === SETTINGS_DATABASE) return false;
  const needed = PERMISSIONS.indexOf(right);
  return grants.some((grant) => rankOf(grant) >= needed && matches(grant.database, database));
}

/** Place of its right in `RIGHTS`; -1 for `call`. */
export function rankOf({ right }: Pick<Grant, "right">): number {
  return (PERMISSIONS as readonly string[]).indexOf(right);
}

/** Whether the principal may run the procedures of a module, those that write too. */
export function mayCall(principal: Principal, module: string, database: string): boolean {
  const needed = BUILT_IN_PERMISSIONS.get(module);
  if (may(principal, needed ?? "write", database)) return true;
  return needed !== "schema" &&
    callsOf(principal, database).some(({ modules }) => modules?.includes(module) ?? needed === undefined);
}

/** Whether it may run procedures of some module without a further right. */
export function mayCallSome(principal: Principal, database: string): boolean {
  return callsOf(principal, database).length > 0;
}

function callsOf({ grants }: Principal, database: string): readonly Grant[] {
  if (database === SETTINGS_DATABASE) return [];
  return grants.filter((grant) => grant.right === "call" && matches(grant.database, database));
}

/** @throws NodeError forbidden; whether there is such a database is not said */
export function requirePermission(principal: Principal, right: Right, database: string): void {
  if (may(principal, right, database)) return;
  throw forbidden(`${WORDS[right]} database ${database}`, `the right to ${right}`);
}

export function forbidden(action: string, missing: string): NodeError {
  return new NodeError("forbidden", `Cannot ${action}: the token does not give ${missing}`);
}

const WORDS: Readonly<Record<Right, string>> = {
  read: "read",
  write: "write to",
  schema: "create, drop or change the schema of",
};

/** Without a regular expression: a pattern comes from a token, and some take forever. */
function matches(pattern: string, name: string): boolean {
  const [first = "", ...others] = pattern.split("*");
  const last = others.pop();
  if (last === undefined) return pattern === name;
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - last.length >= at && name.endsWith(last);
}
