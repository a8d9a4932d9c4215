import {
  type BufferLimits,
  type ByteBudget,
  orRaiseMemory,
} from "../../../core/base/resources/buffer_limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";

/** A response up to this size fits in the socket buffer. */
export const SHORT_RESPONSE_BYTES = 64 * 1024;

/** Tracks the responses that are buffered in memory because clients have not read them yet. */
export class PendingResponses implements ByteBudget {
  bytes = 0;
  readonly bytesMax: number;
  readonly isLowered: boolean;

  constructor({ responsesBytesMax }: Pick<BufferLimits, "responsesBytesMax"> = LIMITS) {
    this.bytesMax = responsesBytesMax;
    this.isLowered = responsesBytesMax < LIMITS.responsesBytesMax;
  }

  /** Returns an error if buffered responses use so much memory that the node cannot serve another request. */
  refusal(): NodeError | undefined {
    return this.#rejectionOf(0, this.bytesMax);
  }

  /**
   * Returns an error if there is no space to buffer a query result. Calling `refusal()` before the query is
   * not enough, because many concurrent queries can pass that check before any result is buffered. Large
   * results may use only half of the budget, so that a slow client cannot block small queries or writes.
   *
   * @param heldBytes the size of the results that are already buffered for the same connection
   */
  queryRejection(bytes: number, heldBytes = 0): NodeError | undefined {
    if (bytes + heldBytes <= SHORT_RESPONSE_BYTES) return undefined;
    const bytesMax = Math.floor(this.bytesMax / 2);
    if (bytes <= bytesMax || !this.isLowered) return this.#rejectionOf(bytes, bytesMax);
    // A retry would fail even on an idle node.
    return new NodeError(
      "result_too_large",
      `Cannot return a result of ${bytes} bytes: the node's memory budget allows ${bytesMax}; ` +
        "select fewer rows or columns, or raise --memory",
      { limit: { name: "result_bytes", value: bytesMax } },
    );
  }

  #rejectionOf(bytes: number, bytesMax: number): NodeError | undefined {
    if (this.bytes + bytes <= bytesMax) return undefined;
    return new NodeError(
      "queue_full",
      `Cannot serve the request: too many responses are waiting for slow clients; try again later${
        orRaiseMemory(this)
      }`,
      { limit: { name: "responses_bytes", value: bytesMax } },
    );
  }
}
