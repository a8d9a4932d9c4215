import type { ArchiveOptions } from "../archive/archive_options.ts";
import type { UnarchivedPages } from "../archive/write/unarchived_pages.ts";
import type { MemoryShares } from "../base/resources/memory_budget.ts";
import type { Milliseconds, NodeId } from "../base/ids.ts";
import type { Clock, Disk, EventSink, Random, Transport } from "../base/ports.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { HardStateFile } from "../log/hard_state.ts";
import type { Log } from "../log/log.ts";
import type { PageStore } from "../pages/page_store.ts";
import type { Raft } from "../raft/raft.ts";
import type { GroupCalls } from "./group_calls.ts";
import type { DiskReserve } from "./disk_reserve.ts";

/** A group's state on this node: its open files and the Raft core initialized from them. */
export interface GroupFiles {
  readonly raft: Raft;
  readonly log: Log;
  readonly hardState: HardStateFile;
  readonly store: PageStore;
  /** The pages that have not been archived yet. Omitted if there is no archive. */
  readonly changed?: UnarchivedPages | undefined;
}

/** The files, ports and settings that several parts of a group share. Each part picks the fields that it uses. */
export interface GroupContext extends GroupFiles {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly disk: Disk;
  readonly reserve: DiskReserve;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  /** The peer connections. The node opens them and serves the calls that arrive on them. */
  readonly transport: Pick<Transport, "send" | "reached" | "hasOtherSecret" | "roundTripMs">;
  readonly calls: GroupCalls;
  readonly pool: SqlPool;
  readonly tickMs: Milliseconds;
  readonly electionTimeoutMs: Milliseconds;
  /**
   * Timeout for transferring leadership before shutdown. It includes waiting for this node's leader lease to
   * expire.
   */
  readonly handOverMs: Milliseconds;
  /** Maximum size of the Raft log on disk. */
  readonly logBytesMax: number;
  /** The shares of `--memory`. If omitted, only the fixed limits apply. */
  readonly memory?: MemoryShares | undefined;
  /** Omitted if there is no archive. */
  readonly archive?: ArchiveOptions;
  /** Called when the process must exit. Nothing may be acknowledged afterward. */
  readonly onFatal: (error: Error) => void;
}
