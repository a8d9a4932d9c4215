/**
 * A rollback keeps the previous state as a separate database, and marks that database as a copy. This module
 * preserves the mark across a backup and a restore.
 */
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
