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
  /** The sites of the cluster's other nodes. They are discarded if this data directory is copied or moved. */
  readonly memberSites: readonly Site[];
  /** The archive to which the remaining fields apply. */
  readonly url: string;
  /** The index in the last progress note that this cluster wrote; undefined if it has written none. */
  readonly notedIndex?: LogIndex | undefined;
  readonly conflict?: Conflict | undefined;
  /** The wall-clock time at which the archive fell behind. Undefined if the archive is keeping up. */
  readonly behindSinceMs?: Milliseconds | undefined;
}

/**
 * A reason to stop archiving: the archive contains another cluster's history, or a copy of this cluster is
 * running. The cluster writes nothing to the archive until the owner note changes.
 */
export interface Conflict {
  /** The `key` of the owner note that was current when the conflict was found. */
  readonly owner: string;
  readonly problem: string;
  /** The site of the other writer, if the only evidence is that an unknown node was writing. */
  readonly site?: Site | undefined;
}

export function encodeLocalRecord(record: LocalRecord): Uint8Array {
  return encodeCheckedJson({ version: VERSION, ...record });
}

/**
 * Returns undefined if the record is corrupt or has a newer version. The node then rebuilds the record from
 * the Raft log and from other nodes.
 */
export function decodeLocalRecord(bytes: Uint8Array): LocalRecord | undefined {
  try {
    const { version, ...record } = decodeCheckedJson(bytes) as LocalRecord & { version: number };
    return version === VERSION ? record : undefined;
  } catch {
    return undefined;
  }
}
