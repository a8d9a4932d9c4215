/** Records which cluster wrote a backup directory, so that a restore can recognize the cluster's own backup. */
import type { DatabaseInfo } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import type { SavedState } from "./fleet_restore.ts";

const FILE_NAME = "_walraft.origin";
const FILE_VERSION = 1;

/** The databases as they were listed before the backup. Each file is from the same move as its entry, or a later one. */
interface Listing {
  readonly timeMs: number;
  readonly databases: readonly DatabaseInfo[];
}

/** In a fleet, the file also records each database's log index, which shows whether a backup precedes a move. */
export async function saveOrigin(
  directory: string,
  { timeMs, databases }: Listing,
  { client, signal }: ClientContext,
): Promise<void> {
  const { clusterId } = await client.cluster({ signal });
  const indexes = databases.map(({ name, index }) => [name, index]);
  const listing = await client.fleet({ level: "stale", signal }) && { timeMs, indexes };
  const text = `${JSON.stringify({ version: FILE_VERSION, clusterId, listing })}\n`;
  await Deno.writeTextFile(`${directory}/${FILE_NAME}`, text, { mode: 0o600 });
}

export interface Origin {
  readonly clusterId: string;
  readonly stateOf: (name: string) => SavedState | undefined;
}

/** A file in any other format counts as missing. */
export async function savedOrigin(directory: string): Promise<Origin | undefined> {
  const saved = await Deno.readTextFile(`${directory}/${FILE_NAME}`).then(JSON.parse).catch(() => undefined);
  if (saved?.version !== FILE_VERSION || typeof saved.clusterId !== "string") return undefined;
  const indexes = new Map<string, number>(saved.listing?.indexes);
  return {
    clusterId: saved.clusterId,
    stateOf: (name) =>
      indexes.has(name) ? { index: indexes.get(name)!, timeMs: saved.listing.timeMs } : undefined,
  };
}
