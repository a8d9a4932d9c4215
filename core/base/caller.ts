/** The end user that a token identifies. */
export interface Identity {
  /** The token's `sub` claim. */
  readonly subject: string;
  /** All of the token's claims as a JSON object, at most `LIMITS.claimsLengthMax` characters long. */
  readonly claims: string;
}

/**
 * The client on whose behalf a procedure runs. The node that authenticates the client derives it from the
 * token, and it accompanies the request to the executor. A request that an older node forwarded has no caller.
 */
export interface Caller {
  /**
   * Absent if the token has no subject. `unknown` means that the token may have a subject, but its claims are
   * too large or an older node did not forward them.
   */
  readonly user?: Identity | "unknown" | undefined;
  readonly mayRunInternal: boolean;
  /** Whether the caller may see printed output, stack traces and source locations. */
  readonly seesDiagnostics: boolean;
}

/** The caller for timers, the admin token and embedding programs. */
export const TRUSTED_CALLER: Caller = { mayRunInternal: true, seesDiagnostics: true };

/**
 * Returns the third argument of a module's `walraft` function: `{"internal":BOOLEAN,"user":{"id":…,"claims":…}}`,
 * without `user` if the token has no subject. Returns undefined if the caller is unknown. A module that
 * depends on its caller must then reject the call.
 */
export function callerText(caller: Caller | undefined): string | undefined {
  if (caller === undefined || caller.user === "unknown") return undefined;
  const { user, mayRunInternal } = caller;
  const field = user === undefined
    ? ""
    : `,"user":{"id":${JSON.stringify(user.subject)},"claims":${user.claims}}`;
  return `{"internal":${mayRunInternal}${field}}`;
}
