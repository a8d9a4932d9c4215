import type { Client } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";

/** A database's former clusters each name the next one. */
const HOPS_MAX = 8;

/**
 * Returns a client for the cluster whose settings apply to a database. Without a database, that is the command's
 * own cluster, and in a fleet a note says so.
 */
export async function settingsOwner(
  database: string | undefined,
  { client, output, signal }: ClientContext,
): Promise<Client> {
  const fleet = await client.fleet({ signal });
  if (fleet === undefined) return client;
  if (database === undefined || database === "*") {
    output.stderr(
      `Note: these settings are for cluster ${fleet.cluster}; each cluster has its own defaults\n`,
    );
    return client.pinned();
  }
  let owner = client.pinned();
  for (let hops = 0; hops < HOPS_MAX; hops++) {
    const { cluster } = await owner.locate(database, { signal });
    if (cluster === undefined) break;
    owner = client.pinned(cluster);
  }
  return owner;
}
