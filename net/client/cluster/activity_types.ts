import type { Json } from "../calls/attempt.ts";

/** A statement or transaction that is running or waiting. */
export interface ActivityEntry {
  /** The ID to pass to `Database.cancel()`. */
  readonly id: string;
  readonly kind: "query" | "write" | "transaction";
  /** `idle` means that a transaction is waiting for its client. It holds the write lock unless it is `concurrent`. */
  readonly state: "running" | "idle" | "waits_for_executor" | "waits_for_writer" | "waits_for_majority";
  /** The ID of the entry that holds the write lock. It is set only while this entry is waiting for that lock. */
  readonly waitsFor: string | undefined;
  /** The ID of the client's token. Undefined for the initial admin token and when authentication is off. */
  readonly tokenId: string | undefined;
  /** Milliseconds since the request arrived. */
  readonly ms: number;
  /** Milliseconds spent in the current state. */
  readonly stateMs: number;
  /** Set once a statement outgrows memory: the size of its temporary files, or of its changes while it commits. */
  readonly writtenBytes?: number;
  /** During such a commit, the part of `writtenBytes` that was sent to the other nodes. */
  readonly replicatedBytes?: number;
  /** Set for an idle concurrent transaction, which blocks no writer. */
  readonly concurrent?: boolean;
  /** Why a transaction needs the write lock although its database allows concurrent transactions, such as `random`. */
  readonly lockReason?: string;
  /**
   * The first part of the statement's text, with values replaced by `?`. For an idle transaction, this is its
   * last statement.
   */
  readonly sql: string;
}

export interface Activity {
  readonly entries: readonly ActivityEntry[];
  /** The IDs of nodes that did not respond in time. */
  readonly silentMembers: readonly number[];
}

/**
 * The result of `Database.cancel()`.
 *
 * - `cancelled`: the work was canceled.
 * - `stopping`: the work will stop within milliseconds, unless it finishes first.
 * - `logged`: the write is already in the Raft log and can no longer be canceled.
 */
export type CancelOutcome = "cancelled" | "stopping" | "logged";

type EntryJson = Omit<ActivityEntry, "waitsFor" | "tokenId" | "stateMs"> & {
  readonly waits_for: string | null;
  readonly token_id: string | null;
  readonly state_ms: number;
  readonly written_bytes?: number;
  readonly replicated_bytes?: number;
  readonly lock_reason?: string;
};

export function toActivity({ activity, silent_members }: Json): Activity {
  return {
    entries: (activity as EntryJson[]).map((
      { waits_for, token_id, state_ms, written_bytes, replicated_bytes, lock_reason, ...rest },
    ) => ({
      ...rest,
      waitsFor: waits_for ?? undefined,
      tokenId: token_id ?? undefined,
      stateMs: state_ms,
      ...written_bytes !== undefined && { writtenBytes: written_bytes },
      ...replicated_bytes !== undefined && { replicatedBytes: replicated_bytes },
      ...lock_reason !== undefined && { lockReason: lock_reason },
    })),
    silentMembers: silent_members as number[],
  };
}
