import { LIMITS } from "../../../core/base/limits.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { ClusterProbes } from "../../../core/service/fleet.ts";
import type { Credential } from "../../common/principal.ts";
import { LinkFailure, type RelayLink } from "./relay_link.ts";
import type { RelayMethods } from "./relay_protocol.ts";
import { LINKS_MAX, type RelayRoutes } from "./relay_routes.ts";

type ClusterMethod = "has" | "index" | "list" | "account" | "swap_account";

/** Sends the calls that concern a whole cluster. All of them are safe to retry. */
export class OtherClusters implements ClusterProbes {
  readonly #routes: Pick<RelayRoutes, "linksTo">;

  constructor(routes: Pick<RelayRoutes, "linksTo">) {
    this.#routes = routes;
  }

  isReady(cluster: string): Promise<boolean> {
    return this.#routes.linksTo(cluster).isReady();
  }

  has(cluster: string, database: string): Promise<boolean> {
    return this.call(cluster, "has", { database });
  }

  /** Rejects with a LinkFailure or the cluster's NodeError. */
  async call<M extends ClusterMethod>(
    cluster: string,
    method: M,
    request: RelayMethods[M]["request"],
    credential?: Credential,
  ): Promise<RelayMethods[M]["response"]> {
    const links = this.#routes.linksTo(cluster);
    for (let attempt = 1;; attempt++) {
      let link: RelayLink | undefined;
      try {
        link = links.best() ?? await links.connect();
        return await link.call({ method, request, timeoutMs: LIMITS.relaySilenceMsMax, credential });
      } catch (error) {
        const mayRetry = link !== undefined && error instanceof LinkFailure && !isRejection(error);
        if (!mayRetry || attempt === LINKS_MAX) throw error;
      }
    }
  }
}

/** Whether a cluster did not accept the client's credential. */
export function isRejection(error: unknown): boolean {
  return error instanceof LinkFailure && error.outcome === "rejected";
}

/** @param missed the error of each cluster */
export function missedText(missed: ReadonlyMap<string, unknown>): string {
  return [...missed].map(([name, error]) => `cluster ${name} (${messageOf(error)})`).sort().join(" and ");
}
