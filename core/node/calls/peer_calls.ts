/** The calls between members, and their bytes, which are msgpack. The names are part of the peer protocol (net/peer/wire/README.md). */
import { decode, encode } from "@msgpack/msgpack";
import { type ErrorRecord, NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Caller } from "../../base/ports.ts";
import type { EndedExecutors } from "../../executor/quarantine.ts";
import type { GroupMethods } from "../../group/group_calls.ts";
import type { Membership } from "../../raft/membership.ts";
import type { DatabaseTraffic, MemberTraffic, NewMember, PassedMessage } from "../../service/cluster.ts";
import type {
  Activity,
  CancelOutcome,
  TransactionOptions,
  TransactionRunOptions,
  WriteResponse,
} from "../../service/sql.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import type { QueuedWrite, QueuedWriteState } from "./queued_writes.ts";
import type { Asker, SelfReport } from "../start/bootstrap.ts";

/** Requests and answers by method: those of the group, and those that concern the whole process. */
export interface PeerMethods extends GroupMethods {
  /** Statements that run and wait on the member asked; null when it has no such database. */
  activity: { request: { database: string }; answer: readonly Activity[] | null };
  cancel: { request: { database: string; id: string }; answer: CancelOutcome };
  /** The leader answers when the write is in its queue. */
  write_queued: { request: Omit<QueuedWrite, "timeoutMs">; answer: WriteResponse };
  /** What the leader knows of such a write. */
  queued_write: { request: { database: string; key: string }; answer: QueuedWriteState };
  /** How busy the member asked is. */
  traffic: { request: Record<string, never>; answer: OwnTraffic };
  /** Work of a client has ended an executor of the member that tells it. */
  executor_ended: { request: EndedExecutors; answer: null };
  /** The message of a client, for which the member asked has the state, or leads. */
  pass_on: { request: PassedMessage; answer: Uint8Array };
  /** A transaction of a client of the member that asks. */
  transaction: { request: TransactionCall; answer: TransactionResponse };
  /** Asked of any node by one that belongs to no cluster yet, or looks for a member that has moved. */
  who: { request: Asker; answer: SelfReport };
  /** Asked by a node that is not a member yet. Those of older versions listen only when they are, and name no birth id. */
  join: { request: NewMember & { birthId?: string }; answer: JoinResponse };
}

export interface JoinResponse {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly membership: Membership;
}

/** A step of a transaction, which the leader holds for a client of the member that asks. */
export type TransactionCall =
  | {
    readonly step: "begin";
    readonly database: string;
    readonly options: SentTransactionOptions;
    /** Its first statement. Members of older versions leave it out of their answer, and are asked again. */
    readonly first?: SentStatement | undefined;
    /** Names the call, to stop it before an answer has brought the id. */
    readonly key?: number;
  }
  | { readonly step: "run"; readonly id: number } & SentStatement
  | { readonly step: "commit" | "rollback"; readonly id: number }
  /** Stops the statement under way, or the beginning. */
  | { readonly step: "stop"; readonly id: number | undefined; readonly key: number };

export interface SentStatement {
  readonly statement: Statement;
  readonly options: Omit<TransactionRunOptions, "timeoutMs" | "signal">;
}

/** The access as members of all versions send it. */
export interface SentTransactionOptions extends Omit<TransactionOptions, "access" | "timeoutMs" | "signal"> {
  /** True for all access but `write`. */
  readonly isDeferred?: boolean | undefined;
  /** True for `read`. */
  readonly isReadOnly?: boolean | undefined;
}

export interface TransactionResponse {
  readonly holder: NodeId;
  readonly id: number;
  /** Whether the transaction is still open. After an error it may be. */
  readonly isOpen: boolean;
  readonly error?: ErrorRecord;
  readonly fields?: EncodedFields;
  /** After its commit, its log index; before, `Transaction.shownIndex`. */
  readonly index?: LogIndex | undefined;
}

/** How busy one member is, and its busiest databases. */
export interface OwnTraffic extends Omit<MemberTraffic, "id"> {
  readonly databases: readonly DatabaseTraffic[];
}

export type PeerMethod = keyof PeerMethods;

export type PeerHandlers = {
  [M in PeerMethod]: (
    request: PeerMethods[M]["request"],
    timeoutMs: Milliseconds,
    from: Caller,
  ) => Promise<PeerMethods[M]["answer"]>;
};

interface Envelope {
  readonly timeoutMs: Milliseconds;
  readonly request: unknown;
}

// 64-bit integers arrive as bigint only where they are too large for a number.
const ENCODE = { useBigInt64: true, ignoreUndefined: true } as const;
const DECODE = { useBigInt64: true } as const;

export function encodeRequest<M extends PeerMethod>(
  request: PeerMethods[M]["request"],
  timeoutMs: Milliseconds,
): Uint8Array {
  return encodeExactly({ timeoutMs, request } satisfies Envelope);
}

/** The library writes -0, a REAL, as the integer 0, unless all numbers are floats, of 9 bytes each. */
function encodeExactly(value: unknown): Uint8Array {
  return encode(value, { ...ENCODE, forceIntegerToFloat: hasNegativeZero(value) });
}

function hasNegativeZero(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return Object.is(value, -0);
  return !(value instanceof Uint8Array) && Object.values(value).some(hasNegativeZero);
}

export function decodeResponse<M extends PeerMethod>(bytes: Uint8Array): PeerMethods[M]["answer"] {
  return decode(bytes, DECODE) as PeerMethods[M]["answer"];
}

/** Released nodes detect an unknown method by this suffix of the message, so it must not change. */
const UNKNOWN = "which this version lacks";

/**
 * Whether the called node is too old to have the method. A method may itself fail with `not_found`, so the error also has the `field`
 * "method". It cannot use `unrecognized`, because a failure frame carries a fixed set of details.
 */
export function isUnknownCall(error: unknown): boolean {
  if (!(error instanceof NodeError) || error.code !== "not_found") return false;
  const { field } = error.details;
  // Released nodes send only the message.
  return field === undefined ? error.message.endsWith(UNKNOWN) : field === "method";
}

/** Serves a call of a peer. Peers are authenticated and run the same program: shapes are not checked again. */
export async function servePeerCall(
  handlers: Partial<PeerHandlers>,
  from: Caller,
  method: string,
  body: Uint8Array,
): Promise<Uint8Array> {
  if (!Object.hasOwn(handlers, method)) {
    throw new NodeError(
      "not_found",
      `Member ${from.id} called ${JSON.stringify(method)}, ${UNKNOWN}`,
      { field: "method" },
    );
  }
  const { timeoutMs, request } = decode(body, DECODE) as Envelope;
  const handler = handlers[method as PeerMethod] as (
    request: unknown,
    timeoutMs: Milliseconds,
    from: Caller,
  ) => Promise<unknown>;
  return encodeExactly(await handler(request, timeoutMs, from));
}
