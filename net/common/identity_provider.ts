import type { FirstUseLimits } from "../../core/base/tables/first_use.ts";

/** The identity provider whose tokens identify end users, and what those users may do. */
export interface ProviderOptions {
  /** The URL or path of the JSON Web Key Set. */
  readonly keys: URL | string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly audienceClaim: string;
  /** Whether to reject tokens with a `cnf` claim. Only a proxy can verify that the client holds their key. */
  readonly rejectsBoundTokens?: true;
  /** If there are no rules, the tokens grant nothing. */
  readonly rules: readonly GrantRule[];
  /** The values of `--jwks-database` that a later value overrode. */
  readonly ignoredDatabases?: readonly string[];
}

/**
 * Selects or converts a claim's values, as in `{groups|prefix:/}`. No filter maps two IDs to one name.
 *
 * Every filter also enables higher limits and fields of URL-namespaced claims, and `all` does nothing else.
 * They are opt-in so that an upgrade never widens an existing grant.
 */
export type ClaimFilter = "all" | "keys" | "hash" | `prefix:${string}`;

/** The number of hexadecimal digits that the `hash` filter keeps. It determines the names of stored databases. */
export const HASH_LENGTH = 40;

/** A database name, which may contain the value of one claim. */
export interface NamePattern {
  readonly prefix: string;
  readonly claim: string | undefined;
  readonly filter?: ClaimFilter;
  readonly suffix: string;
}

/** Lets users call modules in one database, or in the databases that a claim selects. */
export interface GrantRule extends NamePattern {
  readonly modules: readonly string[];
  /** Set for `--jwks-database`, under which an array claim grants nothing. */
  readonly isSingle?: true;
  readonly template?: TenantTemplate | undefined;
}

/** How a missing database is created on first use. */
export interface TenantTemplate extends FirstUseLimits {
  readonly from: string;
}

/** Matches the profile claims of OpenID Connect, and the metadata that providers commonly let users edit. */
export const EDITABLE_CLAIM =
  /^((user|unsafe)_metadata(\..*)?|((given|family|middle)_|nick|preferred_user)?name|email|phone_number|profile|picture|website|gender|birthdate|zoneinfo|locale|address\..*)$/;

/** Like `EDITABLE_CLAIM`, but also matches below a namespace, where the name is only a hint. */
export function looksEditable(claim: string): boolean {
  const path = claim.replace(/^.*[/:]/, "");
  // A namespaced claim can hold a whole profile, but an organization's name is not part of one.
  const field = path === claim || /\borg\w*\.name$/.test(path) ? path : path.replace(/^[^.]*\./, "");
  return EDITABLE_CLAIM.test(path) || EDITABLE_CLAIM.test(field) || /\b(user|unsafe)_metadata\b/.test(claim);
}
