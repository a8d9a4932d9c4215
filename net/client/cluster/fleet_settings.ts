import type { Client } from "../client.ts";
import type { CallOptions } from "../mod.ts";
import { Visit } from "./fleet_visit.ts";

/**
 * Lists the settings of all databases in a fleet, and the default of the client's own cluster. Only the settings in a
 * database's own cluster apply, although an aborted move leaves a copy in its target.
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
  const readAll = async (): Promise<void> => {
    const visit = new Visit(client, options);
    for (const { name, result } of await visit.all(list)) {
      for (const row of result) {
        byDatabase.set(row.database, (byDatabase.get(row.database) ?? new Map()).set(name, row));
      }
    }
    if (visit.missed.size > 0) throw visit.failure(action, "try again when every cluster is available");
  };
  // If a database moves meanwhile, the cluster in the listing has it during one of the two reads.
  await readAll();
  const owners = new Map((await client.databases(options)).map(({ name, cluster }) => [name, cluster]));
  await readAll();
  owners.set("*", (await client.fleet(options))?.cluster);
  return [...byDatabase]
    .flatMap(([database, rows]) => rows.get(owners.get(database) ?? [...rows.keys()][0]!) ?? [])
    .sort((a, b) => a.database < b.database ? -1 : 1);
}
