import { WalraftError } from "../walraft_error.ts";
import type { ResponseHead } from "./transport/transport.ts";

const HEADER = "walraft-cluster";

/**
 * Pins a client to the first cluster that responds. This prevents the client from mixing data if its URLs
 * belong to two clusters.
 */
export class KnownCluster {
  #id: string | undefined;
  #hasResponded = false;

  constructor(id?: string) {
    this.#id = id;
  }

  get id(): string | undefined {
    return this.#id;
  }

  get hasResponded(): boolean {
    return this.#hasResponded;
  }

  /**
   * The header that carries the cluster ID in every request. A node rejects a request that names another
   * cluster. Until the client knows the ID, it sends `?` to ask for it.
   */
  get header(): { readonly [HEADER]: string } {
    return { [HEADER]: this.#id ?? "?" };
  }

  /**
   * Throws a WalraftError if a response is from another cluster. Nodes cannot always detect this themselves,
   * because the client's first requests carry no cluster ID.
   */
  check(url: string, response: ResponseHead): void {
    const id = response.headers.get(HEADER) ?? this.#id;
    this.#id ??= id;
    this.#hasResponded ||= id !== undefined;
    if (id === this.#id) return;
    throw wrongCluster(url, `cluster ${id}, but earlier responses came from cluster ${this.#id}`);
  }
}

/** @param what a description of the cluster that the node belongs to */
export function wrongCluster(url: string, what: string): WalraftError {
  return new WalraftError({
    code: "wrong_cluster",
    message: `Cannot use ${url}: it belongs to ${what}; use URLs from a single cluster`,
    retry: "never",
    mayHaveCommitted: false,
  });
}
