import type { LogIndex, Milliseconds } from "./ids.ts";

/**
 * The stored token or account with which a node authorized a request. That node may have lacked a revocation, so the
 * leader checks it again. It is sent only with the peer feature `credential_checks`.
 */
export interface CheckedCredential {
  readonly id: string;
  /** Distinguishes an account from an earlier one with the same name. */
  readonly createdMs?: Milliseconds | undefined;
  readonly expiresMs?: Milliseconds | undefined;
  /** The credential was valid at this change index of the settings database. */
  readonly settingsIndex: LogIndex;
  readonly databases: readonly string[];
  /** The permission that the request needs on those databases. Undefined if a `call` grant allowed it. */
  readonly right?: "read" | "write" | "schema" | undefined;
}

export interface WithCredential {
  /** Set by `Access.nodeFor`. It can only cause a rejection. */
  readonly credential?: CheckedCredential | undefined;
}

/** The name under which `handleForwarded` registers the function that checks a credential, given as JSON. */
export const CREDENTIAL_CHECK = "credential";
