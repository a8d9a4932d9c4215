import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";

/** The socket takes as much at once. */
const SHORT_RESPONSE_BYTES = 64 * 1024;

/** Answers of one server that its clients have not taken yet. They lie in memory. */
export class PendingResponses {
  bytes = 0;

  /** Why no further request can be served now; undefined: it can. */
  refusal(): NodeError | undefined {
    return this.#rejectionOf(0, LIMITS.responsesBytesMax);
  }

  /**
   * The same for what a query has found, which can still be thrown away: many that begin together find room. Long answers have half of
   * it, so that a client that does not take them stops neither short queries nor writes.
   */
  queryRejection(bytes: number): NodeError | undefined {
    return bytes <= SHORT_RESPONSE_BYTES ? undefined : this.#rejectionOf(bytes, LIMITS.responsesBytesMax / 2);
  }

  #rejectionOf(bytes: number, bytesMax: number): NodeError | undefined {
    if (this.bytes + bytes <= bytesMax) return undefined;
    return new NodeError("queue_full", "Cannot serve the request: too many answers wait for slow clients", {
      limit: { name: "responses_bytes", value: bytesMax },
    });
  }
}
