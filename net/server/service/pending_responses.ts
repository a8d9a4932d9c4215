import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";

/** A response up to this size fits in the socket buffer. */
const SHORT_RESPONSE_BYTES = 64 * 1024;

/** Tracks the responses that are buffered in memory because clients have not read them yet. */
export class PendingResponses {
  bytes = 0;

  /** Returns an error if buffered responses use so much memory that the node cannot serve another request. */
  refusal(): NodeError | undefined {
    return this.#rejectionOf(0, LIMITS.responsesBytesMax);
  }

  /**
   * Returns an error if there is no space to buffer a query result. Calling `refusal()` before the query is
   * not enough, because many concurrent queries can pass that check before any result is buffered. Large
   * results may use only half of the budget, so that a slow client cannot block small queries or writes.
   */
  queryRejection(bytes: number): NodeError | undefined {
    return bytes <= SHORT_RESPONSE_BYTES ? undefined : this.#rejectionOf(bytes, LIMITS.responsesBytesMax / 2);
  }

  #rejectionOf(bytes: number, bytesMax: number): NodeError | undefined {
    if (this.bytes + bytes <= bytesMax) return undefined;
    return new NodeError(
      "queue_full",
      "Cannot serve the request: too many responses are waiting for slow clients",
      {
        limit: { name: "responses_bytes", value: bytesMax },
      },
    );
  }
}
