import type { PeerAddress } from "../base/ports.ts";
import { type NodeIdentity, writeNodeIdentity } from "../log/node_identity.ts";
import type { NodeRuntimeOptions } from "./node_runtime_options.ts";

/** Keeps `node.json` true: where the other members are, for a start without a usable log, and which versions may open the folder. */
export class RecordedPeers {
  readonly #options: Pick<NodeRuntimeOptions, "disk" | "events" | "addresses">;
  #identity: NodeIdentity;
  #writing: Promise<void> = Promise.resolve();

  constructor(options: Pick<NodeRuntimeOptions, "disk" | "events" | "addresses" | "identity">) {
    this.#options = options;
    this.#identity = options.identity;
  }

  /** Writes the file if anything in it has changed. */
  update(peers: readonly PeerAddress[]): void {
    const { events, addresses: { raftAddress } } = this.#options;
    const isRecorded = raftAddress === this.#identity.raftAddress &&
      JSON.stringify(peers) === JSON.stringify(this.#identity.peers);
    if (isRecorded) return;
    // Only a help for bad days: a node that cannot write it has worse news on its log.
    this.#write({ peers, raftAddress }).catch((error) => {
      events.event("members_not_recorded", { reason: String(error) });
    });
  }

  /** See `NodeIdentity`. Settles when the file says so. */
  async setSystemTables(hasOwnTables: boolean): Promise<void> {
    if (hasOwnTables !== (this.#identity.hasOwnTables ?? false)) await this.#write({ hasOwnTables });
  }

  /** See `NodeIdentity`. Without the mark an older version still does not start: it only has a worse explanation. */
  setGatedEntries(hasNewEntries: boolean): void {
    if (hasNewEntries === (this.#identity.hasNewEntries ?? false)) return;
    this.#write({ hasNewEntries }).catch((error) => {
      this.#options.events.event("format_not_recorded", { reason: String(error) });
    });
  }

  async #write(change: Partial<NodeIdentity>): Promise<void> {
    const identity = this.#identity = { ...this.#identity, ...change };
    const writing = this.#writing.then(() => writeNodeIdentity(this.#options.disk, identity));
    this.#writing = writing.catch(() => {});
    await writing;
  }

  /** Waits until nothing is being written. */
  async close(): Promise<void> {
    await this.#writing;
  }
}
