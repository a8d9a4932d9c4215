import { WalraftError } from "../walraft_error.ts";

const HEADER = "walraft-cluster";

/**
 * Pins a client to the first cluster that responds, so that a client given URLs from two clusters cannot mix
 * their data.
 */
export class KnownCluster {
  #id: string | undefined;

  get isKnown(): boolean {
    return this.#id !== undefined;
  }

  /**
   * The header sent with every request. A node rejects the request if the header names another cluster. The
   * value `?` asks for the cluster ID.
   */
  get header(): { readonly [HEADER]: string } {
    return { [HEADER]: this.#id ?? "?" };
  }

  /**
   * Throws a WalraftError if a response is from another cluster. The client must check this too, because
   * requests sent before the cluster ID was known could not include it.
   */
  check(url: string, response: Response): void {
    const id = response.headers.get(HEADER) ?? this.#id;
    this.#id ??= id;
    if (id === this.#id) return;
    void response.body?.cancel();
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
