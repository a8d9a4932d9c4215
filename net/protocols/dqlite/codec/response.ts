/** Response types of the dqlite protocol. See `response_codec.ts` for the encoding. */
import type { Tuple } from "../tuple/tuple.ts";
import type { Failure } from "./failure.ts";
import type { Role, Unsigned } from "./request.ts";

/**
 * The values are part of the wire format. `node` and `node_legacy` share a value; the protocol version
 * determines the layout.
 */
export const ResponseType = {
  failure: 0,
  node: 1,
  node_legacy: 1,
  welcome: 2,
  nodes: 3,
  database: 4,
  statement: 5,
  result: 6,
  rows: 7,
  empty: 8,
  files: 9,
  metadata: 10,
} as const;

export interface FailureResponse extends Failure {
  readonly kind: "failure";
}
/** The response to `leader`. If no leader is known, the ID is 0 and the address is empty. */
export interface NodeResponse {
  readonly kind: "node";
  readonly nodeId: Unsigned;
  /** Clients compare this string byte for byte with the address that they dialed. */
  readonly address: string;
}
export interface NodeLegacyResponse {
  readonly kind: "node_legacy";
  readonly address: string;
}
/** The response to `client`. */
export interface WelcomeResponse {
  readonly kind: "welcome";
  readonly heartbeatTimeoutMs: number;
}
export interface NodeDescription {
  readonly nodeId: Unsigned;
  readonly address: string;
  /** Sent in format 1 only. */
  readonly role: Role;
}
/** The response to `cluster`. */
export interface NodesResponse {
  readonly kind: "nodes";
  /** The requested format. Format 0 does not include roles, so every node is decoded as a voter. */
  readonly format: 0 | 1;
  readonly nodes: readonly NodeDescription[];
}
/** The response to `open`. */
export interface DatabaseResponse {
  readonly kind: "database";
  readonly databaseId: number;
}
/** The response to `prepare`. */
export interface StatementResponse {
  readonly kind: "statement";
  readonly databaseId: number;
  readonly statementId: number;
  readonly parameterCount: number;
  /**
   * Schema 1 only: the byte offset at which the statement ends. The client can prepare the remaining text
   * next.
   */
  readonly tailOffset?: number;
}
/** The response to `exec` and `exec_sql`. */
export interface ResultResponse {
  readonly kind: "result";
  /** A signed 64-bit integer. */
  readonly lastInsertRowid: number | bigint;
  readonly changes: number;
}
/** One part of the response to `query` or `query_sql`. `result_writer.ts` splits a result into parts. */
export interface RowsResponse {
  readonly kind: "rows";
  readonly columns: readonly string[];
  readonly rows: readonly Tuple[];
  /** Whether this is the final part. */
  readonly isLast: boolean;
}
/** The response to `finalize`, `interrupt`, `add`, `assign`, `remove`, `transfer` and `weight`. */
export interface EmptyResponse {
  readonly kind: "empty";
}
/**
 * The response to `dump`. File sizes must be multiples of 8. To stream the files instead of holding them in
 * memory, use `files_head.ts`.
 */
export interface FilesResponse {
  readonly kind: "files";
  readonly files: readonly { readonly name: string; readonly content: Uint8Array }[];
}
/** The response to `describe`. */
export interface MetadataResponse {
  readonly kind: "metadata";
  readonly failureDomain: Unsigned;
  readonly weight: Unsigned;
}

export type Response =
  | FailureResponse
  | NodeResponse
  | NodeLegacyResponse
  | WelcomeResponse
  | NodesResponse
  | DatabaseResponse
  | StatementResponse
  | ResultResponse
  | RowsResponse
  | EmptyResponse
  | FilesResponse
  | MetadataResponse;
export type ResponseKind = Response["kind"];
