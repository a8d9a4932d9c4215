/** Records which cluster wrote a backup directory, so that a restore can recognize the cluster's own backup. */
import type { ClientContext } from "../connection/client_command.ts";

const FILE_NAME = "_walraft.origin";
const FILE_VERSION = 1;

export async function saveOrigin(directory: string, { client, signal }: ClientContext): Promise<void> {
  const { clusterId } = await client.cluster({ signal });
  const text = `${JSON.stringify({ version: FILE_VERSION, clusterId })}\n`;
  await Deno.writeTextFile(`${directory}/${FILE_NAME}`, text, { mode: 0o600 });
}

/** Returns the cluster ID. A file in any other format counts as missing. */
export async function savedOrigin(directory: string): Promise<string | undefined> {
  const saved = await Deno.readTextFile(`${directory}/${FILE_NAME}`).then(JSON.parse).catch(() => undefined);
  return saved?.version === FILE_VERSION && typeof saved.clusterId === "string" ? saved.clusterId : undefined;
}
