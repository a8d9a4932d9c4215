/** The identity provider whose tokens identify end users, and what those users may do. */
export interface ProviderOptions {
  /** The URL or path of the JSON Web Key Set. */
  readonly keys: URL | string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly audienceClaim: string;
  /** The database in which users may call `modules`. If undefined, the tokens grant nothing. */
  readonly database: DatabaseTemplate | undefined;
  readonly modules: readonly string[];
}

/** A database name, which may contain the value of one claim. */
export interface DatabaseTemplate {
  readonly prefix: string;
  readonly claim: string | undefined;
  readonly suffix: string;
}
