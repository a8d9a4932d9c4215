import { type ErrorCode, NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { isLoopback } from "../../common/host_port.ts";
import { encodeMessage, type MountMessage, type MountMethod } from "../../common/mount_messages.ts";
import { type Credentials, RemoteNode } from "./remote_node.ts";

/** The interval between searches for the leader. It doubles while the leader is unreachable, as behind a proxy. */
const SEARCH_MS_MIN = 500;
const SEARCH_MS_MAX = 30_000;
const PROBE_MS = 2_000;
/** The share of a call's timeout that the node may use, so that its error arrives in time. */
const NODE_SHARE = 0.9;
/** Every node would return these errors. */
const CLUSTER_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "database_mounted",
  "transaction_conflict",
  "rate_limited",
]);

/** Chooses the node for each call, among the nodes of the first cluster that responds. */
export class RemoteCluster {
  readonly #credentials: Credentials;
  /** The nodes by URL, including advertised ones that may be unreachable from here. */
  readonly #known = new Map<string, RemoteNode>();
  /** The given nodes, and the advertised nodes that have responded. The first one gets the next call. */
  #usable: RemoteNode[];
  #clusterId: string | undefined;
  #searchedMs: Milliseconds = -Infinity;
  #searchPauseMs: Milliseconds = SEARCH_MS_MIN;
  /** For each method, the nodes whose last call was rejected before it reached the cluster, as by a proxy. */
  readonly #rejections = new Map<MountMethod, Set<RemoteNode>>();
  /** The nodes whose last call got no response from the cluster. */
  readonly #unresponsive = new Set<RemoteNode>();
  #isClosed = false;

  constructor(urls: readonly string[], credentials: Credentials) {
    this.#credentials = credentials;
    this.#usable = urls.map((url) => this.#nodeAt(new URL(url)));
  }

  /** Makes one attempt. */
  async call(
    method: MountMethod,
    fields: object,
    timeoutMs: Milliseconds,
    pages?: Uint8Array,
  ): Promise<MountMessage> {
    if (this.#isClosed) throw new NodeError("cancelled", "The mount's connection to the cluster is closed");
    const node = this.#usable[0]!;
    const body = encodeMessage(
      { ...fields, timeoutMs: Math.max(1, Math.floor(timeoutMs * NODE_SHARE)) },
      pages,
    );
    const { result, clusterId, leads } = await node.call(method, body, this.#clusterId, timeoutMs);
    // A mount works without this method, so it must not wait for a node that has it, or avoid one that does not.
    if (method === "access" && result instanceof NodeError && result.code === "not_found") throw result;
    this.#clusterId ??= clusterId;
    const isMember = clusterId !== undefined && clusterId === this.#clusterId;
    if (isMember) {
      this.#rejections.get(method)?.delete(node);
      this.#onResponse(node, leads === true);
      this.#searchIfDue(node, leads === true);
    } else this.#unresponsive.add(node);
    if (!(result instanceof NodeError)) return result;
    if (isMember && (result.retry === "never" || CLUSTER_ERRORS.has(result.code))) throw result;
    this.#usable = [...this.#usable.filter((each) => each !== node), node];
    this.#searchPauseMs = SEARCH_MS_MIN;
    if (this.#clusterId === undefined || result.retry !== "never") throw result;
    // One misconfigured or replaced node must not end a mount that the other nodes can serve.
    const rejecting = this.#rejections.get(method) ?? new Set();
    this.#rejections.set(method, rejecting.add(node));
    throw this.#usable.every((each) => rejecting.has(each))
      ? result
      : new NodeError("timeout", result.message);
  }

  close(): void {
    this.#isClosed = true;
    for (const node of this.#known.values()) node.disconnect();
  }

  #nodeAt(url: URL): RemoteNode {
    const node = this.#known.get(url.href) ?? new RemoteNode(url, this.#credentials);
    this.#known.set(url.href, node);
    return node;
  }

  /** Once another node leads, the calls that wait for an unresponsive one fail without using up their timeouts. */
  #onResponse(node: RemoteNode, leads: boolean): void {
    this.#unresponsive.delete(node);
    if (!leads || this.#unresponsive.size === 0) return;
    for (const other of this.#unresponsive) other.disconnect();
    this.#unresponsive.clear();
  }

  #searchIfDue(node: RemoteNode, leads: boolean): void {
    const nowMs = performance.now();
    if (leads) this.#searchPauseMs = SEARCH_MS_MIN;
    if (nowMs < this.#searchedMs + (leads ? SEARCH_MS_MAX : this.#searchPauseMs)) return;
    this.#searchedMs = nowMs;
    this.#searchPauseMs = Math.min(2 * this.#searchPauseMs, SEARCH_MS_MAX);
    void this.#search(node);
  }

  /** Finds the reachable nodes and the leader in the background, so that no call waits for an unreachable address. */
  async #search(from: RemoteNode): Promise<void> {
    const advertised = (await this.#probe(from))
      .flatMap((address) => URL.parse(`${from.url.protocol}//${address}`) ?? [])
      // Another machine's loopback address would lead to an unrelated program.
      .filter(({ hostname }) => !isLoopback(hostname) || isLoopback(from.url.hostname))
      .map((url) => this.#nodeAt(url));
    for (const node of new Set([...this.#usable, ...advertised])) if (node !== from) void this.#probe(node);
  }

  /** @returns the addresses of the cluster's nodes */
  async #probe(node: RemoteNode): Promise<readonly string[]> {
    if (this.#isClosed) return [];
    const body = encodeMessage({ timeoutMs: PROBE_MS });
    const { result, leads } = await node.call("nodes", body, this.#clusterId, PROBE_MS);
    if (result instanceof NodeError) return [];
    this.#onResponse(node, leads === true);
    this.#usable = [...new Set(leads ? [node, ...this.#usable] : [...this.#usable, node])];
    return result.fields.addresses as string[];
  }
}
