/**
 * Carries a paused database's state through a backup and a restore, as an empty file next to the backup. The
 * backup itself stays an unmodified SQLite file.
 */
import { basename } from "node:path";
import type { DatabaseInfo } from "../../client/mod.ts";
import { statOf } from "./file_stream.ts";

/** The options of `restore()` that set a database's state. */
export type StateOption = { readonly undone: true } | { readonly paused: boolean };

/** @param database undefined if it has been dropped since the listing */
export async function writeMarker(file: string, database: DatabaseInfo | undefined): Promise<void> {
  const wanted = database?.undone ? "undone" : database?.paused ? "paused" : undefined;
  for (const marker of ["undone", "paused"]) {
    const path = `${file}.${marker}`;
    if (marker === wanted) await Deno.writeTextFile(path, "", { mode: 0o600 });
    else if (await statOf(path) !== undefined) await Deno.remove(path);
  }
}

export async function readMarker(file: string): Promise<StateOption> {
  if (await statOf(`${file}.undone`) !== undefined) return { undone: true };
  return { paused: await statOf(`${file}.paused`) !== undefined };
}

/**
 * Returns the state for a single file. A file that is called `NAME.db` is taken for the database's own backup. The
 * node decides for any other file, and keeps the state of a database that is replaced.
 */
export async function stateOfFile(
  name: string,
  path: string | undefined,
  isReplaced: boolean,
): Promise<StateOption | undefined> {
  if (isReplaced || path === undefined || basename(path) !== `${name}.db`) return undefined;
  const marker = await readMarker(path);
  return "undone" in marker ? { paused: true } : marker;
}
