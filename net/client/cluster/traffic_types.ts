import type { DiskUsage } from "../../../core/base/resources/disk_usage.ts";
import type { Json } from "../calls/attempt.ts";

/**
 * Time series that describe the calls served by one node, oldest entry first. An entry is null if there were
 * no calls or the node was not running.
 */
export interface CallSeries {
  /** Successful calls per second. */
  readonly rates: readonly (number | null)[];
  readonly medianMs: readonly (number | null)[];
  /** The 99th percentile latency. */
  readonly p99Ms: readonly (number | null)[];
}

export interface MemberTraffic {
  readonly id: number;
  /** The end of the most recent interval. */
  readonly until: Date;
  readonly reads: CallSeries;
  /** Each statement, batch or transaction commit counts as one write. */
  readonly writes: CallSeries;
  /** The total size of the node's Raft log and databases. */
  readonly dataBytes: number;
  /** Free disk space, if the operating system reports it. */
  readonly freeBytes: number | undefined;
  /** Absent if the node predates 0.5 or has not measured its files yet. */
  readonly disk?: DiskUsage;
  /** The memory used by the main process, excluding executors. */
  readonly memoryBytes: number | undefined;
  /** An upper bound on the staleness of the node's data. Undefined if unknown. */
  readonly ageMs: number | undefined;
}

export interface DatabaseTraffic {
  readonly name: string;
  /** Reads per second over the last minute, summed over all nodes. */
  readonly reads: number;
  readonly writes: number;
}

export interface Traffic {
  /** In a fleet, the name of the only cluster that the figures cover. */
  readonly cluster?: string | undefined;
  readonly stepMs: number;
  /** The traffic of each node. The list is empty if the token has the role `client`. */
  readonly members: readonly MemberTraffic[];
  /** Databases with recent traffic, busiest first. */
  readonly databases: readonly DatabaseTraffic[];
  /** The IDs of nodes that did not respond in time or that run a version too old to report traffic. */
  readonly silentMembers: readonly number[];
}

interface CallsJson {
  readonly rates: readonly (number | null)[];
  readonly median_ms: readonly (number | null)[];
  readonly p99_ms: readonly (number | null)[];
}

interface MemberJson {
  readonly id: number;
  readonly until: string;
  readonly reads: CallsJson;
  readonly writes: CallsJson;
  readonly data_bytes: number;
  readonly free_bytes: number | null;
  readonly disk?: {
    readonly total_bytes: number | null;
    readonly database_bytes: number;
    readonly file_bytes: number;
    readonly log_bytes: number;
    readonly temporary_bytes: number;
    readonly other_bytes: number;
    readonly largest: DiskUsage["largest"];
  };
  readonly memory_bytes: number | null;
  readonly age_ms: number | null;
}

export function toTraffic({ cluster, step_ms, members, databases, silent_members }: Json): Traffic {
  return {
    ...typeof cluster === "string" && { cluster },
    stepMs: step_ms as number,
    members: (members as readonly MemberJson[]).map((member) => ({
      id: member.id,
      until: new Date(member.until),
      reads: toSeries(member.reads),
      writes: toSeries(member.writes),
      dataBytes: member.data_bytes,
      freeBytes: member.free_bytes ?? undefined,
      ...member.disk && {
        disk: {
          totalBytes: member.disk.total_bytes,
          databaseBytes: member.disk.database_bytes,
          fileBytes: member.disk.file_bytes,
          logBytes: member.disk.log_bytes,
          temporaryBytes: member.disk.temporary_bytes,
          otherBytes: member.disk.other_bytes,
          largest: member.disk.largest,
        },
      },
      memoryBytes: member.memory_bytes ?? undefined,
      ageMs: member.age_ms ?? undefined,
    })),
    databases: databases as readonly DatabaseTraffic[],
    silentMembers: silent_members as readonly number[],
  };
}

function toSeries({ rates, median_ms, p99_ms }: CallsJson): CallSeries {
  return { rates, medianMs: median_ms, p99Ms: p99_ms };
}
