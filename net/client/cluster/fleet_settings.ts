import type { Client } from "../client.ts";
import type { CallOptions } from "../mod.ts";
import { Visit } from "./fleet_visit.ts";

/** A database that moves between the responses of two clusters can be in neither. The second pass finds it. */
const PASSES = 2;

/**
 * Lists the settings of all databases in a fleet, and the default of the client's own cluster.
 * @param list reads the settings of one cluster
 * @param action completes "Cannot …"
 */
export async function listFleetSettings<Row extends { readonly database: string }>(
  client: Client,
  list: (pinned: Client) => Promise<Row[]>,
  action: string,
  options: CallOptions,
): Promise<Row[]> {
  const byDatabase = new Map<string, Map<string, Row>>();
  let own: string | undefined;
  for (let pass = 0; pass < PASSES; pass++) {
    const visit = new Visit(client, options);
    const lists = await visit.all(list);
    if (visit.missed.size > 0) throw visit.failure(action, "try again when every cluster is available");
    own = lists[0]?.name;
    for (const { name, result } of lists) {
      for (const row of result.filter(({ database }) => database !== "*" || name === own)) {
        byDatabase.set(row.database, (byDatabase.get(row.database) ?? new Map()).set(name, row));
      }
    }
  }
  const rows: Row[] = [];
  for (const [database, byCluster] of byDatabase) {
    // An aborted move leaves settings in its target, but only those of the database's cluster apply.
    const owner = byCluster.size > 1 ? (await client.locate(database, options)).cluster?.name : undefined;
    rows.push(byCluster.get(owner ?? own!) ?? [...byCluster.values()][0]!);
  }
  return rows.sort((a, b) => a.database < b.database ? -1 : 1);
}
