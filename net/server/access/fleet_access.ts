import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex } from "../../../core/base/ids.ts";
import type { Databases } from "../../../core/service/databases.ts";
import type { KeptToken } from "./tokens.ts";

/** What one client can do in all clusters of a fleet. `net/server/relay` implements it. */
export interface FleetAccess {
  /**
   * Lists the client's databases. Returns undefined outside a fleet.
   * @throws NodeError if the list could be incomplete
   */
  listDatabases(): Promise<FleetNames | undefined>;
  /** Whether a relayed call failed because the database's cluster does not have the client's user or token. */
  lacksAccount(error: unknown): Promise<boolean>;
  /** Returns the present log index of each other cluster that responds. */
  logIndexes(): Promise<[cluster: string, index: LogIndex][]>;
  /** Returns the cluster to which the database's statements are being relayed. */
  clusterOf(database: string): string | undefined;
  /** Begins one account statement. Returns undefined if there is no other cluster. */
  changeAccounts(): Promise<AccountChanges | undefined>;
}

export interface FleetNames {
  /** The names in order. */
  readonly names: string[];
  /** The cluster of each listed database that the client cannot read, because that cluster lacks its account. */
  readonly unreadable: ReadonlyMap<string, string>;
}

/** Changes accounts in every cluster that is available, and records the others. */
export interface AccountChanges {
  /** Returns this cluster's copy, or else another cluster's. */
  find(id: string): Promise<KeptToken | undefined>;
  /**
   * Returns false if the account exists, unless this call repeats or finishes its creation.
   * @param hasPassword whether a repetition must have the account's password
   */
  create(account: Omit<KeptToken, "createdMs">, hasPassword: boolean): Promise<boolean>;
  /** Applies the change to each cluster's own copy. */
  update(id: string, change: (account: KeptToken) => KeptToken): Promise<void>;
  setPassword(id: string, password: string): Promise<void>;
  /**
   * Returns warnings about the clusters that were skipped because they lack the account.
   * @throws NodeError if any other cluster was missed
   */
  finish(): string[];
}

/** Asks a name's owner whether it has a database that the client may see. Rejects if that cannot be determined. */
export async function isVisible(node: Pick<Databases, "describeDatabase">, name: string): Promise<boolean> {
  try {
    await node.describeDatabase(name);
    return true;
  } catch (error) {
    if (
      error instanceof NodeError && ["database_not_found", "forbidden", "bad_request"].includes(error.code)
    ) return false;
    throw error;
  }
}
