import { sleep } from "../../../core/base/async/sleep.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Fleet } from "../../../core/service/fleet.ts";
import { LinkFailure, RelayLink } from "./relay_link.ts";
import { LINK_STATES } from "./relay_protocol.ts";
import type { RelayStream } from "./relay_socket.ts";

export interface LinkDeps {
  readonly node: Pick<Fleet, "fleetView">;
  readonly clock: Clock;
  readonly events?: EventSink | undefined;
  /** See `dialCluster`. */
  readonly dial: (url: string, clusterId: string) => Promise<RelayStream>;
}

interface Address {
  readonly clusterId: string;
  link?: RelayLink | undefined;
  dialing?: Promise<void> | undefined;
  /** Why the last attempt to connect failed. */
  problem?: string | undefined;
}

/** While calls flow, the roster is read and missing links are dialed this often. */
const REFRESH_MS = 1_000;
/** Once every node has failed, a call waits only this long for new attempts, so that clients do not pile up. */
const REDIAL_MS_MAX = 250;

/** This node's links to another cluster: one for each URL in this cluster's own copy of the roster. */
export class ClusterLinks {
  readonly #cluster: string;
  readonly #deps: LinkDeps;
  readonly #addresses = new Map<string, Address>();
  /** Includes the links that only finish their transactions, because their node is stopping or left the roster. */
  readonly #open = new Set<RelayLink>();
  #refreshMs: Milliseconds = -Infinity;
  #isClosed = false;

  constructor(cluster: string, deps: LinkDeps) {
    this.#cluster = cluster;
    this.#deps = deps;
  }

  /** Returns the most useful open link, which is the leader's if there is one. */
  best(): RelayLink | undefined {
    let best: RelayLink | undefined;
    for (const { link } of this.#addresses.values()) {
      if (link !== undefined && link.rank < (best?.rank ?? Infinity)) best = link;
    }
    if (best !== undefined && this.#deps.clock.nowMs() >= this.#refreshMs) this.#refresh().catch(() => {});
    return best;
  }

  /** Call this if `best` finds no link. Rejects with a LinkFailure. */
  async connect(): Promise<RelayLink> {
    await this.#refresh();
    const addresses = [...this.#addresses.values()];
    const attempts = Promise.any(addresses.map(async ({ dialing }) => {
      await dialing;
      if (this.best() === undefined) throw new Error("No link is open");
    })).catch(() => {});
    const hasFailed = addresses.every(({ problem }) => problem !== undefined);
    await (hasFailed ? Promise.race([attempts, sleep(this.#deps.clock, REDIAL_MS_MAX)]) : attempts);
    const link = this.best();
    if (link !== undefined) return link;
    const [url, { problem = "it is stopping" } = {}] = this.#addresses.entries().next().value ?? [];
    throw new LinkFailure(
      "unserved",
      url === undefined ? "the roster has no URL for it" : `${url}: ${problem}`,
    );
  }

  /** Returns whether a node is ready. If all nodes failed the last time, it does not wait for new attempts. */
  async isReady(): Promise<boolean> {
    if (this.best() === undefined) {
      const hasFailed = this.#addresses.size > 0 &&
        this.#addresses.values().every(({ problem }) => problem !== undefined);
      if (!hasFailed) await this.connect().catch(() => {});
      else if (this.#deps.clock.nowMs() >= this.#refreshMs) this.#refresh().catch(() => {});
    }
    return (this.best()?.rank ?? Infinity) <= LINK_STATES.indexOf("ready");
  }

  close(): void {
    this.#isClosed = true;
    for (const link of this.#open) link.close();
  }

  async #refresh(): Promise<void> {
    const { clock, node } = this.#deps;
    this.#refreshMs = clock.nowMs() + REFRESH_MS;
    const entry = (await node.fleetView("stale"))?.clusters.find(({ name }) => name === this.#cluster);
    const { urls = [], clusterId = "" } = entry?.state === "left" || this.#isClosed ? {} : entry ?? {};
    for (const link of this.#open) if (link.isClosed) this.#open.delete(link);
    for (const [url, address] of this.#addresses) {
      if (!urls.includes(url) || address.clusterId !== clusterId) this.#addresses.delete(url);
    }
    for (const url of urls) {
      const address = this.#addresses.getOrInsert(url, { clusterId });
      if (address.link?.isClosed === false) continue;
      address.dialing ??= this.#dial(url, address).finally(() => address.dialing = undefined);
    }
  }

  async #dial(url: string, address: Address): Promise<void> {
    const { clock, dial, events } = this.#deps;
    try {
      const link = new RelayLink(await dial(url, address.clusterId), clock);
      this.#open.add(link);
      if (this.#isClosed) link.close();
      await link.opened;
      if (link.isClosed) throw new Error("it closed the connection");
      [address.link, address.problem] = [link, undefined];
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== address.problem && !this.#isClosed) {
        events?.event("relay_failed", { cluster: this.#cluster, url, error: problem });
      }
      address.problem = problem;
    }
  }
}
