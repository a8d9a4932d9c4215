/** The restrictions that apply to end users, in addition to their grants. See `Principal.isEndUser`. */
import { NodeError } from "../../../core/base/errors.ts";
import type { QueryRequest, WriteRequest } from "../../../core/service/sql.ts";
import type { Principal } from "../../common/principal.ts";
import { sha256 } from "./tokens.ts";

/** Returns an end user's subject, or undefined for any other client. */
export function endUserOf({ isEndUser, user }: Principal): string | undefined {
  return isEndUser === true && typeof user === "object" ? user?.subject : undefined;
}

/** @throws NodeError forbidden if the principal is an end user */
export function rejectEndUser({ isEndUser }: Principal, action: string): void {
  if (isEndUser !== true) return;
  throw new NodeError(
    "forbidden",
    `Cannot ${action}: an identity provider's token can only call procedures over the HTTP API, one per request`,
  );
}

/**
 * Prevents an end user from bypassing a procedure's rules. A historical read would run old code against old
 * permissions. A batch or a dry run would let the user undo a call depending on its outcome. A queued
 * write would escape the limits of `UserCalls`.
 * @throws NodeError forbidden
 */
export function requirePlainCall(
  principal: Principal,
  request: Partial<Pick<QueryRequest, "asOf"> & Pick<WriteRequest, "kind" | "isDry" | "isQueued">>,
): void {
  if (request.asOf !== undefined) rejectEndUser(principal, "read an earlier state");
  if (request.kind === "batch") rejectEndUser(principal, "run a batch");
  if (request.isDry === true) rejectEndUser(principal, "do a dry run");
  if (request.isQueued === true) rejectEndUser(principal, "queue a write");
}

/** Matches the stored form of an end user's key. HTTP clients cannot send its first character. */
// deno-lint-ignore no-control-regex
const SCOPED_KEY = /\x1f[0-9a-f]{64}/;

/**
 * Returns the idempotency key to store. Each end user has separate keys, which depend only on the subject and
 * therefore survive a token refresh. All other clients share a database's keys, so they can retry with a
 * rotated token. Databases store these keys, so never change the encoding.
 * @throws NodeError bad_request if another client sends a key in an end user's form
 */
export function storedKey(principal: Principal, key: string): string {
  const subject = endUserOf(principal);
  if (subject !== undefined) return `\x1f${sha256(JSON.stringify([subject, key])).toHex()}`;
  if (!SCOPED_KEY.test(key)) return key;
  throw new NodeError(
    "bad_request",
    "Cannot use the idempotency key: its form is reserved; use printable characters",
    {
      field: "idempotency_key",
    },
  );
}

/** Replaces the stored key in an error message with the key that the client sent. */
export function withSentKey(error: unknown, key: string): unknown {
  if (!(error instanceof NodeError) || !SCOPED_KEY.test(error.message)) return error;
  return new NodeError(error.code, error.message.replace(SCOPED_KEY, () => key), error.details);
}
