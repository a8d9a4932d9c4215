import { ERROR_CODES, type ErrorCode, toErrorRecord } from "../../../core/base/errors.ts";
import { ProtobufError } from "./protobuf.ts";

/** The gRPC status codes that this server uses: https://grpc.io/docs/guides/status-codes */
export const GrpcStatus = {
  ok: 0,
  unknown: 2,
  invalidArgument: 3,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

/**
 * The error status of a failed call. The client's VFS logs every error message, but the application sees only
 * a few of the messages.
 */
export class GrpcError extends Error {
  override name = "GrpcError";

  constructor(readonly status: number, message: string) {
    super(message);
  }
}

const STATUS: Partial<Record<ErrorCode, number>> = {
  unauthorized: GrpcStatus.unauthenticated,
  forbidden: GrpcStatus.permissionDenied,
  database_mounted: GrpcStatus.failedPrecondition,
  // A client would retry after `unavailable`, and no retry can succeed in this cluster.
  database_moved: GrpcStatus.invalidArgument,
  view_expired: GrpcStatus.outOfRange,
  internal: GrpcStatus.internal,
};

/**
 * Converts any error to a gRPC status. To a client, `failedPrecondition` means that another client has
 * claimed the database.
 */
export function toGrpcError(error: unknown): GrpcError {
  if (error instanceof GrpcError) return error;
  if (error instanceof ProtobufError) return new GrpcError(GrpcStatus.invalidArgument, error.message);
  const { code, message } = toErrorRecord(error);
  const { retry, mayHaveCommitted } = ERROR_CODES[code];
  const other = mayHaveCommitted
    ? GrpcStatus.unknown
    : retry === "safe"
    ? GrpcStatus.unavailable
    : GrpcStatus.invalidArgument;
  return new GrpcError(STATUS[code] ?? other, message);
}
