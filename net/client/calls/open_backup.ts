import type { Call } from "./attempt.ts";
import type { CallRunner } from "./call_runner.ts";
import type { ClusterLink } from "./cluster_link.ts";

interface IndexOptions {
  readonly asOf?: unknown;
  readonly onIndex?: ((index: number) => void) | undefined;
}

/**
 * Begins a backup's download. A backup at the index of the previous one goes to the same node, because a node that is
 * cut off from the leader would wait for that index until the call timed out.
 */
export async function openBackup(
  runner: CallRunner,
  { asOf, onIndex }: IndexOptions,
  call: Call,
): Promise<Response> {
  const { lastBackup } = runner.router.clusterOf(call);
  let served: { readonly url: string; readonly cluster: ClusterLink } | undefined;
  const response = await runner.open({
    ...call,
    preferred: lastBackup !== undefined && lastBackup.index === asOf ? lastBackup.url : undefined,
    onNode: (url, cluster) => served = { url, cluster },
  });
  const index = Number(response.headers.get("walraft-index"));
  if (served !== undefined) served.cluster.lastBackup = { index, url: served.url };
  onIndex?.(index);
  return response;
}
