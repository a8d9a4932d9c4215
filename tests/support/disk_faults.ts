/** Corrupts or fills the disk of a node in a `NodeCluster`. */
import { ok } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import type { NodeCluster } from "./node_cluster.ts";
import type { SimDisk } from "./sim_disk.ts";

export const newestSegment = (disk: SimDisk): string => `raft/log/${disk.list("raft/log").at(-1)}`;

/** Returns the number of used bytes in the newest log segment. */
export function usedBytes(disk: SimDisk): number {
  return disk.contentOf(newestSegment(disk)).findLastIndex((byte) => byte !== 0);
}

/**
 * Flips one bit in the newest log segment.
 * @param part the position, as a fraction of the used bytes
 */
export function corruptLog(disk: SimDisk, part: number, used = usedBytes(disk)): void {
  disk.flipBit(newestSegment(disk), Math.floor(used * part), 0);
}

/**
 * Writes 10 KB at a time until the disk is full.
 * @returns the number of rows written
 */
export async function fill(cluster: NodeCluster, table = "t", database = "main"): Promise<number> {
  for (let count = 0;; count++) {
    const write = cluster.write(1, `INSERT INTO ${table} (bytes) VALUES (randomblob(10000))`, { database });
    const rejection = await cluster.finish(write).then(() => undefined, (error) => error);
    if (rejection === undefined) continue;
    ok(rejection instanceof NodeError && rejection.code === "disk_full", String(rejection));
    return count;
  }
}
