import type { ArchiveOptions } from "../archive/archive_options.ts";
import type { Milliseconds, NodeId } from "../base/ids.ts";
import type { Clock, Disk, EndOfTurn, EventSink, PeerAddress, Random, Transport } from "../base/ports.ts";
import type { SqlPool } from "../executor/pool.ts";
import type { SlowStatements } from "../executor/slow_statements.ts";
import type { Quarantine } from "../executor/quarantine.ts";
import type { Membership } from "../raft/membership.ts";
import type { NewMember } from "../service/cluster.ts";
import type { GroupCalls } from "./group_calls.ts";
import type { GroupFiles } from "./group_files.ts";
import type { DiskReserve } from "./storage/disk_reserve.ts";

/** All that a group gets from its node, which may have others. */
export interface GroupOptions extends GroupFiles {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Addresses this process announces. */
  readonly addresses: NewMember;
  /** The other members as the node knew them last: they stand in as long as the log names nobody. */
  readonly peers: readonly PeerAddress[];
  /** The cluster may go back to version 0.1. */
  readonly beganWithFirstRelease: boolean;
  readonly disk: Disk;
  readonly reserve: DiskReserve;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly random: Random;
  readonly events: EventSink;
  /** Connections to members. The node makes them and serves their calls. */
  readonly transport: Pick<Transport, "send" | "reached" | "hasOtherSecret" | "introduced">;
  readonly calls: GroupCalls;
  readonly pool: SqlPool;
  readonly slow: SlowStatements;
  readonly quarantine: Quarantine;
  /** Random, so that an answer to an earlier life of this process is not taken for a new one. */
  readonly firstNumber: number;
  readonly tickMs: Milliseconds;
  readonly electionTimeoutMs: Milliseconds;
  /** Time limit for handing leadership over before this node goes, promises to it included. */
  readonly handOverMs: Milliseconds;
  /** Time that a lighter voter has to keep up for before it leads again; a minute where it is left out. */
  readonly leadershipReturnMs?: Milliseconds;
  readonly checkpointBytes: number;
  readonly checkpointAgeMs: Milliseconds;
  /** How far back reads of the past reach; 0: only as far as open views do. */
  readonly retainMs: Milliseconds;
  /** Limit of the log on disk. */
  readonly logBytesMax: number;
  /** The first write to an unknown name creates the database. */
  readonly createDatabases: boolean;
  /** Left out: there is no archive. */
  readonly archive?: ArchiveOptions;
  /** Something may wait from now on: the node looks after time limits with `Group.sweep`. */
  readonly watch: () => void;
  /** The membership has changed, or the addresses at which the others are reached: connections follow. */
  readonly onMembers: (others: readonly PeerAddress[], membership: Membership) => void;
  /** A leader is known, and it or the membership has changed. May repeat. */
  readonly onLeader: (leader: NodeId) => void;
  /** Databases of the cluster have tables of walraft's own, or none has any more. Settles when this node's folder says so. */
  readonly onSystemTables: (areReachable: boolean) => Promise<void>;
  /** The files of the group have something of a rollback or a branch that older versions cannot read, or nothing any more. */
  readonly onGatedEntries: (areReachable: boolean) => void;
  /** The process must end; nothing may be acknowledged any more. */
  readonly onFatal: (error: Error) => void;
}
