import { NodeError } from "../../../core/base/errors.ts";
import type { FileAccess, MountedState, MountLease, Mounts } from "../../../core/service/mounts.ts";
import { isClusterUrl } from "../../common/fleet_names.ts";
import { RemoteCluster } from "./remote_cluster.ts";
import type { Credentials } from "./remote_node.ts";

interface MountConnectionOptions extends Credentials {
  /** The `http` or `https` URLs of one or more nodes. */
  readonly urls: readonly string[];
}

/**
 * Returns a cluster's mount service. Each call is one attempt, and the call after a failure tries another node. If a
 * fleet's other cluster has the databases, `acquireMount` fails with `database_moved`, and its retry goes there.
 */
export function connectMounts(options: MountConnectionOptions): Mounts & { close(): void } {
  if (typeof options.token === "string" && !/^[!-~]+$/.test(options.token)) {
    throw new NodeError(
      "unauthorized",
      "Cannot use the token: it must consist of printable ASCII characters without spaces",
    );
  }
  let cluster = new RemoteCluster(options.urls, options);
  return {
    async acquireMount(request, timeoutMs) {
      try {
        return (await cluster.call("acquire-directory", request, timeoutMs)).fields as unknown as MountLease;
      } catch (error) {
        if (!(error instanceof NodeError) || error.code !== "database_moved") throw error;
        const urls = redirectOf(error, options.urls);
        cluster.close();
        cluster = new RemoteCluster(urls, options);
        throw error;
      }
    },
    renewMount: async (owner, timeoutMs, report) =>
      void await cluster.call("renew", { owner, ...report }, timeoutMs),
    recordMount: async (owner, record, timeoutMs) =>
      void await cluster.call("record", { owner, record }, timeoutMs),
    accessMount: async (owner, database, access, timeoutMs) =>
      (await cluster.call("access", { owner, database, access }, timeoutMs)).fields.access as
        | FileAccess
        | null,
    releaseMount: async (owner, timeoutMs) => void await cluster.call("release", { owner }, timeoutMs),
    fenceMount: async (owner, database, timeoutMs) =>
      (await cluster.call("fence", { owner, database }, timeoutMs)).fields as unknown as MountedState,
    readMount: async (request, timeoutMs) => (await cluster.call("read", request, timeoutMs)).pages,
    commitMount: async ({ pages, ...part }, timeoutMs) =>
      (await cluster.call("commit", part, timeoutMs, pages)).fields.version as number,
    close: () => cluster.close(),
  };
}

/** Returns the URLs of the cluster that has the databases. A redirect never turns off encryption. */
function redirectOf({ message, details }: NodeError, given: readonly string[]): string[] {
  const isSecure = (url: string): boolean => new URL(url).protocol === "https:";
  const urls = (details.location ?? "").split(",")
    .filter((url) => isClusterUrl(url) && (isSecure(url) || !given.every(isSecure)));
  if (urls.length === 0) {
    throw new NodeError("fleet_refused", `${message}; pass that cluster's URL with --url`);
  }
  return urls;
}
