import type { NodeId } from "../../base/ids.ts";
import type { KeyTableName } from "../../sql/writer/key_table.ts";

/** The first protocol version that recognizes the idempotency key table under either of its two names. */
const FINDS_HIDDEN_KEYS = 3;
/**
 * The first protocol version that learns a peer's address from the connection. Older nodes need an
 * `introduce` call.
 */
const RECEIVES_ADDRESSES = 4;
/** The first protocol version that runs procedures and knows the `sqlite_walraft_…` tables. */
const RUNS_PROCEDURES = 5;
/** The first protocol version that reads rollback and branch entries. */
export const READS_GATED_ENTRIES = 6;
/**
 * The first peer protocol version whose nodes have the SQL functions and collations for typed MySQL
 * expressions.
 */
const HAS_SQL_ADDITIONS = 7;
/** The first protocol version that sends correct snapshots when other entries come between a transaction's parts. */
const INTERLEAVES_PARTS = 8;
/** The first protocol version that records the names of dropped databases. */
const RECORDS_DROPS = 8;
/** The first protocol version that reads fleet entries and obeys their fence. */
export const KNOWS_FLEETS = 10;
/** The first protocol version that recognizes an idempotency key whose response was too large to store. */
const OMITS_RESPONSES = 11;
/** The peer protocol version that `version7Rejection` requires. */
const VERSION_7 = 7;

/**
 * Tracks the peer protocol version of every other node. Any node may become the leader, so nothing is written
 * in a new format until all nodes can read that format.
 */
export class MemberVersions {
  #others: readonly NodeId[] = [];
  readonly #versions = new Map<NodeId, number>();
  readonly #mayGoBack: boolean;
  /**
   * The name of the idempotency key table that all nodes recognize. Undefined while any other node's version
   * is unknown because it has not connected yet.
   */
  keyTable: KeyTableName | undefined;

  /**
   * @param mayGoBack whether the cluster started on version 0.1, in which case the whole cluster may be
   * downgraded to that version
   */
  constructor(mayGoBack = false) {
    this.#mayGoBack = mayGoBack;
  }

  setOthers(ids: readonly NodeId[]): void {
    this.#others = ids;
    this.#conclude();
  }

  /** Records a node's version when it connects. The version may have changed since its last connection. */
  recordContact(id: NodeId, version: number): void {
    this.#versions.set(id, version);
    this.#conclude();
  }

  /**
   * Whether the node needs an `introduce` call. False if it has never connected, because no call would reach
   * it.
   */
  lacksAddresses(id: NodeId): boolean {
    return (this.#versions.get(id) ?? RECEIVES_ADDRESSES) < RECEIVES_ADDRESSES;
  }

  /**
   * Whether every node can read certificate names in a membership. Protocol version 4 added these names, and
   * release 0.1 would crash on them.
   */
  get readCertificates(): boolean {
    return !this.#others.some((id) => this.lacksAddresses(id));
  }

  /**
   * Returns the reason why system tables cannot be created now, or undefined if all nodes support them.
   * @param isInUse whether some database already has a system table. An older version cannot start in
   * that case, so nodes of unknown version are assumed to support system tables.
   */
  systemTablesRejection(isInUse: boolean): string | undefined {
    return this.#rejection("procedures", RUNS_PROCEDURES, isInUse);
  }

  /**
   * Returns the reason why rollback and branch entries cannot be logged now, or undefined if all nodes can
   * read them.
   * @param isInUse whether the log already has such an entry. All nodes confirmed their support before
   * that entry was logged, so nodes of unknown version are assumed to support it.
   */
  featureGateRejection(isInUse: boolean): string | undefined {
    return this.#rejection("rollbacks and branches", READS_GATED_ENTRIES, isInUse);
  }

  /**
   * Returns the reason why a feature of peer protocol version 7 cannot be used now, or undefined if all nodes
   * support it.
   * @param features a plural noun phrase for the message, such as "cron timers"
   * @param isInUse whether the cluster already uses the feature. All nodes confirmed their support before its
   * first use, so nodes of unknown version are assumed to support it.
   */
  version7Rejection(features: string, isInUse = false): string | undefined {
    return this.#rejection(features, VERSION_7, isInUse);
  }

  /** Returns the reason why databases cannot be created on first use now. A node that is down is no reason. */
  firstUseRejection(): string | undefined {
    return this.#rejection("automatically created databases", RECORDS_DROPS, true);
  }

  /** Returns the reason why a transaction's parts must be consecutive, or undefined if they need not be. */
  partsRejection(): string | undefined {
    return this.#rejection("larger transactions", INTERLEAVES_PARTS, false);
  }

  /** Whether a key may be stored without its response. An older node that is down now would only reject the retry. */
  get mayOmitResponse(): boolean {
    return this.haveSqlAdditions(true, OMITS_RESPONSES);
  }

  /**
   * Whether the node is too old to read rollback and branch entries.
   * @param version the protocol version from the node's call. Pass it for a node that has not joined Raft
   * yet.
   */
  lacksGatedEntries(id: NodeId, version = this.#versions.get(id)): boolean {
    return (version ?? READS_GATED_ENTRIES) < READS_GATED_ENTRIES;
  }

  /** Like `lacksGatedEntries`, but for fleet entries. */
  lacksFleets(id: NodeId, version = this.#versions.get(id)): boolean {
    return (version ?? KNOWS_FLEETS) < KNOWS_FLEETS;
  }

  /**
   * Whether every node that could run a statement has the SQL functions and collations of peer protocol
   * version `since`.
   * @param hasLeader whether this node knows the leader. If so, nodes that have never connected are ignored.
   * Such a node is not the leader, and it must connect and report its version before it can receive a
   * statement.
   */
  haveSqlAdditions(hasLeader: boolean, since = HAS_SQL_ADDITIONS): boolean {
    return this.#others.every((id) => {
      const version = this.#versions.get(id);
      return version === undefined ? hasLeader : version >= since;
    });
  }

  #rejection(feature: string, since: number, isInUse: boolean): string | undefined {
    for (const id of this.#others) {
      const version = this.#versions.get(id) ?? (isInUse ? since : undefined);
      if (version === undefined) {
        return `node ${id} may run an older version of walraft, which has no ${feature}: it has not connected since ` +
          "this node started. Start it, or remove it from the cluster";
      }
      if (version < since) {
        return `node ${id} runs an older version of walraft, which has no ${feature} (it uses peer protocol version ` +
          `${version}, but they require version ${since}). Upgrade it, then try again`;
      }
    }
    return undefined;
  }

  #conclude(): void {
    const versions = this.#others.map((id) => this.#versions.get(id));
    const hasOlder = versions.some((version) => version !== undefined && version < FINDS_HIDDEN_KEYS);
    if (hasOlder || this.#mayGoBack) {
      this.keyTable = "plain";
    } else this.keyTable = versions.includes(undefined) ? undefined : "hidden";
  }
}
