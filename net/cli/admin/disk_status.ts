import { DISK_COLUMNS, diskFigures, largestDatabases } from "../../client/cluster/disk_report.ts";
import type { Traffic } from "../../client/mod.ts";
import { alignTable, formatBytes } from "../../common/table_format.ts";

/** Formats each node's disk usage and the largest databases. */
export function formatDisks({ members, silentMembers }: Traffic, columns: number | undefined): string {
  if (members.length === 0) return "disk usage unknown: use an admin or monitor token\n";
  const head = ["id", ...DISK_COLUMNS.map((name) => name.toLowerCase())];
  const rows = [...members, ...silentMembers.map((id) => ({ id }))]
    .map((member) => [String(member.id), ...diskFigures(member)]);
  let text = alignTable(head, rows, head.map(() => true), columns);
  if (members.some(({ disk }) => disk === undefined)) {
    text += "A node that reports only free space is still measuring or runs an older release.\n";
  }
  const largest = largestDatabases(members).map(({ name, bytes }) => [name, formatBytes(bytes)]);
  if (largest.length === 0) return text;
  return `${text}\n${alignTable(["largest databases", "size"], largest, [false, true], columns)}\n` +
    "Recent changes are only in the Raft log until a checkpoint, which --retain delays.\n" +
    "The Raft log is compacted once it exceeds a quarter of --log-bytes.\n" +
    '"other" includes the space reserved for a full disk.\n';
}
