import { Buffer } from "node:buffer";
import { type Caller, decodeClaims, encodeClaims, type Identity } from "../../../core/base/caller.ts";
import { ERROR_CODES, NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { CREATION_RATE_LIMIT } from "../../../core/base/tables/first_use.ts";
import { may, type Principal } from "../../common/principal.ts";

/** Returns a verified JSON Web Token's claims as compact JSON, without rounding large integers. */
export function claimsOf(token: string): string {
  const text = new TextDecoder().decode(Buffer.from(token.split(".")[1] ?? "", "base64url"));
  return encodeClaims(decodeClaims(text));
}

/** Returns the user that a token's `sub` claim identifies, or null if the token has no subject. */
export function userOf(
  subject: unknown,
  claims: string,
  lengthMax: number = LIMITS.claimsLengthMax,
): Identity | "unknown" | null {
  if (typeof subject !== "string" || subject === "") return null;
  return claims.length > lengthMax ? "unknown" : { subject, claims };
}

/**
 * Returns the caller for a principal's procedure calls. A client with write permission can do with SQL
 * whatever an internal procedure does, and a client with read permission can read a module's source code.
 */
export function callerOf(principal: Principal, database: string): Caller {
  const { id, user = id === undefined ? "unknown" : null } = principal;
  const tenant = principal.grants.find((grant) => grant.tenant !== undefined && grant.database === database)
    ?.tenant;
  return {
    user: tenant !== undefined && typeof user === "object" && user !== null
      ? { ...user, tenant }
      : user ?? undefined,
    mayRunInternal: may(principal, "write", database),
    seesDiagnostics: may(principal, "read", database),
  };
}

/** Matches the source location that ends the message of a procedure's error. */
const LOCATION = / \([^\s()]+:\d+\)$/;

/** Removes stack traces, source locations, printed output and node addresses from an error. */
export function withoutDiagnostics(error: NodeError): NodeError {
  const { code, message, retry } = error;
  const { thrown: { stack, ...thrown } = {}, printed: _printed, leader: _leader, ...details } = error.details;
  // Errors about the state of the cluster may name addresses and files in their messages.
  const isAboutCluster = retry !== "never" || code === "internal" || code === "engine_failed";
  const text = isAboutCluster && details.limit?.name !== CREATION_RATE_LIMIT
    ? ERROR_CODES[code].meaning
    : stack === undefined
    ? message
    : message.replace(LOCATION, "");
  return new NodeError(code, text, Object.keys(thrown).length === 0 ? details : { ...details, thrown }, {
    cause: error,
  });
}
