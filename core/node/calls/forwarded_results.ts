/** A result within the result limit can still be too large for a call between nodes. */
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";

/** The size of a result that fits in a frame together with the headers and the other fields of its response. */
export const FORWARDED_BYTES_MAX: number = LIMITS.peerFrameBytesMax - 1_280;

/** Whether a call ran, but its response was too large to send. */
export function isResponseTooLarge(error: unknown): boolean {
  return error instanceof NodeError && error.code === "commit_unknown" &&
    error.details.limit?.name === "peer_call_bytes";
}

export function tooLargeToForward(): NodeError {
  const value = LIMITS.peerFrameBytesMax;
  return new NodeError(
    "result_too_large",
    `Cannot forward a result or row of ${value} bytes or more between nodes (limit peerFrameBytesMax); ` +
      "select fewer rows or columns, or send the query to the leader",
    { limit: { name: "peerFrameBytesMax", value } },
  );
}
