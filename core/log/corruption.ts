import { NodeError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";

/** A range of entries that were durable but can no longer be read. */
export interface CorruptRange {
  readonly segment: string;
  readonly fromIndex: LogIndex;
  readonly toIndex: LogIndex;
  readonly why: string;
}

/**
 * Thrown when durable data is corrupt or missing (promise 6). The files are left unchanged. `damaged` lists
 * the entries that must be fetched from another node.
 */
export class DamageError extends NodeError {
  override name = "DamageError";

  /** @param highestIndex the highest index found in the log, whether intact or corrupt, or 0 if unknown */
  constructor(
    message: string,
    readonly damaged: readonly CorruptRange[],
    readonly highestIndex: LogIndex = 0,
    options?: ErrorOptions,
  ) {
    super("internal", message, {}, options);
  }
}

/** Returns the error for corrupt entries found while opening or reading the log. */
export function entriesCorrupt(
  damaged: readonly CorruptRange[],
  highestIndex: LogIndex = 0,
  options?: ErrorOptions,
): DamageError {
  const shown = damaged.slice(0, 3).map(({ segment, fromIndex, toIndex, why }) =>
    `${
      fromIndex === toIndex ? `entry ${fromIndex}` : `entries ${fromIndex} to ${toIndex}`
    } in ${segment}: ${why}`
  );
  const more = damaged.length > shown.length ? `; and ${damaged.length - shown.length} more ranges` : "";
  return new DamageError(
    `Cannot read the log: ${
      shown.join("; ")
    }${more}. These entries were durable, so the disk has lost data. ` +
      "The log was not truncated. Check the disk. In a cluster, restart the node to fetch the entries from its peers. " +
      "On a single node, run walraft recover, which first reports what would be lost",
    damaged,
    highestIndex,
    options,
  );
}

/** Returns the error for a corrupt metadata file, such as `raft/state` or `node.json`. */
export function fileCorrupt(path: string, why: string): DamageError {
  return new DamageError(
    `Cannot read ${path}: ${why}. The file cannot be reconstructed, because a node that forgets its vote could elect two leaders. ` +
      "Keep the data directory, check the disk, remove this node from the cluster and add it again with an empty directory",
    [],
  );
}

/**
 * Thrown for intact data in a format that this version does not know. Truncating or repairing it would
 * destroy data.
 */
export class UnknownFormatError extends NodeError {
  override name = "UnknownFormatError";

  constructor(message: string) {
    super("internal", message);
  }
}
