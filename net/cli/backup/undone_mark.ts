/**
 * A rollback keeps the previous state as a separate database, and marks that database as a copy. This module
 * preserves the mark across a backup and a restore.
 */
import { type Client, isWalraftError } from "../../client/mod.ts";
import type { CommandContext } from "../command.ts";
import { statOf } from "./file_stream.ts";

/**
 * Returns the path of the marker file, an empty file next to the backup. Using a separate file leaves the
 * backup as an unmodified SQLite file.
 */
function markerOf(file: string): string {
  return `${file}.undone`;
}

export async function hasUndoneMarker(file: string): Promise<boolean> {
  return await statOf(markerOf(file)) !== undefined;
}

export async function setUndoneMarker(file: string, isUndone: boolean): Promise<void> {
  if (isUndone) await Deno.writeTextFile(markerOf(file), "", { mode: 0o600 });
  else if (await hasUndoneMarker(file)) await Deno.remove(markerOf(file));
}

/**
 * Uploads a database. If `isUndone` is true, the upload marks the database as a copy saved by a rollback.
 * Older nodes cannot set that mark. For those nodes, this function uploads the database without the mark and
 * prints a warning.
 * @param send uploads the database with the given additional options; it may be called twice
 */
export async function uploadWithMark<Result>(
  name: string,
  isUndone: boolean,
  send: (mark: { readonly undone?: true }) => Promise<Result>,
  { client, output, signal }: CommandContext & { readonly client: Client },
): Promise<Result> {
  if (!isUndone) return await send({});
  const result = await send({ undone: true }).catch((error) => {
    const isOlder = isWalraftError(error, "bad_request") && error.details.field === "query.undone";
    return isOlder ? send({}) : Promise.reject(error);
  });
  if ((await client.describeDatabase(name, { signal })).undone !== true) {
    output.stderr(
      `Warning: a rollback kept ${name}, but a node with an older version of walraft could not mark it, so its timers ` +
        "will run. Upgrade all nodes, then restore again with --replace\n",
    );
  }
  return result;
}
