/** The end user that a token identifies. */
export interface Identity {
  /** The token's `sub` claim. */
  readonly subject: string;
  /** All of the token's claims as a JSON object, at most `LIMITS.filteredClaimsLengthMax` characters long. */
  readonly claims: string;
  /** The claim value that selected the called database. */
  readonly tenant?: string;
}

/**
 * The client on whose behalf a procedure runs. The node that authenticates the client derives it from the
 * token, and it accompanies the request to the executor.
 */
export interface Caller {
  /**
   * Absent if the token has no subject. `unknown` means that the token may have a subject, but its claims are
   * too large.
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
  return `{"internal":${mayRunInternal}${user === undefined ? "" : `,${userFields(user)}`}}`;
}

/** A quick test for JSON that may contain an integer beyond 2^53. */
const LONG_INTEGER = /[:,[]\s*-?\d{16}/;

/**
 * A module's `JSON.parse` would round large integers, so they are sent as strings, and `bigints` lists their
 * paths. A module from an older version ignores the list, but still gets every digit.
 */
function userFields({ subject, claims, tenant }: Identity): string {
  const more = tenant === undefined ? "" : `,"tenant":${JSON.stringify(tenant)}`;
  const user = (json: string): string => `"user":{"id":${JSON.stringify(subject)},"claims":${json}${more}}`;
  if (!LONG_INTEGER.test(claims)) return user(claims);
  const exact = decodeClaims(claims);
  const json = JSON.stringify(exact, (_, value) => typeof value === "bigint" ? String(value) : value);
  return `${user(json)},"bigints":${JSON.stringify(bigintPaths(exact))}`;
}

function bigintPaths(value: unknown): string[][] {
  if (typeof value === "bigint") return [[]];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) => bigintPaths(inner).map((path) => [name, ...path]));
}

/** Parses claims. An integer beyond 2^53 becomes a bigint. */
export function decodeClaims(text: string): unknown {
  const reviver = (_: string, value: unknown, { source = "" } = {}): unknown =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? BigInt(source) : value;
  return JSON.parse(text, LONG_INTEGER.test(text) ? reviver : undefined);
}

/** The inverse of `decodeClaims`. A large double gets an exponent, so that it remains a number. */
export function encodeClaims(claims: unknown): string {
  const { rawJSON } = JSON as JSON & { rawJSON(text: string): object };
  return JSON.stringify(claims, (_, value) => {
    if (typeof value === "bigint") return rawJSON(String(value));
    return Number.isInteger(value) && !Number.isSafeInteger(value) ? rawJSON(value.toExponential()) : value;
  });
}
