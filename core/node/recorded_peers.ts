import type { PeerAddress } from "../base/ports.ts";
import { type NodeIdentity, writeNodeIdentity } from "../log/node_identity.ts";
import type { NodeRuntimeOptions } from "./node_runtime_options.ts";

/**
 * Keeps `node.json` up to date. The file records which versions may open the data directory. It also records
 * the other nodes' addresses, which this node needs if it starts without a usable Raft log.
 */
export class RecordedPeers {
  readonly #options: Pick<NodeRuntimeOptions, "disk" | "events" | "addresses">;
  #identity: NodeIdentity;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: Pick<NodeRuntimeOptions, "disk" | "events" | "addresses" | "identity">) {
    this.#options = options;
    this.#identity = options.identity;
  }

  /** Records the addresses if they have changed. */
  update(peers: readonly PeerAddress[]): void {
    const { events, addresses: { raftAddress } } = this.#options;
    const isRecorded = raftAddress === this.#identity.raftAddress &&
      JSON.stringify(peers) === JSON.stringify(this.#identity.peers);
    if (isRecorded) return;
    // If this write fails, log the error and continue, because the addresses are needed only for recovery. A
    // failing disk will also make the next write to the Raft log fail.
    this.#write({ peers, raftAddress }).catch((error) => {
      events.event("members_not_recorded", { reason: String(error) });
    });
  }

  /** See `NodeIdentity`. Resolves once the flag has been written. */
  async setSystemTables(hasOwnTables: boolean): Promise<void> {
    if (hasOwnTables !== (this.#identity.hasOwnTables ?? false)) await this.#write({ hasOwnTables });
  }

  /**
   * Records `NodeIdentity.hasNewEntries`. A failed write is harmless. Without the flag, an older version
   * still fails to start, although its error is less helpful.
   */
  setGatedEntries(hasNewEntries: boolean): void {
    if (hasNewEntries === (this.#identity.hasNewEntries ?? false)) return;
    this.#write({ hasNewEntries }).catch((error) => {
      this.#options.events.event("format_not_recorded", { reason: String(error) });
    });
  }

  /** Records `NodeIdentity.isInFleet`. A failed write is harmless, as for `setGatedEntries`. */
  setInFleet(): void {
    if (this.#identity.isInFleet === true) return;
    this.#write({ isInFleet: true }).catch((error) => {
      this.#options.events.event("format_not_recorded", { reason: String(error) });
    });
  }

  async #write(change: Partial<NodeIdentity>): Promise<void> {
    const identity = this.#identity = { ...this.#identity, ...change };
    const writing = this.#writing.then(() => writeNodeIdentity(this.#options.disk, identity));
    this.#writing = writing.catch(() => {});
    await writing;
  }

  /** Waits for pending writes. */
  async close(): Promise<void> {
    await this.#writing;
  }
}
