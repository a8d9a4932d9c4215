/**
 * A drop note records that a database was dropped. The database's files remain in the archive, but it cannot
 * be restored to a time after the drop. README.md describes the format.
 */
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { FileOrigin } from "./ltx/header.ts";
import { droppedName } from "./names.ts";
import type { ObjectStore } from "./object_store.ts";

export interface DropNote {
  readonly index: LogIndex;
  readonly timeMs: Milliseconds;
  /** The number of the database's last file. Later files belong to a new database with the same name. */
  readonly last: number;
  /** Identifies the cluster history in which the database was dropped. Older releases omit this field. */
  readonly origin?: FileOrigin;
}

const VERSION = 1;

export function encodeDropNote(note: DropNote): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify({ version: VERSION, ...note })}\n`);
}

/** Returns undefined if the note is corrupt or has a newer version. */
export function decodeDropNote(bytes: Uint8Array | undefined): DropNote | undefined {
  try {
    const { version, index, timeMs, last, origin } = JSON.parse(new TextDecoder().decode(bytes));
    const isWhole = version === VERSION && [index, timeMs, last].every(Number.isFinite);
    return isWhole ? { index, timeMs, last, ...origin && { origin } } : undefined;
  } catch {
    return undefined;
  }
}

export async function writeDropNote(store: ObjectStore, database: string, note: DropNote): Promise<void> {
  await store.put(droppedName(database, note.last), [encodeDropNote(note)], note.timeMs);
}
