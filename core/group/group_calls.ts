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
import type { Erasure, MemberErasure } from "../service/erasure.ts";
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
  ImportState,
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

/** The request and response types of each method. Every call also carries its remaining timeout. */
export interface GroupMethods {
  write: { request: Omit<WriteRequest, "timeoutMs">; response: WriteResponse };
  create_database: {
    request: { name: string; mustBeNew: boolean };
    response: { index: LogIndex; created: boolean };
  };
  /** If `expectedId` is set, only the database with that id is dropped. */
  drop_database: { request: { name: string; expectedId?: DatabaseId }; response: { index: LogIndex } };
  import_begin: { request: { name: string; pageSize: number }; response: DatabaseId };
  import_pages: { request: { databaseId: DatabaseId; body: Uint8Array }; response: LogIndex };
  import_finish: { request: { databaseId: DatabaseId } & ImportState; response: LogIndex };
  /**
   * Like `import_finish`, but fails if the existing database changed after index `since`.
   */
  import_finish_unchanged: {
    request: { databaseId: DatabaseId; since: LogIndex } & ImportState;
    response: LogIndex;
  };
  import_abort: { request: { databaseId: DatabaseId }; response: LogIndex };
  branch: { request: BranchRequest; response: RestoreAsOfResponse };
  /** Creates a database from a template. */
  copy_template: { request: BranchRequest; response: RestoreAsOfResponse };
  /** Like `copy_template`, for a database that its first use creates. */
  copy_on_first_use: { request: FirstUseRequest; response: RestoreAsOfResponse };
  branch_state: { request: { databaseId: DatabaseId }; response: CopyState };
  /** Goes to the node that issued the ID. */
  backup_failure: { request: { database: string; id: string }; response: BackupFailure | null };
  /** Returns the node's free disk space, or null if it is unknown. */
  free_bytes: { request: Record<string, never>; response: number | null };
  /** Returns the node's fitness to lead and its Unix time. */
  health: { request: Record<string, never>; response: { fitness: Fitness; wallMs: Milliseconds } };
  /** Fails if `rollback` would fail now. */
  rollback_check: { request: RollbackNames; response: null };
  /**
   * Performs a rollback by replacing a database with the one named in the `to` field. If that field is
   * omitted, finishes the import `databaseId` and uses the imported database as the replacement.
   */
  rollback: { request: RollbackNames & { databaseId?: DatabaseId }; response: LogIndex };
  /** Returns whether the database was paused. */
  resume: { request: { name: string }; response: boolean };
  erase: { request: { name: string; key?: string }; response: Erasure };
  erasure: { request: { name: string }; response: Erasure | null };
  /** Asks a member whether it still has a state of the name from before `index`. */
  erased: {
    request: { name: string; databaseId: DatabaseId | null; index: LogIndex; hasArchive: boolean };
    response: MemberErasure;
  };
  members: { request: Record<string, never>; response: MemberStatus[] };
  add_member: { request: NewMember; response: { id: NodeId } };
  remove_member: { request: { id: NodeId }; response: null };
  change_member: { request: MemberChange & { id: NodeId }; response: null };
  transfer: { request: { to?: NodeId }; response: { leaderId: NodeId } };
  /** Returns the start of the new range. */
  begin_index_range: { request: Record<string, never>; response: LogIndex };
  /** Also updates the weight and failure domain if the request includes them. */
  set_addresses: { request: NewMember & { id: NodeId }; response: null };
  /** Sends the membership from the leader to a spare. */
  introduce: { request: { news: MembershipUpdate }; response: null };
  /** Sent by spares, which have no usable data of their own, and by nodes without executors. */
  query: { request: Omit<QueryRequest, "timeoutMs" | "signal">; response: QueryResponse };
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
  fleet_report: { request: Record<string, never>; response: FleetReport };
  fleet_step: {
    request: { step: FleetStep; request: FleetSteps[FleetStep]["request"] };
    response: FleetSteps[FleetStep]["response"];
  };
  fleet_view: { request: Record<string, never>; response: FleetView | null };
  /** Returns null if the owner changed during the call. */
  fleet_locate: { request: { name: string }; response: Location | null };
  fleet_moved: { request: NameRange; response: string[] };
  fleet_describe_moved: { request: NameRange; response: MovedName[] };
  mount_renew: { request: { owner: string; report?: MountReport }; response: null };
  mount_release: { request: { owner: string }; response: null };
  mount_fence: { request: { owner: string; database: string }; response: MountedState };
  mount_read: { request: MountRead; response: Uint8Array };
  mount_commit: { request: MountCommitPart; response: number };
  mount_list: { request: Record<string, never>; response: MountStatus[] };
  mount_acquire_directory: { request: MountRequest; response: MountLease };
  mount_record: { request: { owner: string; record: MountRecord }; response: null };
  mount_access: {
    request: { owner: string; database: string; access?: FileAccess };
    response: FileAccess | null;
  };
  clear_mark: { request: { name: string }; response: boolean };
  /** See `NodeService.allowNewFormats`. */
  allow_new_formats: { request: { label: string }; response: null };
  /** Raises the version of the called node's data directory. See `FormatGate`. */
  raise_format: { request: { version: number }; response: null };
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
