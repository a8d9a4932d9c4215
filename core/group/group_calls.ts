/**
 * What the members of a group ask of each other: requests that a follower passes on to the leader, and questions about state.
 * The names are part of the peer protocol (net/peer/wire/README.md); `core/node/calls/peer_calls.ts` makes bytes of all this.
 */
import type { DatabaseId, LogIndex, Milliseconds, NodeId, PageNumber } from "../base/ids.ts";
import type { NameRange } from "../base/name_range.ts";
import type { Caller } from "../base/ports.ts";
import type { Entry } from "../raft/message.ts";
import type { MemberChange, MemberStatus, NewMember } from "../service/cluster.ts";
import type { DatabaseDescription, RestoreAsOfAnswer } from "../service/databases.ts";
import type { QueryAnswer, QueryRequest, WriteRequest, WriteResponse } from "../service/sql.ts";
import type { ArchiveReport, ArchiveResponse } from "./archive_service.ts";
import type { CopyState } from "./branches/branch_copies.ts";
import type { BranchRequest } from "./branches/branch_maker.ts";
import type { LogMark } from "./health/fork_verdict.ts";
import type {
  SnapshotOffer,
  SnapshotPages,
  SnapshotPagesRequest,
  SnapshotRequest,
} from "./storage/snapshot_source.ts";
import type { RollbackNames } from "./writes/rollback_entries.ts";

/** Requests and answers by method. Every request carries the time that is left for it. */
export interface GroupMethods {
  write: { request: Omit<WriteRequest, "timeoutMs">; answer: WriteResponse };
  /**
   * A write whose answer has the format of a protocol, or that brings the state of its client. Members of version 0.1 would run it
   * otherwise, or never answer; under this name they refuse it.
   */
  write_for_protocol: { request: Omit<WriteRequest, "timeoutMs">; answer: WriteResponse };
  /**
   * A batch without foreign keys that must not break any, or a write whose answer has a format that version 0.1 lacks. Members of
   * that version would not look, or lose the writer's SQLite instance; under this name they refuse it.
   */
  write_since_0_2: { request: Omit<WriteRequest, "timeoutMs">; answer: WriteResponse };
  /** Writes with options that version 0.3 brought: a dry run. Whoever does not know them must not do the write without them. */
  write_since_0_3: { request: Omit<WriteRequest, "timeoutMs">; answer: WriteResponse };
  create_database: {
    request: { name: string; mustBeNew: boolean };
    answer: { index: LogIndex; created: boolean };
  };
  /** With `expectedId`, no other database is dropped. Older leaders ignore that field. */
  drop_database: { request: { name: string; expectedId?: DatabaseId }; answer: { index: LogIndex } };
  import_begin: { request: { name: string; pageSize: number }; answer: DatabaseId };
  import_pages: { request: { databaseId: DatabaseId; body: Uint8Array }; answer: LogIndex };
  /** `isUndone` marks the database as kept by a rollback. Older leaders ignore that field. */
  import_finish: { request: { databaseId: DatabaseId; isUndone?: true }; answer: LogIndex };
  /** Refused when the database to be replaced has changed after the index. Older members, which would not look, refuse this name. */
  import_finish_unchanged: {
    request: { databaseId: DatabaseId; since: LogIndex; isUndone?: true };
    answer: LogIndex;
  };
  import_abort: { request: { databaseId: DatabaseId }; answer: LogIndex };
  /** Null: a member may not read the entry of a branch, and nothing was logged. */
  branch: { request: BranchRequest; answer: RestoreAsOfAnswer | null };
  branch_state: { request: { databaseId: DatabaseId }; answer: CopyState };
  /** Refused where `rollback` would be now. */
  rollback_check: { request: RollbackNames; answer: null };
  /** To the database `to`, or else to the import `databaseId`, which it finishes. */
  rollback: { request: RollbackNames & { databaseId?: DatabaseId }; answer: LogIndex };
  members: { request: Record<string, never>; answer: MemberStatus[] };
  add_member: { request: NewMember; answer: { id: NodeId } };
  remove_member: { request: { id: NodeId }; answer: null };
  change_member: { request: MemberChange & { id: NodeId }; answer: null };
  transfer: { request: { to?: NodeId }; answer: { leaderId: NodeId } };
  /** And traits, where any are named. */
  set_addresses: { request: NewMember & { id: NodeId }; answer: null };
  /** Tells a member before version 4 of the protocol where answers reach the caller, and a spare the `news`. */
  introduce: { request: { id: NodeId; raftAddress: string; news?: MembershipNews }; answer: null };
  /** Asked by spares, whose databases show nothing of use. */
  query: { request: Omit<QueryRequest, "timeoutMs" | "signal">; answer: QueryAnswer };
  /** Members before version 0.3 answer with all of them. */
  list_databases: { request: NameRange; answer: DatabaseDescription[] };
  describe_database: { request: { name: string }; answer: DatabaseDescription };
  /** Whether a node still belongs to the cluster; only a leader can say. */
  standing: { request: { id: NodeId }; answer: StandingResponse };
  /** What the member's log holds at an index, for the judgement of a fork. */
  log_mark: { request: { index: LogIndex }; answer: LogMark | null };
  /** The caller's log and that of the member asked disagree at an index. `isOwn`: a majority says so, and the caller stops. */
  fork_suspected: { request: { index: LogIndex; isOwn?: boolean }; answer: null };
  /** One entry of the log of the member asked; null when it has not got it. */
  log_entry: { request: { index: LogIndex }; answer: Entry | null };
  /** A page as of an index, or as new as the member asked has it; null when it has no such page. */
  page: { request: PageRequest; answer: PageResponse | null };
  /** The leader tells how far the archive is; the member answers which archive it has. */
  archive: { request: ArchiveReport; answer: ArchiveResponse };
  snapshot_begin: { request: SnapshotRequest; answer: SnapshotOffer };
  snapshot_pages: { request: SnapshotPagesRequest; answer: SnapshotPages };
  snapshot_end: { request: { sessionId: number }; answer: null };
}

export type GroupMethod = keyof GroupMethods;

/** Asks another member; never this one. */
export interface GroupCalls {
  to<M extends GroupMethod>(
    member: NodeId,
    method: M,
    request: GroupMethods[M]["request"],
  ): Promise<GroupMethods[M]["answer"]>;
}

/** Has something done by the leader, which may be this member. */
export interface LeaderCalls {
  atLeader<M extends GroupMethod>(
    method: M,
    request: GroupMethods[M]["request"],
    deadlineMs: Milliseconds,
  ): Promise<GroupMethods[M]["answer"]>;
}

export type GroupHandlers = {
  [M in GroupMethod]: (
    request: GroupMethods[M]["request"],
    timeoutMs: Milliseconds,
    from: Caller,
  ) => Promise<GroupMethods[M]["answer"]>;
};

/** The membership, as a leader tells it to its spares. */
export interface MembershipNews {
  /** The leader's commit index. */
  readonly index: LogIndex;
  /** The encoded membership in force there. */
  readonly membership: Uint8Array;
}

/** The leader's answer to a node that asks whether it still belongs to the group. */
export interface StandingResponse {
  readonly isMember: boolean;
  /** The commit index at which that was so. */
  readonly index: LogIndex;
}

export interface PageRequest {
  readonly databaseId: DatabaseId;
  readonly pageNumber: PageNumber;
  readonly at: LogIndex;
}

export interface PageResponse {
  /** The page is as of here. */
  readonly index: LogIndex;
  readonly bytes: Uint8Array;
}
