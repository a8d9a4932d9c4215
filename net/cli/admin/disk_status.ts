import { DISK_COLUMNS, diskFigures, largestDatabases } from "../../client/cluster/disk_report.ts";
import type { Client, Traffic } from "../../client/mod.ts";
import { alignTable } from "../terminal/table_format.ts";
import { formatBytes } from "../../common/format_bytes.ts";

const FREE_BYTES = "SELECT freelist_count * page_size AS bytes FROM pragma_freelist_count, pragma_page_size";
/** The query reads one page, and must not delay the status of a cluster that has problems. */
const QUERY_MS_MAX = 5_000;

export interface DiskStatus extends Traffic {
  /** `freePageBytes` is null if the database cannot be queried, for example with a monitor token. */
  readonly largest: readonly {
    readonly name: string;
    readonly bytes: number;
    readonly freePageBytes: number | null;
  }[];
}

export async function readDisks(client: Client, signal: AbortSignal): Promise<DiskStatus> {
  const traffic = await client.traffic({ signal });
  const largest = largestDatabases(traffic.members).map(async ({ name, bytes }) => {
    const result = await client.database(name)
      .query<{ bytes: number }>(FREE_BYTES, [], { level: "stale", timeoutMs: QUERY_MS_MAX, signal })
      .catch(() => undefined);
    return { name, bytes, freePageBytes: result?.rows[0]?.bytes ?? null };
  });
  return { ...traffic, largest: await Promise.all(largest) };
}

/** Formats each node's disk usage and the largest databases. */
export function formatDisks(
  { members, silentMembers, largest }: DiskStatus,
  columns: number | undefined,
): string {
  if (members.length === 0) return "disk usage unknown: use an admin or monitor token\n";
  const head = ["id", ...DISK_COLUMNS.map((name) => name.toLowerCase())];
  const rows = [...members, ...silentMembers.map((id) => ({ id }))]
    .map((member) => [String(member.id), ...diskFigures(member)]);
  let text = alignTable(head, rows, head.map(() => true), columns);
  if (members.some(({ disk }) => disk === undefined)) {
    text += "A node that reports only free space is still measuring.\n";
  }
  const sizes = largest.map(({ name, bytes, freePageBytes }) => [
    name,
    formatBytes(bytes),
    freePageBytes === null ? "-" : formatBytes(freePageBytes),
  ]);
  if (largest.length === 0) return text;
  const table = alignTable(["largest databases", "size", "free pages"], sizes, [false, true, true], columns);
  return `${text}\n${table}\n` +
    "New rows reuse free pages. Run VACUUM to remove them from a database and its backups.\n" +
    "Recent changes are only in the Raft log until a checkpoint, which --retain delays.\n" +
    "The Raft log is compacted once it exceeds a quarter of --log-bytes.\n" +
    '"other" includes the space reserved for a full disk.\n';
}
