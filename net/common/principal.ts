import { BUILT_IN_PERMISSIONS } from "../../core/sql_text/call_statement.ts";
import type { Identity } from "../../core/base/caller.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import type { TenantTemplate } from "./identity_provider.ts";
import { originalOf } from "../../core/base/names/undone_name.ts";
import { matches } from "../../core/base/names/name_pattern.ts";

/**
 * Permissions in ascending order. Each permission includes all lower permissions. `schema` also allows
 * creating, dropping and replacing the database.
 */
export const PERMISSIONS = ["read", "write", "schema"] as const;
export type Right = typeof PERMISSIONS[number];

export interface Grant {
  /** A database name, or a pattern in which `*` matches any text. */
  readonly database: string;
  /**
   * With `call`, the client may run procedures, even those that write, but may do nothing else. In older
   * walraft versions, a `call` grant allows nothing.
   */
  readonly right: Right | "call";
  /** The modules that a `call` grant covers. Defaults to all user modules. */
  readonly modules?: readonly string[] | undefined;
}

/** A grant, with the fields that only an identity provider's token can have. */
export interface UserGrant extends Grant {
  /** See `Identity.tenant`. */
  readonly tenant?: string | undefined;
  readonly template?: TenantTemplate | undefined;
}

/**
 * An `admin` can do everything. A `monitor` can see cluster status and database names and sizes, but no data.
 * A `client` can do what its grants allow.
 */
export type Role = "admin" | "monitor" | "client";

/** What a client presented when it logged in. The cluster that owns a database verifies it again. */
export type Credential =
  | { readonly kind: "token"; readonly token: string }
  /** `hash` is `SHA256(password)` in hex. A MySQL login reveals it, but the stored digest does not. */
  | { readonly kind: "password"; readonly id: string; readonly hash: string }
  /** PEM text. The node that the client is connected to has verified that the client has the private key. */
  | { readonly kind: "certificate"; readonly chain: string }
  /** `isLocal` means that the client must be on the same machine as that node. */
  | { readonly kind: "none"; readonly protocol: string; readonly isLocal: boolean };

/** A client and its permissions. It is plain data so that it can be forwarded to another node with a request. */
export interface Principal {
  /** The token's ID. Undefined for signed tokens, which are not stored. */
  readonly id: string | undefined;
  /** Identifies a token from `--jwt-key-file` for per-client limits. It grants nothing. */
  readonly claimsDigest?: string | undefined;
  readonly role: Role;
  readonly grants: readonly UserGrant[];
  /** The wall-clock expiry time, or undefined if the token never expires. */
  readonly expiresMs?: Milliseconds | undefined;
  /**
   * The token's creation time. It limits the history that the token can read (see `TokenAge`). A token
   * without a creation time cannot read any dropped database.
   */
  readonly createdMs?: Milliseconds | undefined;
  /** The user that a JSON Web Token identifies (see `Caller.user`), or null if the token has no subject. */
  readonly user?: Identity | "unknown" | null | undefined;
  /**
   * Set for a token from an identity provider. Anyone may be able to sign up with the provider, so an end user
   * is trusted less than a program with the same grants (`net/server/access/end_users.ts`).
   */
  readonly isEndUser?: true | undefined;
  /** Set only if the client's SQL is relayed to the fleet's other clusters. Never log or return it. */
  readonly credential?: Credential | undefined;
}

/**
 * The principal for the token passed with `--token`, and for every client when authentication is off. No
 * other token has this ID.
 */
export const ADMIN: Principal = { id: "admin", role: "admin", grants: [] };

export function may({ role, grants }: Principal, right: Right, database: string): boolean {
  if (role === "admin") return true;
  const needed = PERMISSIONS.indexOf(right);
  return covers(grants, (grant) => rankOf(grant) >= needed, database);
}

/**
 * Whether one of the grants that `suffices` selects applies to the database. The user did not choose the name of a
 * rollback copy, so a pattern covers it only if such a grant also covers its original.
 */
function covers(grants: readonly Grant[], suffices: (grant: Grant) => boolean, database: string): boolean {
  if (database === SETTINGS_DATABASE) return false;
  if (grants.some((grant) => grant.database === database && suffices(grant))) return true;
  if (!grants.some((grant) => suffices(grant) && matches(grant.database, database))) return false;
  const original = originalOf(database);
  if (original === undefined) return true;
  // Only a pattern that ends in an asterisk covers every name with a certain start.
  const possible = original.mayBeTruncated ? grants.filter((grant) => grant.database.endsWith("*")) : grants;
  return covers(possible, suffices, original.name);
}

/** Returns the index of the grant's permission in `PERMISSIONS`, or -1 for `call`. */
export function rankOf({ right }: Pick<Grant, "right">): number {
  return (PERMISSIONS as readonly string[]).indexOf(right);
}

/** Whether the principal may run a module's procedures, including those that write. */
export function mayCall(principal: Principal, module: string, database: string): boolean {
  const needed = BUILT_IN_PERMISSIONS.get(module);
  const rank = PERMISSIONS.indexOf(needed ?? "write");
  const suffices = (grant: Grant): boolean =>
    grant.right === "call"
      ? needed !== "schema" && (grant.modules?.includes(module) ?? needed === undefined)
      : rankOf(grant) >= rank;
  return principal.role === "admin" || covers(principal.grants, suffices, database);
}

/** Whether the principal has a `call` grant for the database. */
export function mayCallSome({ grants }: Principal, database: string): boolean {
  return covers(grants, ({ right }) => right === "call", database);
}

/** @throws NodeError forbidden, which does not reveal whether the database exists */
export function requirePermission(principal: Principal, right: Right, database: string): void {
  if (may(principal, right, database)) return;
  throw forbidden(`${WORDS[right]} database ${database}`, `${right} permission`);
}

/**
 * Checks that the principal may look up writes by idempotency key. An end user can see only their own keys, and
 * therefore needs no write permission.
 * @throws NodeError forbidden
 */
export function requireOutcomes(principal: Principal, database: string): void {
  if (principal.isEndUser === true && mayCallSome(principal, database)) return;
  requirePermission(principal, "write", database);
}

/** Returns the longest statement timeout that the principal may use. */
export function timeoutMsMax({ role }: Pick<Principal, "role">): Milliseconds {
  return role === "admin" ? LIMITS.adminRequestMsMax : LIMITS.requestMsMax;
}

/** @throws NodeError forbidden, whose `field` makes walraft's client fall back to the usual maximum */
export function requireTimeout(principal: Pick<Principal, "role">, timeoutMs: Milliseconds): void {
  if (principal.role === "admin" || timeoutMs <= LIMITS.requestMsMax) return;
  const message = `Cannot use a timeout of ${timeoutMs} ms: more than ${LIMITS.requestMsMax} ms requires ` +
    "the admin role; lower the timeout, or use an administrator's token or account";
  throw new NodeError("forbidden", message, { field: "timeout_ms" });
}

export function forbidden(action: string, missing: string): NodeError {
  return new NodeError("forbidden", `Cannot ${action}: the token does not grant ${missing}`);
}

const WORDS: Readonly<Record<Right, string>> = {
  read: "read",
  write: "write to",
  schema: "create, drop or change the schema of",
};

export { matches };
