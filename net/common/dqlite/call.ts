/**
 * Defines the message types of walraft's "call" extension to the dqlite protocol. A call is a self-contained
 * request that is sent as one message. It has the same options as an HTTP request. See `call_codec.ts` for
 * the encoding.
 */
import { LIMITS } from "../../../core/base/limits.ts";
import type { ErrorRecord } from "../../../core/base/errors.ts";
import type { Tuple } from "./tuple/tuple.ts";
import type { Unsigned } from "./request.ts";

/** The supported version of the call extension. A client and a server use the lower of their two versions. */
export const CALL_VERSION = 1;

/** Maximum size of a call body. It matches the HTTP limit so that a follower can forward the call. */
export const CALL_BYTES_MAX = LIMITS.requestBodyBytesMax;

/** Sent once per connection, before the first call. A stock dqlite server rejects it as an unknown request. */
export interface HelloRequest {
  readonly kind: "hello";
  /** The highest version that the client supports, at least 1. */
  readonly version: Unsigned;
}

/** Read consistency levels, which also determine the meaning of `at`. The values are part of the wire format. */
export const CallLevel = {
  /** `at` is 0. */
  linearizable: 0,
  /** `at` is the minimum log index to read at. */
  index: 1,
  /** `at` is 0. */
  stale: 2,
  /** `at` is the maximum age of the data, in milliseconds. */
  stale_within: 3,
  /** `at` is the exact log index to read at. */
  as_of_index: 4,
  /** `at` is a Unix timestamp in milliseconds. */
  as_of_time: 5,
} as const;
export type CallLevel = keyof typeof CallLevel;

/**
 * One SQL statement in a call. If `names` is set, `names[i]` is the name of parameter `i`. Otherwise the
 * parameters are positional. The encoding omits SQL that is identical to the previous statement's SQL.
 */
export interface CallStatement {
  readonly sql: string;
  readonly parameters: Tuple;
  readonly names?: readonly string[];
}

/** Runs one read-only statement. */
export interface ReadRequest {
  readonly kind: "read";
  readonly database: string;
  readonly level: CallLevel;
  readonly at: number;
  /** The timeout, which includes both queueing time and execution time. */
  readonly timeoutMs: number;
  readonly statement: CallStatement;
}

/** Runs its statements as one transaction. */
export interface WriteRequest {
  readonly kind: "write";
  readonly database: string;
  readonly isBatch: boolean;
  readonly timeoutMs: number;
  /** Empty if the request has no key. */
  readonly idempotencyKey: string;
  readonly statements: readonly CallStatement[];
}

export type CallRequest = HelloRequest | ReadRequest | WriteRequest;

/** The response to `hello`. */
export interface GreetingResponse {
  readonly kind: "greeting";
  /** The negotiated version. */
  readonly version: Unsigned;
}

/** The first message of a response to `read` or `write`. It announces how many outcomes follow. */
export interface HeadResponse {
  readonly kind: "head";
  /** The log index of the write, or the index at which the query ran. */
  readonly index: number;
  /** Time since the node last had contact with a leader. Undefined for a write. */
  readonly ageMs: number | undefined;
  /** Whether this is the stored response to an earlier request with the same idempotency key. */
  readonly isReplayed: boolean;
  readonly outcomes: number;
}

/** The result of one statement, excluding its rows. */
export interface Outcome {
  readonly changes: number | bigint;
  readonly lastInsertRowid: number | bigint;
  /** The declared type of each column, or "" for a column that has no declared type. */
  readonly types: readonly string[];
}

/**
 * The outcomes of one or more statements. Only the last outcome in a message may have columns. The rows for
 * those columns follow in separate `rows` messages.
 */
export interface OutcomeResponse {
  readonly kind: "outcome";
  readonly outcomes: readonly Outcome[];
}

/**
 * The response to a failed `read` or `write`. It carries the full error, whereas a Failure has only an SQLite
 * code and a message.
 */
export interface ErrorResponse {
  readonly kind: "error";
  readonly error: ErrorRecord;
  readonly retry: "safe" | "with_key" | "never";
  readonly mayHaveCommitted: boolean;
}

export type CallResponse = GreetingResponse | HeadResponse | OutcomeResponse | ErrorResponse;
