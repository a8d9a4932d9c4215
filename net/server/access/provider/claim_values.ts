/** Finds the values of a grant's claim, and the database that each value selects. */
import { type GrantRule, HASH_LENGTH, looksEditable } from "../../../common/identity_provider.ts";
import { sha256 } from "../tokens.ts";

export type Claims = Readonly<Record<string, unknown>>;

export const COGNITO_GROUPS = "cognito:groups";
/**
 * Cognito puts all users of a social provider into one group. Its groups for SAML and OIDC providers are not
 * matched, because such a provider often belongs to one customer.
 */
const SOCIAL_GROUP = /^[a-z-]+-\d+_[A-Za-z0-9]+_(Google|Facebook|LoginWithAmazon|SignInWithApple)$/;

/** Splits a name such as `https://app.example/claims.org.id` at the first dot after the last slash. */
const NAMESPACED_PATH = /^(\w+:\/\/.+\/[^./]*)\.([^/]+)$/;

/** Returns the rule's claim: a top-level claim, whose name may contain dots, or a path such as `app_metadata.team`. */
export function claimOf({ claim: name = "", filter }: GrantRule, claims: Claims): unknown {
  if (Object.hasOwn(claims, name)) return claims[name];
  const [, claim, path = ""] = NAMESPACED_PATH.exec(name) ?? [];
  const isNamespaced = filter !== undefined && claim !== undefined && Object.hasOwn(claims, claim) &&
    !looksEditable(name);
  let value: unknown = claims;
  for (const part of isNamespaced ? [claim, ...path.split(".")] : name.split(".")) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return undefined;
    value = (value as Claims)[part];
  }
  return value;
}

/** Returns the values of a claim that pass the rule's filter. */
export function valuesOf({ claim, filter, isSingle }: GrantRule, value: unknown): unknown[] {
  if (filter === "keys") {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return [];
    return Object.entries(value).filter(([, membership]) => Boolean(membership)).map(([key]) => key);
  }
  const values = isSingle ? [value] : [value].flat();
  if (!filter?.startsWith("prefix:")) return values;
  const prefix = filter.slice("prefix:".length);
  return values.flatMap((each) =>
    typeof each === "string" && each.startsWith(prefix) && !isSocialGroup(claim, each)
      ? [each.slice(prefix.length)]
      : []
  );
}

export function isSocialGroup(claim: string | undefined, value: string): boolean {
  return claim === COGNITO_GROUPS && SOCIAL_GROUP.test(value);
}

/**
 * Whether a value is unambiguous. Large numbers are rounded, all lone surrogates have the same hash, and so do
 * `7` and `"7"`.
 */
export function isUsable({ filter }: GrantRule, value: unknown): boolean {
  if (typeof value === "string") return value !== "" && value.isWellFormed();
  return filter !== "hash" && Number.isSafeInteger(value);
}

export function databaseOf({ prefix, filter, suffix }: GrantRule, tenant: string): string {
  return prefix + (filter === "hash" ? sha256(tenant).toHex().slice(0, HASH_LENGTH) : tenant) + suffix;
}
