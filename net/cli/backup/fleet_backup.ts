/** The parts of `walraft backup` that depend on a fleet, in which each cluster has its own settings database. */
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { Client } from "../../client/client.ts";
import { type BackupOptions, type DatabaseInfo, isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { statOf } from "./file_stream.ts";
import { saveDatabase } from "./save_database.ts";

/** Returns the context for reading the settings of a database that the client has just used. */
export async function inClusterOf(name: string, context: ClientContext): Promise<ClientContext> {
  const { client, signal } = context;
  const { routes } = Client.depsOf(client).runner.router;
  if (routes.of(name) === routes.home) return context;
  const fleet = await client.fleet({ level: "stale", signal });
  return {
    ...context,
    client: client.pinned(fleet?.clusters.find((each) => each.name === routes.nameOf(name))),
  };
}

/** Returns a client that reads the settings of its own cluster, and needs no other cluster of a fleet. */
export async function ownClusterOf({ client, signal }: ClientContext): Promise<Client> {
  return await client.fleet({ level: "stale", signal }) === undefined ? client : client.pinned();
}

/** Only a restore into the cluster with that name reads this file. */
export function settingsFileOf(cluster: string): string {
  return `${SETTINGS_DATABASE}.${cluster}.sqlite`;
}

/**
 * Saves the other clusters' settings databases. Returns a note for the user, or undefined if the listing did not
 * come from a fleet, or had no settings.
 * @param listed the listing of all databases, which has at most one settings database
 */
export async function saveOtherSettings(
  directory: string,
  listed: readonly DatabaseInfo[],
  options: BackupOptions & { readonly replace: boolean },
  { client, output, signal }: ClientContext,
): Promise<string | undefined> {
  const own = listed.find(({ name }) => name === SETTINGS_DATABASE)?.cluster;
  if (listed[0]?.cluster === undefined) return undefined;
  // An earlier backup through another cluster leaves this file, which a restore would prefer to the new settings.
  const outdated = own && `${directory}/${settingsFileOf(own)}`;
  if (outdated && await statOf(outdated) !== undefined) await Deno.remove(outdated);
  const { clusters } = (await client.fleet({ level: "stale", signal }))!;
  const files: string[] = [];
  for (const cluster of clusters.filter(({ name, state }) => name !== own && state !== "left")) {
    const file = settingsFileOf(cluster.name);
    try {
      await saveDatabase(
        client.pinned(cluster).database(SETTINGS_DATABASE),
        `${directory}/${file}`,
        options,
        output,
      );
      files.push(file);
    } catch (error) {
      // `omittedWithAll` reports a token that cannot read settings.
      if (!isWalraftError(error, "database_not_found") && !isWalraftError(error, "forbidden")) throw error;
    }
  }
  const main = own === undefined ? [] : [
    `${SETTINGS_DATABASE}.db has the tokens, quotas, consumers and compatibility settings of cluster ${own} only.`,
  ];
  const others = files.length === 0 ? [] : [
    `The settings in ${files.join(", ")} are restored only into their own clusters of the fleet. After a ` +
    "restore elsewhere, set those clusters' quotas again, and restart their consumers from 0.",
  ];
  return ["Note: the backup has the databases of every cluster in the fleet.", ...main, ...others].join(" ");
}
