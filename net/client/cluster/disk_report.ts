/** The disk figures and warnings that `walraft status --disk` and the console share. */
import { type DiskUsage, usedBytes } from "../../../core/base/resources/disk_usage.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import type { MemberTraffic } from "./traffic_types.ts";

/** A disk with less than this share free triggers a warning and the `WalraftDiskLow` alert. */
export const LOW_DISK_SHARE = 0.1;

export const DISK_COLUMNS = [
  "Database files",
  "Raft log",
  "Temporary",
  "Other",
  "Total",
  "Free",
  "Disk size",
];

/** Returns the figure for each of `DISK_COLUMNS`, or a dash if the node did not report it. */
export function diskFigures({ disk, freeBytes }: Partial<MemberTraffic>): string[] {
  const parts = [disk?.fileBytes, disk?.logBytes, disk?.temporaryBytes, disk?.otherBytes];
  return [...parts, disk && usedBytes(disk), freeBytes, disk?.totalBytes]
    .map((bytes) => typeof bytes === "number" ? formatBytes(bytes) : "-");
}

export function largestDatabases(members: readonly MemberTraffic[]): DiskUsage["largest"] {
  return members.find(({ disk }) => disk?.largest.length)?.disk?.largest ?? [];
}

/** Returns a warning for each node whose disk is nearly full. */
export function diskWarnings(members: readonly MemberTraffic[]): string[] {
  return members.flatMap(({ id, freeBytes = Infinity, disk }) => {
    if (!disk?.totalBytes || freeBytes >= LOW_DISK_SHARE * disk.totalBytes) return [];
    const [free, total, used] = [freeBytes, disk.totalBytes, usedBytes(disk)].map(formatBytes);
    return `the disk on node ${id} is nearly full (${free} of ${total} free; the node uses ${used}); ` +
      "free up space or enlarge the volume";
  });
}
