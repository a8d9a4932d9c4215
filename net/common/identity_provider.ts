import type { FirstUseLimits } from "../../core/base/first_use.ts";

/** The identity provider whose tokens identify end users, and what those users may do. */
export interface ProviderOptions {
  /** The URL or path of the JSON Web Key Set. */
  readonly keys: URL | string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly audienceClaim: string;
  /** If there are no rules, the tokens grant nothing. */
  readonly rules: readonly GrantRule[];
  /** The values of `--jwks-database` that a later value overrode. */
  readonly ignoredDatabases?: readonly string[];
}

/** A database name, which may contain the value of one claim. */
export interface NamePattern {
  readonly prefix: string;
  readonly claim: string | undefined;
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
