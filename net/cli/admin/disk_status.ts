import type { Traffic } from "../../client/mod.ts";
import { alignTable, formatBytes } from "../../common/table_format.ts";

/** Formats each node's disk usage and the largest databases. A figure that a node does not report is a dash. */
export function formatDisks({ members, silentMembers }: Traffic, columns: number | undefined): string {
  if (members.length === 0) return "disk usage unknown: use an admin or monitor token\n";
  const head = ["id", "database files", "raft log", "reserve", "total", "free", "disk size"];
  const rows = members.map(({ id, disk, freeBytes }) => {
    const total = disk && disk.fileBytes + disk.logBytes + disk.reserveBytes;
    const sizes = [disk?.fileBytes, disk?.logBytes, disk?.reserveBytes, total, freeBytes, disk?.totalBytes];
    return [String(id), ...sizes.map((bytes) => typeof bytes === "number" ? formatBytes(bytes) : "-")];
  });
  for (const id of silentMembers) rows.push([String(id), ...head.slice(1).map(() => "-")]);
  const nodes = alignTable(head, rows, head.map(() => true), columns);
  const largest = members.find(({ disk }) => disk?.largest.length)?.disk?.largest;
  if (largest === undefined) return nodes;
  const sizes = largest.map(({ name, bytes }) => [name, formatBytes(bytes)]);
  return `${nodes}\n${alignTable(["largest databases", "size"], sizes, [false, true], columns)}` +
    "\nRecent changes are only in the Raft log until a checkpoint, which --retain delays.\n";
}
