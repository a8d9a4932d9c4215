import type { NodeId } from "../../base/ids.ts";
import { hasFeature, lacksFeature, PEER_FEATURES, type PeerFeature } from "../../base/peer_features.ts";
import type { KeyTableName } from "../../sql/writer/key_table.ts";

interface UnknownVersions {
  /**
   * Whether nodes that have not connected since startup are assumed to support the feature. This is safe if the
   * cluster already uses it, because all nodes confirmed their support before its first use.
   */
  readonly ignoresUnknown: boolean;
}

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
   * Whether the node is known to be too old for the feature. False if it has never connected.
   * @param version the protocol version from the node's call. Pass it for a node that has not joined Raft yet.
   */
  lacks(id: NodeId, feature: PeerFeature, version = this.#versions.get(id)): boolean {
    return lacksFeature(version, feature);
  }

  /** Whether the node is known to support the feature. */
  has(id: NodeId, feature: PeerFeature): boolean {
    return hasFeature(this.#versions.get(id) ?? 0, feature);
  }

  /** Whether every other node supports the feature. */
  supports(feature: PeerFeature, { ignoresUnknown }: UnknownVersions): boolean {
    return this.#others.every((id) => {
      const version = this.#versions.get(id);
      return version === undefined ? ignoresUnknown : hasFeature(version, feature);
    });
  }

  /**
   * Returns the reason why the feature cannot be used now, or undefined if all nodes support it.
   * @param label a plural noun phrase for the message, such as "cron timers"
   */
  rejection(feature: PeerFeature, label: string, { ignoresUnknown }: UnknownVersions): string | undefined {
    const { since } = PEER_FEATURES[feature];
    for (const id of this.#others) {
      const version = this.#versions.get(id) ?? (ignoresUnknown ? since : undefined);
      if (version === undefined) {
        return `node ${id} may run an older version of walraft, which has no ${label}: it has not connected since ` +
          "this node started. Start it, or remove it from the cluster";
      }
      if (version < since) {
        return `node ${id} runs an older version of walraft, which has no ${label} (it uses peer protocol version ` +
          `${version}, but they require version ${since}). Upgrade it, then try again`;
      }
    }
    return undefined;
  }

  #conclude(): void {
    const versions = this.#others.map((id) => this.#versions.get(id));
    const hasOlder = versions.some((version) => lacksFeature(version, "hidden_key_table"));
    if (hasOlder || this.#mayGoBack) {
      this.keyTable = "plain";
    } else this.keyTable = versions.includes(undefined) ? undefined : "hidden";
  }
}
