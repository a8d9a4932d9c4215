/**
 * The calls between the nodes of a group: requests that a follower forwards to the leader, and queries about
 * a node's state. The method names are part of the peer protocol. `core/node/calls/peer_calls.ts` serializes
 * the calls.
 */
import type { DatabaseId, LogIndex, Milliseconds, NodeId, PageNumber } from "../base/ids.ts";
import type { MovedName } from "../base/names/moved_names.ts";
import type { NameRange } from "../base/names/name_range.ts";
import type { Caller } from "../base/ports.ts";
import type { Entry } from "../raft/message.ts";
import type { MemberChange, MemberStatus, NewMember } from "../service/cluster.ts";
import type { BackupFailure, DatabaseDescription, RestoreAsOfResponse } from "../service/databases.ts";
import type { FleetStep, FleetSteps, FleetView, Location } from "../service/fleet.ts";
import type { QueryRequest, QueryResponse, WriteRequest, WriteResponse } from "../service/sql.ts";
import type {
  ArchiveReport,
  ArchiveResponse,
  BranchRequest,
  CopyState,
  FirstUseRequest,
  Fitness,
  FleetReport,
  LogMark,
  RollbackNames,
  SnapshotOffer,
  SnapshotPages,
  SnapshotPagesRequest,
  SnapshotRequest,
} from "./call_types.ts";
import type {
  FileAccess,
  MountCommitPart,
  MountedState,
  MountLease,
  MountRead,
  MountRecord,
  MountReport,
  MountRequest,
  MountStatus,
} from "../service/mounts.ts";

/**
 * The method names for a write. They share one handler. Each later name exists so that an
 * older leader, which does not know the name, rejects the write instead of running it incorrectly.
 */
export const WRITE_METHODS = [
  "write",
  // Uses a protocol-specific response format or carries client state. Version 0.1 would execute the write
  // differently or never respond.
  "write_for_protocol",
  // Runs a batch with foreign keys off and then checks for violations, which version 0.1 would skip, or uses
  // a response format that would crash the SQLite instance in version 0.1.
  "write_since_0_2",
  // Is a dry run, which versions before 0.3 would commit.
  "write_since_0_3",
  // Has `mustExist`, which older nodes would ignore.
  "write_existing",
] as const;

export type WriteMethod = typeof WRITE_METHODS[number];

type WriteMethods = Record<
  WriteMethod,
  { request: Omit<WriteRequest, "timeoutMs">; response: WriteResponse }
>;

/** The request and response types of each method. Every call also carries its remaining timeout. */
export interface GroupMethods extends WriteMethods {
  create_database: {
    request: { name: string; mustBeNew: boolean };
    response: { index: LogIndex; created: boolean };
  };
  /** If `expectedId` is set, only the database with that id is dropped. Older leaders ignore the field. */
  drop_database: { request: { name: string; expectedId?: DatabaseId }; response: { index: LogIndex } };
  import_begin: { request: { name: string; pageSize: number }; response: DatabaseId };
  import_pages: { request: { databaseId: DatabaseId; body: Uint8Array }; response: LogIndex };
  /**
   * `isUndone` marks a database that was replaced in a rollback and kept under a new name. Older leaders
   * ignore the field.
   */
  import_finish: { request: { databaseId: DatabaseId; isUndone?: true }; response: LogIndex };
  /**
   * Like `import_finish`, but fails if the existing database changed after index `since`. It is a separate
   * method because older nodes would ignore `since`.
   */
  import_finish_unchanged: {
    request: { databaseId: DatabaseId; since: LogIndex; isUndone?: true };
    response: LogIndex;
  };
  import_abort: { request: { databaseId: DatabaseId }; response: LogIndex };
  /** Creates a branch. Returns null and changes nothing if some node might be too old to read a branch entry. */
  branch: { request: BranchRequest; response: RestoreAsOfResponse | null };
  /** Creates a database from a template. It is a separate method because older nodes would ignore `isTemplate`. */
  copy_template: { request: BranchRequest; response: RestoreAsOfResponse | null };
  /** Like `copy_template`, but older nodes would ignore `firstUse`. */
  copy_on_first_use: { request: FirstUseRequest; response: RestoreAsOfResponse | null };
  branch_state: { request: { databaseId: DatabaseId }; response: CopyState };
  /** Goes to the node that issued the ID. Nodes older than version 0.9 issue none. */
  backup_failure: { request: { database: string; id: string }; response: BackupFailure | null };
  /** Returns the node's free disk space, or null if it is unknown. */
  free_bytes: { request: Record<string, never>; response: number | null };
  /** Returns the node's fitness to lead and its Unix time. Nodes older than version 0.6 lack this method. */
  health: { request: Record<string, never>; response: { fitness: Fitness; wallMs: Milliseconds } };
  /** Fails if `rollback` would fail now. */
  rollback_check: { request: RollbackNames; response: null };
  /**
   * Performs a rollback by replacing a database with the one named in the `to` field. If that field is
   * omitted, finishes the import `databaseId` and uses the imported database as the replacement.
   */
  rollback: { request: RollbackNames & { databaseId?: DatabaseId }; response: LogIndex };
  members: { request: Record<string, never>; response: MemberStatus[] };
  add_member: { request: NewMember; response: { id: NodeId } };
  remove_member: { request: { id: NodeId }; response: null };
  change_member: { request: MemberChange & { id: NodeId }; response: null };
  transfer: { request: { to?: NodeId }; response: { leaderId: NodeId } };
  /** Returns the start of the new range. Nodes older than version 0.7 lack this method. */
  begin_index_range: { request: Record<string, never>; response: LogIndex };
  /** Also updates the weight and failure domain if the request includes them. */
  set_addresses: { request: NewMember & { id: NodeId }; response: null };
  /**
   * Sends the caller's address to a node whose protocol version is below 4. The leader also uses this method
   * to send a membership update (`news`) to a spare.
   */
  introduce: { request: { id: NodeId; raftAddress: string; news?: MembershipUpdate }; response: null };
  /** Sent by spares, which have no usable data of their own, and by nodes without executors. */
  query: { request: Omit<QueryRequest, "timeoutMs" | "signal">; response: QueryResponse };
  /** Nodes older than version 0.3 ignore the range and return all databases. */
  list_databases: { request: NameRange; response: DatabaseDescription[] };
  describe_database: { request: { name: string }; response: DatabaseDescription };
  /** Returns whether a node still belongs to the cluster. Only the leader can respond. */
  standing: { request: { id: NodeId }; response: StandingResponse };
  /** Returns the term and hash of the entry at an index, for resolving a fork. */
  log_mark: { request: { index: LogIndex }; response: LogMark | null };
  /**
   * Reports that the caller's and the receiver's logs differ at an index. `isOwn` is true if a majority
   * contradicts the caller's log, in which case the caller is stopping.
   */
  fork_suspected: { request: { index: LogIndex; isOwn?: boolean }; response: null };
  /** Returns one log entry, or null if the node does not have it. */
  log_entry: { request: { index: LogIndex }; response: Entry | null };
  /**
   * Returns a page as of the given index. If that version is unavailable, returns the node's newest version.
   * Returns null if there is no such page.
   */
  page: { request: PageRequest; response: PageResponse | null };
  /**
   * The leader reports the archive's progress, and the node responds with the archive that it is configured
   * to use.
   */
  archive: { request: ArchiveReport; response: ArchiveResponse };
  /** Nodes older than version 0.7 lack this method and the other fleet methods. */
  fleet_report: { request: Record<string, never>; response: FleetReport };
  fleet_step: {
    request: { step: FleetStep; request: FleetSteps[FleetStep]["request"] };
    response: FleetSteps[FleetStep]["response"];
  };
  /** Carries the steps that version 0.7 lacks, so that such a leader rejects them. */
  fleet_step_since_0_8: GroupMethods["fleet_step"];
  fleet_view: { request: Record<string, never>; response: FleetView | null };
  /** Returns null if the owner changed during the call. */
  fleet_locate: { request: { name: string }; response: Location | null };
  fleet_moved: { request: NameRange; response: string[] };
  /** Nodes older than version 0.9 lack this method. */
  fleet_describe_moved: { request: NameRange; response: MovedName[] };
  /** Nodes older than version 0.9 lack the mount methods and `clear_mark`. */
  mount_acquire: { request: MountRequest; response: MountLease };
  mount_renew: { request: { owner: string; report?: MountReport }; response: null };
  mount_release: { request: { owner: string }; response: null };
  mount_fence: { request: { owner: string; database: string }; response: MountedState };
  mount_read: { request: MountRead; response: Uint8Array };
  mount_commit: { request: MountCommitPart; response: number };
  mount_list: { request: Record<string, never>; response: MountStatus[] };
  /** Version 0.9 lacks these two. It would ignore the `directory` of a `mount_acquire`. */
  mount_acquire_directory: { request: MountRequest; response: MountLease };
  mount_record: { request: { owner: string; record: MountRecord }; response: null };
  /** Version 0.10 lacks this one. */
  mount_access: {
    request: { owner: string; database: string; access?: FileAccess };
    response: FileAccess | null;
  };
  clear_mark: { request: { name: string }; response: boolean };
  snapshot_begin: { request: SnapshotRequest; response: SnapshotOffer };
  snapshot_pages: { request: SnapshotPagesRequest; response: SnapshotPages };
  snapshot_end: { request: { sessionId: number }; response: null };
}

type GroupMethod = keyof GroupMethods;

/** Calls another node, never the local one. */
export interface GroupCalls {
  to<M extends GroupMethod>(
    member: NodeId,
    method: M,
    request: GroupMethods[M]["request"],
    timeoutMs?: Milliseconds,
  ): Promise<GroupMethods[M]["response"]>;
}

/** Calls the leader, which may be the local node. */
export interface LeaderCalls {
  atLeader<M extends GroupMethod>(
    method: M,
    request: GroupMethods[M]["request"],
    deadlineMs: Milliseconds,
  ): Promise<GroupMethods[M]["response"]>;
}

export type GroupHandlers = {
  [M in GroupMethod]: (
    request: GroupMethods[M]["request"],
    timeoutMs: Milliseconds,
    from: Caller,
  ) => Promise<GroupMethods[M]["response"]>;
};

/** The membership update that a leader sends to spares. */
export interface MembershipUpdate {
  /** The leader's commit index. */
  readonly index: LogIndex;
  /** The encoded membership in effect at that index. */
  readonly membership: Uint8Array;
}

/** The leader's response to a node that asks whether it still belongs to the group. */
interface StandingResponse {
  readonly isMember: boolean;
  /** The commit index at which membership was checked. */
  readonly index: LogIndex;
}

export interface PageRequest {
  readonly databaseId: DatabaseId;
  readonly pageNumber: PageNumber;
  readonly at: LogIndex;
}

export interface PageResponse {
  /** The log index that this version of the page reflects. */
  readonly index: LogIndex;
  readonly bytes: Uint8Array;
}
