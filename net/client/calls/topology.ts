/** Tracks the known nodes and the leader, and decides which node to try next. The caller supplies the time. */
import { invalidArgument } from "../walraft_error.ts";

/** The maximum number of nodes to track. Further addresses are ignored. A typical cluster has 3 to 9 nodes. */
const NODES_MAX = 64;
const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 5_000;
const SCHEME = /^[a-z][a-z0-9+.-]*:\/\//i;

interface Node {
  readonly url: string;
  /** Whether the URL was passed to `connect`. Seed nodes are never forgotten. */
  readonly seed: boolean;
  failures: number;
  /** Until this time, the node is tried only as a last resort. */
  retryAtMs: number;
}

/**
 * Returns the entries of a URL list, for the client and the CLI. An entry without a scheme inherits the scheme of the
 * first entry, as in `https://a:1,b:1`.
 */
export function listUrls(urls: string | readonly string[]): string[] {
  const parts = typeof urls === "string" ? urls.split(",") : urls;
  const entries = parts.map((part) => part.trim()).filter((part) => part !== "");
  const scheme = SCHEME.exec(entries[0] ?? "")?.[0] ?? "";
  return entries.map((entry) => SCHEME.test(entry) ? entry : scheme + entry);
}

/**
 * Normalizes `HOST:PORT` or a URL to an absolute URL without a trailing slash. An address without a scheme
 * inherits the scheme of `schemeOf`.
 */
export function toNodeUrl(address: string, schemeOf = "http://"): string {
  const scheme = schemeOf.startsWith("https:") ? "https://" : "http://";
  let url: URL;
  try {
    url = new URL(SCHEME.test(address) ? address : scheme + address);
  } catch (cause) {
    throw invalidArgument(
      `Cannot use ${JSON.stringify(address)} as the address of a node: it is not a URL`,
      cause,
    );
  }
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    throw invalidArgument(
      `Cannot use ${JSON.stringify(address)} as the address of a node: the scheme must be http or https`,
    );
  }
  if (url.username !== "" || url.password !== "" || url.search !== "" || url.hash !== "") {
    throw invalidArgument(
      `Cannot use ${url.origin} as the address of a node: credentials, query and fragment are not allowed; pass the token as an option`,
    );
  }
  return url.origin + url.pathname.replace(/\/+$/, "");
}

/**
 * Converts an address reported by a node to a URL. Returns undefined if the address is invalid. It also
 * returns undefined for a switch from HTTPS to HTTP, which would expose the token.
 */
export function toHintedUrl(address: string, from: string): string | undefined {
  try {
    const url = toNodeUrl(address, from);
    return from.startsWith("https:") && !url.startsWith("https:") ? undefined : url;
  } catch {
    return undefined;
  }
}

/**
 * Returns the URLs of another cluster in the fleet that may receive the token.
 * @param configured the URLs passed to `connect`
 * @throws WalraftError invalid_argument if there are none
 */
export function trustedUrls(
  { name, urls }: { readonly name: string; readonly urls: readonly string[] },
  configured: readonly string[],
): string[] {
  const from = configured.find((url) => url.startsWith("https:")) ?? "http://";
  const trusted = urls.flatMap((url) => toHintedUrl(url, from) ?? []);
  if (trusted.length > 0) return trusted;
  throw invalidArgument(
    `Cannot use cluster ${name} at ${urls.join(",")}: the client connected with https, and never sends its ` +
      "token over http; set https URLs for that cluster with walraft fleet advertise",
  );
}

export class Topology {
  #nodes: Node[];
  #leader: string | undefined;
  #rotation = 0;

  /** @param urls one or more URLs, normalized by `toNodeUrl` */
  constructor(urls: readonly string[]) {
    this.#nodes = [...new Set(urls)].slice(0, NODES_MAX).map((url) => newNode(url, true));
  }

  /** The URL of the last known leader. */
  get leader(): string | undefined {
    return this.#leader;
  }

  /** The URLs passed to the constructor. */
  get seeds(): string[] {
    return this.#nodes.filter((node) => node.seed).map((node) => node.url);
  }

  get urls(): string[] {
    return this.#nodes.map((node) => node.url);
  }

  /**
   * Returns all nodes in order of preference. If `purpose` is `leader`, the leader comes first. If it is
   * `any`, each call starts with a different node, which spreads out reads. Nodes that failed recently come
   * last, ordered by when their backoff ends.
   */
  order(purpose: "leader" | "any", nowMs: number): string[] {
    const start = purpose === "any" ? this.#rotation++ % this.#nodes.length : 0;
    const rotated = [...this.#nodes.slice(start), ...this.#nodes.slice(0, start)];
    const rank = (node: Node): number => {
      if (node.retryAtMs > nowMs) return node.retryAtMs - nowMs;
      return purpose === "leader" && node.url === this.#leader ? -2 : -1;
    };
    return rotated.map((node) => ({ node, rank: rank(node) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node.url);
  }

  /** Returns the first node of `order`, without sorting if that is the leader. */
  first(purpose: "leader" | "any", nowMs: number): string {
    const leader = purpose === "leader" ? this.#leader : undefined;
    return leader !== undefined && !this.isPaused(leader, nowMs) ? leader : this.order(purpose, nowMs)[0]!;
  }

  /** Whether the node is in backoff after a recent failure. */
  isPaused(url: string, nowMs: number): boolean {
    return this.#nodes.some((node) => node.url === url && node.retryAtMs > nowMs);
  }

  /** Clears a node's backoff after it responds. An error response counts too. */
  onResponse(url: string): void {
    for (const node of this.#nodes) {
      if (node.url !== url) continue;
      node.failures = 0;
      node.retryAtMs = 0;
    }
  }

  /**
   * Backs off from a node that did not respond or is unavailable. The backoff grows with each consecutive
   * failure.
   */
  onFailure(url: string, nowMs: number): void {
    if (this.#leader === url) this.#leader = undefined;
    for (const node of this.#nodes) {
      if (node.url !== url) continue;
      node.retryAtMs = nowMs + Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(node.failures, 10));
      node.failures++;
    }
  }

  /** Makes a node the last choice among those that are not in backoff. */
  moveToEnd(url: string): void {
    this.#nodes.sort((a, b) => Number(a.url === url) - Number(b.url === url));
  }

  /**
   * Records a report from the node at `from` that the leader is at `address`. If the address is missing or
   * unusable, this method records only that the reporting node is not the leader. Returns whether the report
   * identifies a new leader.
   */
  onLeaderHint(from: string, address: string | undefined): boolean {
    const url = address === undefined ? undefined : toHintedUrl(address, from);
    if (url === undefined || url === from) {
      if (this.#leader === from) this.#leader = undefined;
      return false;
    }
    const isChanged = this.#leader !== url;
    if (!this.#nodes.some((node) => node.url === url)) {
      if (this.#nodes.length >= NODES_MAX) return false;
      this.#nodes.push(newNode(url, false));
    }
    this.#leader = url;
    return isChanged;
  }

  /**
   * Replaces the discovered nodes with the nodes in a `/v1/cluster` response. `from` is the URL of the
   * responding node. The URLs passed to `connect` are always kept.
   */
  onMembers(from: string, addresses: readonly string[], leaderAddress: string | undefined): void {
    const known = new Map(this.#nodes.map((node) => [node.url, node]));
    const next = this.#nodes.filter((node) => node.seed);
    for (const address of addresses) {
      const url = toHintedUrl(address, from);
      if (url === undefined || next.length >= NODES_MAX || next.some((node) => node.url === url)) continue;
      next.push(known.get(url) ?? newNode(url, false));
    }
    this.#nodes = next;
    const leader = leaderAddress === undefined ? undefined : toHintedUrl(leaderAddress, from);
    this.#leader = this.#nodes.some((node) => node.url === leader) ? leader : undefined;
  }
}

function newNode(url: string, seed: boolean): Node {
  return { url, seed, failures: 0, retryAtMs: 0 };
}
