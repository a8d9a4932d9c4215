import type { ArchiveOptions } from "../archive/archive_options.ts";
import type { MemoryShares } from "../base/resources/memory_budget.ts";
import type { Milliseconds, NodeId } from "../base/ids.ts";
import type { Clock, Disk, EndOfTurn, EventSink, PeerAddress, Random, Transport } from "../base/ports.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { SlowStatements } from "../executor/monitoring/slow_statements.ts";
import type { StatementStatistics } from "../executor/monitoring/statement_statistics.ts";
import type { Quarantine } from "../executor/scheduling/quarantine.ts";
import type { Membership } from "../raft/membership.ts";
import type { NewMember } from "../service/cluster.ts";
import type { FleetOptions } from "./fleet/fleet_deps.ts";
import type { GroupCalls } from "./group_calls.ts";
import type { GroupFiles } from "./group_files.ts";
import type { PatchMode } from "./patches/patch_sender.ts";
import type { DiskReserve } from "./storage/disk_reserve.ts";

/** Everything that a group receives from its node. A node may host several groups. */
export interface GroupOptions extends GroupFiles {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** The addresses that this process advertises. */
  readonly addresses: NewMember;
  /** The last known peers, used until the log contains a membership. */
  readonly peers: readonly PeerAddress[];
  /** Whether the cluster may be downgraded to version 0.1. */
  readonly beganWithFirstRelease: boolean;
  readonly disk: Disk;
  readonly reserve: DiskReserve;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly random: Random;
  readonly events: EventSink;
  /** The peer connections. The node opens them and serves the calls that arrive on them. */
  readonly transport: Pick<Transport, "send" | "reached" | "hasOtherSecret" | "roundTripMs" | "introduced">;
  readonly calls: GroupCalls;
  readonly pool: SqlPool;
  readonly slow: SlowStatements;
  readonly statistics: StatementStatistics;
  readonly quarantine: Quarantine;
  /** The number of executors that may run queries concurrently. */
  readonly readerCount: number;
  /**
   * The first request number. It should be random, so that a late response to a request from before a restart
   * does not match a new request.
   */
  readonly firstNumber: number;
  readonly tickMs: Milliseconds;
  readonly electionTimeoutMs: Milliseconds;
  /**
   * Timeout for transferring leadership before shutdown. It includes waiting for this node's leader lease to
   * expire.
   */
  readonly handOverMs: Milliseconds;
  /**
   * How long a preferred voter (one with a lower weight) must stay caught up before leadership returns to it.
   * Defaults to one minute.
   */
  readonly leadershipReturnMs?: Milliseconds;
  readonly checkpointBytes: number;
  readonly checkpointAgeMs: Milliseconds;
  /** How long history is retained for point-in-time reads. If 0, history is retained only for open views. */
  readonly retainMs: Milliseconds;
  /** Maximum size of the Raft log on disk. */
  readonly logBytesMax: number;
  /** If omitted, this node sends no page patches. It accepts them in any case. */
  readonly pagePatches?: PatchMode;
  /** Whether the first write to an unknown name creates the database. */
  readonly createDatabases: boolean;
  /** The shares of `--memory`. If omitted, only the fixed limits apply. */
  readonly memory?: MemoryShares | undefined;
  /** Omitted if there is no archive. */
  readonly archive?: ArchiveOptions;
  /** Omitted without `--fleet`. */
  readonly fleet?: FleetOptions;
  /** Called when a request is about to wait. The node must then call `Group.expireWaiting` to enforce timeouts. */
  readonly watch: () => void;
  /** Called when the membership or a peer's address changes, so that the node can update its connections. */
  readonly onMembers: (others: readonly PeerAddress[], membership: Membership) => void;
  /** Called when the leader or the membership changes and a leader is known. Duplicate calls are possible. */
  readonly onLeader: (leader: NodeId) => void;
  /** Reports whether any database has system tables. Resolves once the value is recorded in the data directory. */
  readonly onSystemTables: (areInUse: boolean) => Promise<void>;
  /** Reports whether the group's files contain rollback or branch data that older versions cannot read. */
  readonly onGatedEntries: (areInUse: boolean) => void;
  /** Reports that the cluster belongs to a fleet, whose fence older versions would ignore. */
  readonly onFleet: () => void;
  /** Called when the process must exit. Nothing may be acknowledged afterward. */
  readonly onFatal: (error: Error) => void;
}
