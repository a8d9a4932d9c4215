import { runStatus } from "../../net/cli/admin/run_status.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { createApp } from "../../net/server/http/app.ts";
import { capturedContext } from "./captured_context.ts";
import type { NodeCluster } from "./node_cluster.ts";
import { openAccess } from "./open_access.ts";

type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/**
 * Returns a `fetch` that routes requests to the nodes by address.
 * @param down the IDs of the stopped nodes
 */
export function fetchOf(cluster: NodeCluster, down: readonly number[]): Fetch {
  const { clock } = cluster.network;
  const apps = new Map(
    cluster.members.filter((member) => !down.includes(member.id)).map((member) => [
      `127.0.0.1:${8_000 + member.id}`,
      fetchFrom(createApp({ clock, version: "1.2.3", access: openAccess(member.node, clock) })),
    ]),
  );
  return async (url, init) => {
    const app = apps.get(new URL(url).host);
    if (app === undefined) throw new TypeError("Connection refused");
    return await app(url, init);
  };
}

/** Runs `walraft status` against node `id` and returns the output. */
export async function statusOf(
  cluster: NodeCluster,
  id: number,
  down: readonly number[] = [],
): Promise<string> {
  const context = capturedContext();
  const options = { urls: [`http://127.0.0.1:${8_000 + id}`], token: undefined, timeoutMs: 30_000 };
  await cluster.finish(runStatus(options, context, { fetch: fetchOf(cluster, down) }));
  return context.output.out;
}

/** Returns the lines of `walraft status` that report problems. */
export async function troubleOf(
  cluster: NodeCluster,
  id: number,
  down: readonly number[] = [],
): Promise<string[]> {
  return (await statusOf(cluster, id, down)).split("\n").filter((line) => line.startsWith("trouble: "));
}
