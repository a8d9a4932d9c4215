/** The file in which a node keeps its archive state across restarts. */
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../codec/checked_json.ts";
import type { Epoch } from "./own_history.ts";
import type { Site } from "./site.ts";

export const LOCAL_RECORD_PATH = "archive-state";
const VERSION = 1;

export interface LocalRecord {
  readonly clusterId: string;
  readonly epochs: readonly Epoch[];
  /** The site of this data directory when the record was written. */
  readonly site?: Site | undefined;
  /** Sites of the other nodes of the cluster. They are discarded when the directory is copied or moved. */
  readonly memberSites: readonly Site[];
  /** The archive to which the remaining fields apply. */
  readonly url: string;
  /** The index in the last progress note that this cluster wrote; undefined if it has written none. */
  readonly notedIndex?: LogIndex | undefined;
  readonly conflict?: Conflict | undefined;
  /** The wall-clock time since which the archive has been behind, or undefined while it keeps up. */
  readonly behindSinceMs?: Milliseconds | undefined;
}

/**
 * Records that the cluster found another history or a running copy. The cluster writes nothing until the
 * owner note changes.
 */
export interface Conflict {
  /** The `key` of the owner at that time. */
  readonly owner: string;
  readonly problem: string;
}

export function encodeLocalRecord(record: LocalRecord): Uint8Array {
  return encodeCheckedJson({ version: VERSION, ...record });
}

/** Undefined if the record is corrupt or has a later version. Its contents are then relearned from the Raft log and other nodes. */
export function decodeLocalRecord(bytes: Uint8Array): LocalRecord | undefined {
  try {
    const { version, ...record } = decodeCheckedJson(bytes) as LocalRecord & { version: number };
    return version === VERSION ? record : undefined;
  } catch {
    return undefined;
  }
}
