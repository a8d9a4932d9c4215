/** Request types of the dqlite protocol. See `request_codec.ts` for the encoding. */
import type { ParameterForm, Tuple } from "../tuple/tuple.ts";

/**
 * An unsigned 64-bit integer. Values above 2^53 - 1 are bigints. The node IDs that dqlite generates can be
 * that large.
 */
export type Unsigned = number | bigint;

/** The values are part of the wire format. */
export const RequestType = {
  leader: 0,
  client: 1,
  heartbeat: 2,
  open: 3,
  prepare: 4,
  exec: 5,
  query: 6,
  finalize: 7,
  exec_sql: 8,
  query_sql: 9,
  interrupt: 10,
  connect: 11,
  add: 12,
  assign: 13,
  remove: 14,
  dump: 15,
  cluster: 16,
  transfer: 17,
  describe: 18,
  weight: 19,
} as const;
export type RequestKind = keyof typeof RequestType;

/** Node roles, with their wire values. */
export const Role = { voter: 0, stand_by: 1, spare: 2 } as const;
export type Role = (typeof Role)[keyof typeof Role];

/**
 * Identifies a prepared statement and holds its parameters. `schema` selects the encoding of the parameters.
 * The database ID comes from the response to `open`, and the statement ID comes from the response to
 * `prepare`.
 */
export interface PreparedStatementFields {
  readonly schema: ParameterForm;
  readonly databaseId: number;
  readonly statementId: number;
  readonly parameters: Tuple;
}

/** The text of one or more statements, and their parameters. */
interface SqlTextFields {
  readonly schema: ParameterForm;
  readonly databaseId: Unsigned;
  readonly sql: string;
  readonly parameters: Tuple;
}

/** Asks for the current leader. Any node can respond. */
export interface LeaderRequest {
  readonly kind: "leader";
}
/** Registers the client after it has found the leader. */
export interface ClientRequest {
  readonly kind: "client";
  readonly clientId: Unsigned;
}
/** Obsolete: current clients do not send it and current servers reject it. */
export interface HeartbeatRequest {
  readonly kind: "heartbeat";
  readonly timestamp: Unsigned;
}
export interface OpenRequest {
  readonly kind: "open";
  readonly name: string;
  readonly flags: Unsigned;
  readonly vfs: string;
}
/**
 * Prepares a statement. In schema 1, `sql` may contain further statements, and the response gives the offset
 * at which they start.
 */
export interface PrepareRequest {
  readonly kind: "prepare";
  readonly schema: 0 | 1;
  readonly databaseId: Unsigned;
  readonly sql: string;
}
export interface ExecRequest extends PreparedStatementFields {
  readonly kind: "exec";
}
export interface QueryRequest extends PreparedStatementFields {
  readonly kind: "query";
}
export interface FinalizeRequest {
  readonly kind: "finalize";
  readonly databaseId: number;
  readonly statementId: number;
}
export interface ExecSqlRequest extends SqlTextFields {
  readonly kind: "exec_sql";
}
export interface QuerySqlRequest extends SqlTextFields {
  readonly kind: "query_sql";
}
export interface InterruptRequest {
  readonly kind: "interrupt";
  readonly databaseId: Unsigned;
}
/** Sent by a dqlite node to start a Raft connection. It has no response. */
export interface ConnectRequest {
  readonly kind: "connect";
  readonly nodeId: Unsigned;
  readonly address: string;
}
/** Asks to add a node as a spare. */
export interface AddRequest {
  readonly kind: "add";
  readonly nodeId: Unsigned;
  readonly address: string;
}
/** Also called Promote. The role defaults to voter if the message omits it. */
export interface AssignRequest {
  readonly kind: "assign";
  readonly nodeId: Unsigned;
  readonly role: Role;
}
export interface RemoveRequest {
  readonly kind: "remove";
  readonly nodeId: Unsigned;
}
export interface DumpRequest {
  readonly kind: "dump";
  readonly name: string;
}
/** The response includes roles in format 1 but not in format 0. */
export interface ClusterRequest {
  readonly kind: "cluster";
  readonly format: 0 | 1;
}
/** Transfers leadership. If `nodeId` is 0, the server picks another voter. */
export interface TransferRequest {
  readonly kind: "transfer";
  readonly nodeId: Unsigned;
}
export interface DescribeRequest {
  readonly kind: "describe";
}
export interface WeightRequest {
  readonly kind: "weight";
  readonly weight: Unsigned;
}

export type Request =
  | LeaderRequest
  | ClientRequest
  | HeartbeatRequest
  | OpenRequest
  | PrepareRequest
  | ExecRequest
  | QueryRequest
  | FinalizeRequest
  | ExecSqlRequest
  | QuerySqlRequest
  | InterruptRequest
  | ConnectRequest
  | AddRequest
  | AssignRequest
  | RemoveRequest
  | DumpRequest
  | ClusterRequest
  | TransferRequest
  | DescribeRequest
  | WeightRequest;
