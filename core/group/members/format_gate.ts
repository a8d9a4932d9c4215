import { NodeError } from "../../base/errors.ts";
import type { NodeId } from "../../base/ids.ts";
import type { Caller, EventSink } from "../../base/ports.ts";
import { DIRECTORY_VERSIONS, NEWEST_FORMAT_PEER_VERSION } from "../../base/versions.ts";
import type { PeerVersions } from "../../log/node_identity.ts";
import type { GroupCalls } from "../group_calls.ts";

/** The gate's state in `node.json`. */
export interface FormatRecord {
  /** The durable version of the data directory. */
  readonly formatVersion: number;
  readonly peerVersions: PeerVersions;
  /** Resolves when the data directory durably has at least this version. */
  raiseFormat(version: number): Promise<void>;
  setPeerVersions(versions: PeerVersions): void;
}

export interface FormatGateOptions {
  readonly formatRecord: FormatRecord;
}

interface FormatGateDeps extends FormatGateOptions {
  readonly events: EventSink;
  readonly calls: GroupCalls;
  /** Called when the node may receive log entries again. */
  readonly onRaised: (id: NodeId) => void;
}

/** What a node has confirmed since it last connected. It may return with another program or another disk. */
interface Connection {
  state: "unconfirmed" | "asked" | "raised" | "too_old";
}

/**
 * Keeps the newest formats from the nodes that run an older release, and from the data directories that one can open.
 *
 * A node whose directory has been raised to the new version sends log entries and snapshots only to nodes that have
 * raised theirs, and asks each one to do so. Every node that stores an entry from such a leader has therefore been
 * raised, and after one of those entries has committed, so has every later leader.
 */
export class FormatGate {
  readonly #deps: FormatGateDeps;
  #others: readonly NodeId[] = [];
  readonly #connections = new Map<NodeId, Connection>();

  constructor(deps: FormatGateDeps) {
    this.#deps = deps;
  }

  get #isRaised(): boolean {
    return this.#deps.formatRecord.formatVersion >= DIRECTORY_VERSIONS.max;
  }

  setOthers(ids: readonly NodeId[]): void {
    this.#others = ids;
    for (const id of this.#connections.keys()) if (!ids.includes(id)) this.#connections.delete(id);
  }

  /** Records a node's peer protocol version, so that the node need not be running when the gate opens. */
  onConnected(id: NodeId, version: number): void {
    const { formatRecord } = this.#deps;
    const kept = Object.entries(formatRecord.peerVersions).filter(([id]) =>
      this.#others.includes(Number(id))
    );
    formatRecord.setPeerVersions({ ...Object.fromEntries(kept), [id]: version });
    this.#connections.set(id, { state: "unconfirmed" });
    this.tick();
  }

  /**
   * Raises the leader's data directory. New formats may be written once an entry that it proposes afterward has committed.
   * @param label a noun phrase for the error, such as "Converting compatibility settings"
   * @throws NodeError naming a node that may still run such a release
   */
  async open(label: string): Promise<void> {
    if (this.#isRaised) return;
    for (const id of this.#others) {
      const version = this.#deps.formatRecord.peerVersions[id];
      if (readsNewestFormat(version)) continue;
      throw notUpgraded(
        label,
        version === undefined
          ? `node ${id} has not connected since this node was upgraded. Start it, or remove it from the cluster`
          : `node ${id} last ran an older version of walraft. Upgrade it, then try again`,
      );
    }
    await this.raise(DIRECTORY_VERSIONS.max);
  }

  /** Raises this node's data directory, at the request of a node that may send it new formats. */
  async raise(version: number): Promise<void> {
    await this.#deps.formatRecord.raiseFormat(version);
    this.tick();
  }

  /** Whether the node must not receive log entries or snapshots now. */
  holdsBack(id: NodeId): boolean {
    return this.#isRaised && this.#connections.get(id)?.state !== "raised";
  }

  /** Whether the node receives no data until it is upgraded. */
  isTooOld(id: NodeId): boolean {
    return this.#connections.get(id)?.state === "too_old";
  }

  /** Returns the error for a call whose response could have a format that the caller cannot read. */
  rejectionOf({ id, version }: Caller): NodeError | undefined {
    if (readsNewestFormat(version) || !this.#isRaised) return undefined;
    const reason =
      "this cluster stores data that its older version of walraft cannot read. Upgrade that node";
    // A member's clients can use another node.
    return id === 0
      ? new NodeError("membership_change_refused", `Cannot send data to the node: ${reason}`)
      : new NodeError("no_leader", `Cannot serve node ${id}: ${reason}`);
  }

  /** Asks the connected nodes to raise their directories, until each has done so. */
  tick(): void {
    if (!this.#isRaised) return;
    for (const [id, connection] of this.#connections) {
      if (connection.state === "unconfirmed") this.#ask(id, connection);
    }
  }

  #ask(id: NodeId, connection: Connection): void {
    const { formatRecord, events, calls, onRaised } = this.#deps;
    if (!readsNewestFormat(formatRecord.peerVersions[id])) {
      connection.state = "too_old";
      const advice = "this cluster stores data that its version of walraft cannot read; upgrade it";
      return events.event("member_too_old", { member: id, advice });
    }
    connection.state = "asked";
    calls.to(id, "raise_format", { version: DIRECTORY_VERSIONS.max }).then(() => {
      connection.state = "raised";
      onRaised(id);
    }, () => {
      connection.state = "unconfirmed";
    });
  }
}

function readsNewestFormat(peerVersion: number | undefined): boolean {
  return peerVersion !== undefined && peerVersion >= NEWEST_FORMAT_PEER_VERSION;
}

/** Returns the error for work that needs this release on every node. */
function notUpgraded(label: string, reason: string): NodeError {
  return new NodeError(
    "statement_refused",
    `${label} requires this version of walraft on every node, but ${reason}`,
  );
}
