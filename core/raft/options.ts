import type { LogIndex, NodeId, Term } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { LeaseOptions } from "./lease.ts";
import type { EntryType } from "./message.ts";

/**
 * Computes an entry's unsigned 32-bit running hash. It includes `previousHash`, so it also covers all earlier
 * entries.
 */
export type ChainHash = (
  previousHash: number,
  term: Term,
  index: LogIndex,
  type: EntryType,
  data: Uint8Array,
) => number;

export interface RaftOptions {
  readonly id: NodeId;
  /** The minimum election timeout T, in ticks. Each timeout is chosen at random from `[T, 2T - 1]`. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /**
   * Maximum bytes of entry data per append message. An entry that exceeds this limit is sent in a message of
   * its own.
   */
  readonly appendBytesMax: number;
  /** Maximum number of unacknowledged non-empty appends per follower. */
  readonly appendsInFlightMax: number;
  readonly appendBytesInFlightMax: number;
  /** Maximum uncommitted entry data on the leader. */
  readonly uncommittedBytesMax: number;
  readonly chainHash: ChainHash;
  /** If omitted, the node neither holds nor grants leases. */
  readonly lease?: LeaseOptions;
}

/** @throws RangeError if a value would break elections or replication */
export function checkRaftOptions(options: RaftOptions): RaftOptions {
  const positive = [
    "id",
    "electionTicks",
    "heartbeatTicks",
    "appendBytesMax",
    "appendsInFlightMax",
    "appendBytesInFlightMax",
    "uncommittedBytesMax",
  ] as const;
  for (const name of positive) {
    if (!Number.isSafeInteger(options[name]) || options[name] < 1) {
      throw new RangeError(`Cannot start Raft with ${name} = ${options[name]}: use a positive integer`);
    }
  }
  // The election timeout must exceed the heartbeat interval, or followers would time out between heartbeats
  // and depose a healthy leader.
  if (options.electionTicks <= options.heartbeatTicks) {
    throw new RangeError(
      `Cannot start Raft with electionTicks = ${options.electionTicks}: must be above heartbeatTicks = ${options.heartbeatTicks}`,
    );
  }
  const leaseMs = options.lease?.ms ?? 0;
  if (!Number.isSafeInteger(leaseMs) || leaseMs < 0 || leaseMs > LIMITS.leaseMsMax) {
    throw new RangeError(`Cannot start Raft with leases of ${leaseMs} ms: use 0 to ${LIMITS.leaseMsMax}`);
  }
  return options;
}
